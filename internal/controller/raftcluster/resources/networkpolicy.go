package resources

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// NetworkPolicy returns the members' ingress policy, or nil if the spec disables it. It admits:
//
//   - on the peer port, the cluster's members;
//   - on the operations port, the operator, its Jobs and monitoringFrom;
//   - on the client ports, the namespace's pods, clientFrom and the operator.
//
// Egress is unrestricted. So are probes, because a kubelet can always reach its pods.
//
// If the operator can't select its own pods, the operations port stays open to all. Its admin endpoints still
// require a token.
func NetworkPolicy(in Input) *networkingv1.NetworkPolicy {
	spec := in.Cluster.Spec.NetworkPolicy
	if spec.Mode == v1.NetworkPolicyDisabled {
		return nil
	}
	clientPorts := []int32{PortClient}
	if in.Secured {
		clientPorts = []int32{PortClientTLS}
		if in.Plaintext() {
			clientPorts = []int32{PortClient, PortClientTLS}
		}
	}
	members := metav1.LabelSelector{MatchLabels: SelectorLabels(in.Cluster.Name)}
	// An empty pod selector matches all pods of the policy's namespace.
	namespace := []networkingv1.NetworkPolicyPeer{{PodSelector: &metav1.LabelSelector{}}}
	return &networkingv1.NetworkPolicy{
		TypeMeta:   metav1.TypeMeta{APIVersion: "networking.k8s.io/v1", Kind: "NetworkPolicy"},
		ObjectMeta: objectMeta(in, in.Cluster.Name),
		Spec: networkingv1.NetworkPolicySpec{
			PodSelector: members,
			PolicyTypes: []networkingv1.PolicyType{networkingv1.PolicyTypeIngress},
			Ingress: []networkingv1.NetworkPolicyIngressRule{
				ingress([]networkingv1.NetworkPolicyPeer{{PodSelector: &members}}, PortPeer),
				ingress(operationsPeers(in), PortOps),
				ingress(slices.Concat(namespace, networkPeers(spec.ClientFrom), operatorPeers(in)), clientPorts...),
			},
		},
	}
}

// operatorPeers selects the operator's pods, if they are known.
func operatorPeers(in Input) []networkingv1.NetworkPolicyPeer {
	if in.Operator.Namespace == "" {
		return nil
	}
	return []networkingv1.NetworkPolicyPeer{{
		NamespaceSelector: &metav1.LabelSelector{
			MatchLabels: map[string]string{corev1.LabelMetadataName: in.Operator.Namespace},
		},
		PodSelector: &metav1.LabelSelector{MatchLabels: in.Operator.Labels},
	}}
}

// operationsPeers returns the peers that may reach the operations port. Empty means everyone.
func operationsPeers(in Input) []networkingv1.NetworkPolicyPeer {
	peers := operatorPeers(in)
	if peers == nil {
		return nil
	}
	for _, kind := range in.JobKinds() {
		peers = append(peers, networkingv1.NetworkPolicyPeer{
			PodSelector: &metav1.LabelSelector{MatchLabels: kind.Selector(in.Cluster.Name)},
		})
	}
	return append(peers, networkPeers(in.Cluster.Spec.NetworkPolicy.MonitoringFrom)...)
}

func ingress(from []networkingv1.NetworkPolicyPeer, ports ...int32) networkingv1.NetworkPolicyIngressRule {
	rule := networkingv1.NetworkPolicyIngressRule{From: from}
	for _, port := range ports {
		rule.Ports = append(rule.Ports, networkingv1.NetworkPolicyPort{
			Port:     ptr.To(intstr.FromInt32(port)),
			Protocol: ptr.To(corev1.ProtocolTCP),
		})
	}
	return rule
}

func networkPeers(named []v1.NetworkPeer) []networkingv1.NetworkPolicyPeer {
	peers := make([]networkingv1.NetworkPolicyPeer, len(named))
	for i, peer := range named {
		peers[i] = networkingv1.NetworkPolicyPeer{PodSelector: peer.PodSelector, NamespaceSelector: peer.NamespaceSelector}
		if peer.IPBlock != nil {
			peers[i].IPBlock = &networkingv1.IPBlock{CIDR: peer.IPBlock.CIDR, Except: peer.IPBlock.Except}
		}
	}
	return peers
}
