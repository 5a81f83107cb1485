package raftcluster

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"
)

// This file predicts whether a member's pod would find a node if it had a new volume. The scheduler can't say: it
// rejects a node for the old volume before it checks the spreading rules.
//
// The prediction covers cordons, taints, node selectors, spare volumes and the rules that spread the members. It
// ignores the pods of other applications.

// placement assigns nodes to new members.
type placement struct {
	// pod is a member's pod with its whole spec, including what admission has added.
	pod   *corev1.Pod
	nodes []corev1.Node
	// occupied has one entry for each member that has a node.
	occupied []*corev1.Node
	// scheduled has the containers of the members on each node, by the node's name. It omits reservations.
	scheduled map[string][]corev1.Container
	volumes   volumeSupply
}

// newPlacement returns the placement of the members' current pods. pod stands for each new member.
func newPlacement(pod *corev1.Pod, members map[string]*corev1.Pod, nodes []corev1.Node) *placement {
	p := &placement{pod: pod, nodes: nodes, scheduled: map[string][]corev1.Container{}}
	for _, member := range members {
		index := slices.IndexFunc(nodes, func(node corev1.Node) bool { return node.Name == member.Spec.NodeName })
		if index >= 0 {
			p.occupied = append(p.occupied, &nodes[index])
			p.scheduled[member.Spec.NodeName] = append(p.scheduled[member.Spec.NodeName], member.Spec.Containers...)
		}
	}
	return p
}

// reserve assigns a node to one more member, and reports whether any node fits.
func (p *placement) reserve() bool {
	limits := p.spreadLimits()
	for i := range p.nodes {
		node := &p.nodes[i]
		if p.isEligible(node) && !p.isExcluded(limits, node) {
			p.occupied = append(p.occupied, node)
			p.volumes.reserve(node)
			return true
		}
	}
	return false
}

// countExcludedNodes counts the nodes that only the spreading rules, or the lack of a volume, keep from taking one more
// member. It omits a node that is certainly full.
func (p *placement) countExcludedNodes() int {
	limits := p.spreadLimits()
	count := 0
	for i := range p.nodes {
		node := &p.nodes[i]
		if p.isEligible(node) && p.isExcluded(limits, node) && !p.isFullOfMembers(node) {
			count++
		}
	}
	return count
}

// isFullOfMembers reports whether a node's members alone leave no capacity for another, as in a dedicated node pool.
func (p *placement) isFullOfMembers(node *corev1.Node) bool {
	for name, allocatable := range node.Status.Allocatable {
		var requested resource.Quantity
		for _, container := range slices.Concat(p.pod.Spec.Containers, p.scheduled[node.Name]) {
			requested.Add(container.Resources.Requests[name])
		}
		if requested.Cmp(allocatable) > 0 {
			return true
		}
	}
	return false
}

// isEligible reports whether a node could run a member, apart from its capacity and isExcluded.
func (p *placement) isEligible(node *corev1.Node) bool {
	return acceptsPods(node) && p.selects(node) && p.tolerates(node)
}

// isExcluded reports whether one more member on a node would exceed a limit, or get no volume.
func (p *placement) isExcluded(limits []spreadLimit, node *corev1.Node) bool {
	isExceeded := func(limit spreadLimit) bool { return !p.isWithin(limit, node) }
	return slices.ContainsFunc(limits, isExceeded) || !p.volumes.serves(node)
}

// acceptsPods reports whether a node is up and isn't cordoned.
func acceptsPods(node *corev1.Node) bool {
	return !node.Spec.Unschedulable && !isDown(node)
}

// selects reports whether a node meets the pod's node selector and required node affinity.
func (p *placement) selects(node *corev1.Node) bool {
	if !labels.SelectorFromSet(p.pod.Spec.NodeSelector).Matches(labels.Set(node.Labels)) {
		return false
	}
	affinity := ptr.Deref(p.pod.Spec.Affinity, corev1.Affinity{})
	required := ptr.Deref(affinity.NodeAffinity, corev1.NodeAffinity{}).RequiredDuringSchedulingIgnoredDuringExecution
	return required == nil || matchesAnyTerm(node, required)
}

func matchesAnyTerm(node *corev1.Node, selector *corev1.NodeSelector) bool {
	return slices.ContainsFunc(selector.NodeSelectorTerms, func(term corev1.NodeSelectorTerm) bool {
		return matchesTerm(node, term)
	})
}

// matchesTerm reports whether a node meets all requirements of a term.
func matchesTerm(node *corev1.Node, term corev1.NodeSelectorTerm) bool {
	for _, field := range term.MatchFields { // The API server allows only metadata.name, with In or NotIn.
		wantsListed := field.Operator == corev1.NodeSelectorOpIn
		if slices.Contains(field.Values, node.Name) != wantsListed {
			return false
		}
	}
	return selectorOfTerm(term).Matches(labels.Set(node.Labels))
}

// tolerates reports whether the pod tolerates each taint that keeps pods off a node.
func (p *placement) tolerates(node *corev1.Node) bool {
	for _, taint := range node.Spec.Taints {
		tolerated := slices.ContainsFunc(p.pod.Spec.Tolerations, func(toleration corev1.Toleration) bool {
			return toleration.ToleratesTaint(klog.Background(), &taint, true)
		})
		if !tolerated && taint.Effect != corev1.TaintEffectPreferNoSchedule {
			return false
		}
	}
	return true
}

// spreadLimit is the most members that one failure domain may hold, including the new one. A failure domain is a
// value of the node label key.
type spreadLimit struct {
	key     string
	members int32
	// needsLabel is set if the pod can't run on a node without the label key.
	needsLabel bool
}

// spreadLimits returns the limits of the pod's required anti-affinity and topology spread constraints.
func (p *placement) spreadLimits() []spreadLimit {
	var limits []spreadLimit
	affinity := ptr.Deref(p.pod.Spec.Affinity, corev1.Affinity{})
	antiAffinity := ptr.Deref(affinity.PodAntiAffinity, corev1.PodAntiAffinity{})
	for _, term := range antiAffinity.RequiredDuringSchedulingIgnoredDuringExecution {
		if p.selectsMembers(term.LabelSelector) {
			limits = append(limits, spreadLimit{key: term.TopologyKey, members: 1})
		}
	}
	for _, constraint := range p.pod.Spec.TopologySpreadConstraints {
		if constraint.WhenUnsatisfiable == corev1.DoNotSchedule && p.selectsMembers(constraint.LabelSelector) {
			members := p.fewestMembers(constraint) + constraint.MaxSkew
			limits = append(limits, spreadLimit{key: constraint.TopologyKey, members: members, needsLabel: true})
		}
	}
	return limits
}

// selectsMembers reports whether a scheduling rule counts the members' pods.
func (p *placement) selectsMembers(labelSelector *metav1.LabelSelector) bool {
	parsed, err := metav1.LabelSelectorAsSelector(labelSelector)
	return err == nil && parsed.Matches(labels.Set(p.pod.Labels))
}

// fewestMembers returns the number of members in a constraint's emptiest failure domain, from which the scheduler
// measures the skew. By default, a domain counts even if all its nodes are down.
func (p *placement) fewestMembers(constraint corev1.TopologySpreadConstraint) int32 {
	honorsAffinity := ptr.Deref(constraint.NodeAffinityPolicy, "") != corev1.NodeInclusionPolicyIgnore
	honorsTaints := ptr.Deref(constraint.NodeTaintsPolicy, "") == corev1.NodeInclusionPolicyHonor
	membersByDomain := map[string]int32{}
	for i := range p.nodes {
		node := &p.nodes[i]
		domain, labeled := node.Labels[constraint.TopologyKey]
		excluded := (honorsAffinity && !p.selects(node)) || (honorsTaints && !p.tolerates(node))
		if labeled && !excluded {
			membersByDomain[domain] = p.membersIn(constraint.TopologyKey, domain)
		}
	}
	if len(membersByDomain) < int(ptr.Deref(constraint.MinDomains, 1)) {
		return 0
	}
	return slices.Min(slices.Collect(maps.Values(membersByDomain)))
}

// isWithin reports whether a node's failure domain may take one more member.
func (p *placement) isWithin(limit spreadLimit, node *corev1.Node) bool {
	domain, labeled := node.Labels[limit.key]
	if !labeled {
		return !limit.needsLabel
	}
	return p.membersIn(limit.key, domain) < limit.members
}

// membersIn counts the members on the nodes whose label key has the value domain.
func (p *placement) membersIn(key, domain string) int32 {
	var members int32
	for _, node := range p.occupied {
		if node.Labels[key] == domain {
			members++
		}
	}
	return members
}
