package resources

import (
	"os"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func memberLabels(in Input, component string) labels.Set {
	return labels.Merge(StatefulSet(in).Spec.Template.Labels, labels.Set{LabelComponent: component})
}

func selects(t *testing.T, selector *metav1.LabelSelector, set labels.Set) bool {
	t.Helper()
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	if err != nil {
		t.Fatal(err)
	}
	return parsed.Matches(set)
}

// monitorSelector returns the selector of the members' PodMonitor, which the chart installs too.
func monitorSelector(t *testing.T) *metav1.LabelSelector {
	t.Helper()
	text, err := os.ReadFile("../../../../config/monitoring/monitors.yaml")
	if err != nil {
		t.Fatal(err)
	}
	_, document, _ := strings.Cut(string(text), "\n---\n")
	var monitor struct {
		Spec struct {
			Selector *metav1.LabelSelector `json:"selector"`
		} `json:"spec"`
	}
	if err := yaml.Unmarshal([]byte(document), &monitor); err != nil {
		t.Fatal(err)
	}
	return monitor.Spec.Selector
}

func TestOnlyClientServiceDropsRelabeledPod(t *testing.T) {
	in := plain()
	in.Cluster.Spec.Pod.SpreadAcross = new(v1.SpreadZones)
	pod := StatefulSet(in).Spec.Template.Spec
	apart := pod.Affinity.PodAntiAffinity
	for name, selector := range map[string]*metav1.LabelSelector{
		"client Service":     {MatchLabels: ClientService(in).Spec.Selector},
		"headless Service":   {MatchLabels: PeersService(in).Spec.Selector},
		"StatefulSet":        StatefulSet(in).Spec.Selector,
		"NetworkPolicy":      &NetworkPolicy(in).Spec.PodSelector,
		"PDB":                PodDisruptionBudget(in).Spec.Selector,
		"PodMonitor":         monitorSelector(t),
		"node anti-affinity": apart.RequiredDuringSchedulingIgnoredDuringExecution[0].LabelSelector,
		"zone anti-affinity": apart.PreferredDuringSchedulingIgnoredDuringExecution[0].PodAffinityTerm.LabelSelector,
		"node spread":        pod.TopologySpreadConstraints[0].LabelSelector,
		"zone spread":        pod.TopologySpreadConstraints[1].LabelSelector,
	} {
		for _, component := range []string{ComponentNode, ComponentSilent, ComponentLeaving} {
			want := name != "client Service" || component == ComponentNode
			if got := selects(t, selector, memberLabels(in, component)); got != want {
				t.Errorf("%s selects a %s pod: got %v, want %v", name, component, got, want)
			}
		}
	}
}

// admittedPorts returns the ports that a policy without IP blocks opens to a pod.
func admittedPorts(t *testing.T, policy *networkingv1.NetworkPolicy, namespace string, pod labels.Set) []int {
	t.Helper()
	isSource := func(peer networkingv1.NetworkPolicyPeer) bool {
		inNamespace := namespace == policy.Namespace
		if peer.NamespaceSelector != nil {
			inNamespace = selects(t, peer.NamespaceSelector, labels.Set{corev1.LabelMetadataName: namespace})
		}
		return inNamespace && (peer.PodSelector == nil || selects(t, peer.PodSelector, pod))
	}
	var ports []int
	for _, rule := range policy.Spec.Ingress {
		if len(rule.From) == 0 || slices.ContainsFunc(rule.From, isSource) {
			for _, port := range rule.Ports {
				ports = append(ports, port.Port.IntValue())
			}
		}
	}
	slices.Sort(ports)
	return ports
}

// Members forward reads on the peer port, and the operator's long poll uses the operations port.
func TestNetworkPolicyAdmitsForwardingAndLongPoll(t *testing.T) {
	in := plain()
	policy := NetworkPolicy(in)
	if got := policy.Spec.PolicyTypes; slices.Contains(got, networkingv1.PolicyTypeEgress) {
		t.Errorf("got the policy types %v, want no limit on egress", got)
	}
	for name, test := range map[string]struct {
		namespace string
		pod       labels.Set
		want      []int
	}{
		"member":          {"prod", memberLabels(in, ComponentNode), []int{PortClient, PortPeer}},
		"silent member":   {"prod", memberLabels(in, ComponentSilent), []int{PortClient, PortPeer}},
		"operator":        {in.Operator.Namespace, in.Operator.Labels, []int{PortClient, PortOps}},
		"other cluster":   {"prod", Labels("other"), []int{PortClient}},
		"other namespace": {"test", memberLabels(in, ComponentNode), nil},
	} {
		if got := admittedPorts(t, policy, test.namespace, test.pod); !slices.Equal(got, test.want) {
			t.Errorf("%s: got the ports %v, want %v", name, got, test.want)
		}
	}
}
