package kube

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// This file enforces the NetworkPolicies of one namespace with nftables. It is no real network plugin: it polls, and
// knows only what the operator writes, which is ingress rules with selectors and numbered TCP ports.

// newPodDelay is how long a new pod's connections are refused. Real plugins also learn of a pod's address late.
const newPodDelay = 5 * time.Second

// policyTable replaces a node's nftables table. It also filters connections that are open already.
// The kubelet's probes don't pass the forward hook, and the test itself may use the HTTPS port.
const policyTable = `add table ip networkpolicy
delete table ip networkpolicy
table ip networkpolicy {
	chain members {
		type filter hook forward priority 0
		ct direction reply accept
		ip saddr ` + controlPlaneIP + ` tcp dport 8443 accept
		%s
	}
}
`

// policyEnforcer keeps the nodes' rules current.
type policyEnforcer struct {
	*fixture
	nodes []corev1.Node
	// admitAt is when each pod may first connect.
	admitAt map[types.UID]time.Time
	applied string
}

// repeat calls step in the background until the returned function is called, or the row ends.
func (p *fixture) repeat(interval time.Duration, step func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			step(ctx)
			time.Sleep(interval)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	p.t.Cleanup(stop)
	return stop
}

// enforceNetworkPolicies enforces the namespace's present and future policies until the row ends.
func (p *fixture) enforceNetworkPolicies() {
	p.t.Helper()
	var nodes corev1.NodeList
	p.must(p.client.List(p.t.Context(), &nodes))
	e := &policyEnforcer{fixture: p, nodes: nodes.Items, admitAt: map[types.UID]time.Time{}}
	p.t.Cleanup(func() { p.must(e.setRules(context.WithoutCancel(p.t.Context()), "")) })
	p.must(e.update(p.t.Context(), 0))
	p.repeat(500*time.Millisecond, func(ctx context.Context) {
		err := e.update(ctx, newPodDelay)
		if err != nil && ctx.Err() == nil {
			p.t.Errorf("enforce the NetworkPolicies: %v", err)
		}
	})
}

// update translates the policies once. The pods that it sees for the first time are admitted after a delay.
func (e *policyEnforcer) update(ctx context.Context, delay time.Duration) error {
	var policies networkingv1.NetworkPolicyList
	var pods corev1.PodList
	var namespaces corev1.NamespaceList
	err := errors.Join(e.client.List(ctx, &policies, client.InNamespace(e.namespace)),
		e.client.List(ctx, &pods), e.client.List(ctx, &namespaces))
	if err != nil {
		return err
	}
	namespaceLabels := map[string]labels.Set{}
	for _, namespace := range namespaces.Items {
		namespaceLabels[namespace.Name] = namespace.Labels
	}
	var running, admitted []corev1.Pod
	for _, pod := range pods.Items {
		if pod.Status.Phase != corev1.PodRunning || pod.Status.PodIP == "" {
			continue
		}
		running = append(running, pod)
		if e.admitAt[pod.UID].IsZero() {
			e.admitAt[pod.UID] = time.Now().Add(delay)
		}
		if !time.Now().Before(e.admitAt[pod.UID]) {
			admitted = append(admitted, pod)
		}
	}
	var accepts, rejects []string
	for _, policy := range policies.Items {
		targets := e.addresses(running, nil, networkingv1.NetworkPolicyPeer{PodSelector: &policy.Spec.PodSelector})
		if targets == "" {
			continue
		}
		rejects = append(rejects, fmt.Sprintf("ip daddr {%s} reject with tcp reset", targets))
		for _, ingress := range policy.Spec.Ingress {
			sources := e.addresses(admitted, namespaceLabels, ingress.From...)
			if sources == "" {
				continue
			}
			for _, port := range ingress.Ports {
				accepts = append(accepts,
					fmt.Sprintf("ip saddr {%s} ip daddr {%s} tcp dport %s accept", sources, targets, port.Port))
			}
		}
	}
	rules := strings.Join(slices.Concat(accepts, rejects), "\n")
	if rules == e.applied {
		return nil
	}
	e.applied = rules
	return e.setRules(ctx, rules)
}

// addresses returns the addresses of the pods that any of the peers selects, separated by commas.
func (e *policyEnforcer) addresses(
	pods []corev1.Pod, namespaceLabels map[string]labels.Set, peers ...networkingv1.NetworkPolicyPeer,
) string {
	var selected []string
	for _, peer := range peers {
		if peer.IPBlock != nil {
			e.t.Errorf("got the ipBlock %v, want only selectors", peer.IPBlock)
		}
		for _, pod := range pods {
			inNamespace := pod.Namespace == e.namespace
			if peer.NamespaceSelector != nil {
				inNamespace = matchesLabels(peer.NamespaceSelector, namespaceLabels[pod.Namespace])
			}
			if inNamespace && (peer.PodSelector == nil || matchesLabels(peer.PodSelector, pod.Labels)) {
				selected = append(selected, pod.Status.PodIP)
			}
		}
	}
	slices.Sort(selected)
	return strings.Join(slices.Compact(selected), ",")
}

func matchesLabels(selector *metav1.LabelSelector, set labels.Set) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return err == nil && parsed.Matches(set)
}

// setRules replaces the rules in the network namespace of each node of test/harness/kube.
func (e *policyEnforcer) setRules(ctx context.Context, rules string) error {
	for _, node := range e.nodes {
		netns := os.Getenv(variableKube) + "-" + node.Name
		_, err := e.try(ctx, fmt.Sprintf(policyTable, rules), "ip", "netns", "exec", netns, "nft", "--file", "-")
		if err != nil {
			return err
		}
	}
	return nil
}

// expectPeerPortsBlocked checks that the policy keeps the test from the members' peer ports.
func (p *fixture) expectPeerPortsBlocked() {
	p.t.Helper()
	dialer := net.Dialer{Timeout: settleTimeout}
	for _, address := range p.members {
		conn, err := dialer.DialContext(p.t.Context(), "tcp", net.JoinHostPort(address, "8401"))
		if err == nil {
			p.must(conn.Close())
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			p.t.Errorf("connect to %s: got the error %v, want a refusal by the NetworkPolicy", address, err)
		}
	}
}

// expectOtherNamespaceBlocked checks that a pod in another namespace can't connect until clientFrom names it.
func (p *fixture) expectOtherNamespaceBlocked() {
	other := p.newFixture(p.t, "stranger")
	p.run(p.t, "kubectl", "create", "namespace", other.namespace)
	other.ctl("wait", "--for=create", "serviceaccount/default")
	// Each attempt prints curl's exit code. 7 means that it couldn't connect.
	script := "while sleep 1; do curl -fs --max-time 5 http://cfg." + p.namespace + ".svc:8400/readyz; echo $?; done"
	other.ctl("run", "client", "--image=conclave-curl:e2e", "--command", "--", "sh", "-c", script)
	log := other.awaitOutput("client", strings.Repeat("7\n", 2*int(newPodDelay.Seconds())))
	if strings.Contains(log, "ok") {
		p.t.Errorf("a pod in another namespace printed %q, want only refusals", log)
	}
	p.patch(`{"networkPolicy": {"clientFrom": [{"namespaceSelector": {"matchExpressions": [
		{"key": "kubernetes.io/metadata.name", "operator": "In", "values": ["` + other.namespace + `"]}]}}]}}`)
	other.awaitOutput("client", "ok\n0\n")
}
