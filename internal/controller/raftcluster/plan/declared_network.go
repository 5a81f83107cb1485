package plan

import (
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// This file finds the teams that the declared rules admit and the cluster's own NetworkPolicy blocks. The operator
// only warns: the user may admit a team with a second policy, or may have cut it off on purpose.

// describeBlockedTeams returns a suffix for a condition's message that names the blocked Kubernetes namespaces.
func describeBlockedTeams(o *Observed) string {
	policy := o.Cluster.Spec.NetworkPolicy
	if policy.Mode == v1.NetworkPolicyDisabled {
		return ""
	}
	blocked := otherNamespacesInRules(o)
	for _, peer := range policy.ClientFrom {
		admitted := namespacesOfPeer(peer)
		blocked = slices.DeleteFunc(blocked, func(namespace string) bool {
			return admitted.Matches(labels.Set{corev1.LabelMetadataName: namespace})
		})
	}
	if len(blocked) == 0 {
		return ""
	}
	return "; rules name ServiceAccounts of " + nameSome(blocked) +
		", whose pods the cluster's NetworkPolicy doesn't admit: add each namespace to spec.networkPolicy.clientFrom"
}

// otherNamespacesInRules returns the sorted Kubernetes namespaces whose ServiceAccounts a declared rule names,
// without the cluster's own. Subjects such as configsets:pay don't count, because the operator connects for them.
func otherNamespacesInRules(o *Observed) []string {
	rules := slices.Clone(ptr.Deref(accessSpec(o).Rules, nil))
	for _, entry := range declaredNamespaces(o) {
		rules = append(rules, ptr.Deref(entry.Rules, nil)...)
	}
	namespaces := map[string]bool{}
	for _, rule := range rules {
		for _, subject := range rule.Who {
			kind, name, _ := strings.Cut(subject, ":")
			if kind == "serviceaccount" || kind == "serviceaccounts" {
				namespace, _, _ := strings.Cut(name, "/")
				namespaces[namespace] = true
			}
		}
	}
	delete(namespaces, o.Cluster.Namespace)
	return sortedNames(namespaces)
}

// namespacesOfPeer selects, by their name label, the other namespaces whose pods a peer may admit. The operator has no
// permission to read Namespaces, so it assumes that a requirement on any other label is met.
func namespacesOfPeer(peer v1.NetworkPeer) labels.Selector {
	if peer.IPBlock != nil {
		return labels.Everything() // The pods may have such addresses, or connect through a load balancer that has.
	}
	selector, err := metav1.LabelSelectorAsSelector(peer.NamespaceSelector)
	if peer.NamespaceSelector == nil || err != nil {
		return labels.Nothing()
	}
	byName := labels.NewSelector()
	requirements, _ := selector.Requirements()
	for _, requirement := range requirements {
		if requirement.Key() == corev1.LabelMetadataName {
			byName = byName.Add(requirement)
		}
	}
	return byName
}
