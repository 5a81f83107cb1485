package kube

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// policyTable replaces a node's nftables table. It also filters connections that are open already.
// The kubelet's probes don't pass the forward hook.
const policyTable = `add table ip networkpolicy
delete table ip networkpolicy
table ip networkpolicy {
	chain members {
		type filter hook forward priority 0
		ct direction reply accept
		%s
	}
}
`

// enforceNetworkPolicy turns the cluster's NetworkPolicy into nftables rules on the members' nodes, until
// the row ends. It uses the pods' present labels and addresses, and also admits the test to the HTTPS port.
func (p *fixture) enforceNetworkPolicy() {
	p.t.Helper()
	var policy networkingv1.NetworkPolicy
	p.must(p.client.Get(p.t.Context(), client.ObjectKey{Namespace: p.namespace, Name: sampleCluster}, &policy))
	members := p.selectPods(networkingv1.NetworkPolicyPeer{PodSelector: &policy.Spec.PodSelector})
	rules := []string{"ip saddr " + controlPlaneIP + " tcp dport 8443 accept"}
	for _, ingress := range policy.Spec.Ingress {
		rules = append(rules, p.acceptRules(ingress)...)
	}
	for _, member := range members {
		rules = append(rules, "ip daddr "+member.Status.PodIP+" drop")
	}
	for _, member := range members {
		node := member.Spec.NodeName
		p.must(p.runNft(p.t.Context(), node, fmt.Sprintf(policyTable, strings.Join(rules, "\n"))))
		p.t.Cleanup(func() {
			p.must(p.runNft(context.WithoutCancel(p.t.Context()), node, "flush table ip networkpolicy\n"))
		})
	}
	for _, address := range p.members {
		p.expectDropped(net.JoinHostPort(address, "8401"))
	}
}

// acceptRules translates an ingress rule that names its sources and TCP ports.
func (p *fixture) acceptRules(ingress networkingv1.NetworkPolicyIngressRule) []string {
	var rules []string
	for _, peer := range ingress.From {
		for _, pod := range p.selectPods(peer) {
			for _, port := range ingress.Ports {
				rules = append(rules, fmt.Sprintf("ip saddr %s tcp dport %s accept", pod.Status.PodIP, port.Port))
			}
		}
	}
	return rules
}

// selectPods returns the running pods that a peer of the cluster's NetworkPolicy selects.
func (p *fixture) selectPods(peer networkingv1.NetworkPolicyPeer) []corev1.Pod {
	if peer.IPBlock != nil {
		p.t.Fatalf("got the ipBlock %v, want only selectors", peer.IPBlock)
	}
	var pods corev1.PodList
	p.must(p.client.List(p.t.Context(), &pods))
	var selected []corev1.Pod
	for _, pod := range pods.Items {
		if pod.Status.Phase != corev1.PodRunning || pod.Status.PodIP == "" {
			continue
		}
		inNamespace := pod.Namespace == p.namespace
		if peer.NamespaceSelector != nil {
			var namespace corev1.Namespace
			p.must(client.IgnoreNotFound(p.client.Get(p.t.Context(), client.ObjectKey{Name: pod.Namespace}, &namespace)))
			inNamespace = p.matchesLabels(peer.NamespaceSelector, namespace.Labels)
		}
		if inNamespace && (peer.PodSelector == nil || p.matchesLabels(peer.PodSelector, pod.Labels)) {
			selected = append(selected, pod)
		}
	}
	return selected
}

func (p *fixture) matchesLabels(selector *metav1.LabelSelector, set labels.Set) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	p.must(err)
	return parsed.Matches(set)
}

// runNft runs an nftables script in the network namespace of a node of test/kube.
func (s *suite) runNft(ctx context.Context, node, script string) error {
	_, err := s.try(ctx, script, "ip", "netns", "exec", os.Getenv(variableKube)+"-"+node, "nft", "--file", "-")
	return err
}

// expectDropped checks that a connection from the test to a member's port times out.
func (p *fixture) expectDropped(address string) {
	p.t.Helper()
	dialer := net.Dialer{Timeout: 300 * time.Millisecond}
	conn, err := dialer.DialContext(p.t.Context(), "tcp", address)
	if err == nil {
		p.must(conn.Close())
	}
	if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() {
		p.t.Errorf("connect to %s: got the error %v, want a timeout by the NetworkPolicy", address, err)
	}
}
