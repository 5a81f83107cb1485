package resources

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// ZonesMin is the number of zones that a cluster needs to survive the loss of any one.
const ZonesMin = 3

func memberSelector(in Input) *metav1.LabelSelector {
	return &metav1.LabelSelector{MatchLabels: SelectorLabels(in.Cluster.Name)}
}

// affinity adds the rule of spec.pod.spreadAcross, one member per node, to the base affinity.
func affinity(in Input) *corev1.Affinity {
	rules := baseAffinity(in).DeepCopy()
	if in.Cluster.Spec.Pod.SpreadAcross == nil {
		return rules
	}
	if rules == nil {
		rules = &corev1.Affinity{}
	}
	if rules.PodAntiAffinity == nil {
		rules.PodAntiAffinity = &corev1.PodAntiAffinity{}
	}
	required := &rules.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
	*required = append(*required, corev1.PodAffinityTerm{
		TopologyKey:   corev1.LabelHostname,
		LabelSelector: memberSelector(in),
	})
	return rules
}

// baseAffinity is the spec's affinity. If the spec has no affinity and no spread
// constraints, it prefers different zones.
//
// That preference is not a second spread constraint. The scheduler doesn't score a
// node that lacks any constraint's label, so without zones, members would share a node.
func baseAffinity(in Input) *corev1.Affinity {
	pod := in.Cluster.Spec.Pod
	if pod.Affinity != nil || pod.TopologySpreadConstraints != nil {
		return pod.Affinity
	}
	return &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{
		PreferredDuringSchedulingIgnoredDuringExecution: []corev1.WeightedPodAffinityTerm{{
			Weight:          100,
			PodAffinityTerm: corev1.PodAffinityTerm{TopologyKey: corev1.LabelTopologyZone, LabelSelector: memberSelector(in)},
		}},
	}}
}

// spreadConstraints adds the rule of spreadAcross Zones to the base constraints. The rule
// replaces the spec's own hard zone constraint, because the API server refuses two.
func spreadConstraints(in Input) []corev1.TopologySpreadConstraint {
	constraints := baseConstraints(in)
	if ptr.Deref(in.Cluster.Spec.Pod.SpreadAcross, "") != v1.SpreadZones {
		return constraints
	}
	constraints = slices.DeleteFunc(constraints, func(c corev1.TopologySpreadConstraint) bool {
		return c.TopologyKey == corev1.LabelTopologyZone && c.WhenUnsatisfiable == corev1.DoNotSchedule
	})
	return append(constraints, corev1.TopologySpreadConstraint{
		MaxSkew:           1,
		MinDomains:        ptr.To[int32](ZonesMin),
		TopologyKey:       corev1.LabelTopologyZone,
		WhenUnsatisfiable: corev1.DoNotSchedule,
		LabelSelector:     memberSelector(in),
	})
}

// baseConstraints are the spec's constraints. The default only prefers different
// nodes, so that a cluster also starts on a single node.
func baseConstraints(in Input) []corev1.TopologySpreadConstraint {
	if in.Cluster.Spec.Pod.TopologySpreadConstraints == nil {
		return []corev1.TopologySpreadConstraint{{
			MaxSkew:           1,
			TopologyKey:       corev1.LabelHostname,
			WhenUnsatisfiable: corev1.ScheduleAnyway,
			LabelSelector:     memberSelector(in),
		}}
	}
	var constraints []corev1.TopologySpreadConstraint
	for _, constraint := range in.Cluster.Spec.Pod.TopologySpreadConstraints {
		if constraint.LabelSelector == nil {
			constraint.LabelSelector = memberSelector(in)
		}
		constraints = append(constraints, constraint)
	}
	return constraints
}
