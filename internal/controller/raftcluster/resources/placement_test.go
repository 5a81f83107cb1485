package resources

import (
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestSpreadAcrossAddsRequiredRules(t *testing.T) {
	own := plain()
	own.Cluster.Spec.Pod.Affinity = &corev1.Affinity{NodeAffinity: &corev1.NodeAffinity{}}
	own.Cluster.Spec.Pod.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{
		{MaxSkew: 3, TopologyKey: corev1.LabelTopologyZone, WhenUnsatisfiable: corev1.DoNotSchedule},
	}
	for _, in := range []Input{plain(), own} {
		in.Cluster.Spec.Pod.SpreadAcross = ptr.To(v1.SpreadZones)
		spec := in.Cluster.Spec.DeepCopy()
		pod := StatefulSet(in).Spec.Template.Spec
		terms := pod.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution
		if len(terms) != 1 || terms[0].TopologyKey != corev1.LabelHostname ||
			terms[0].LabelSelector.MatchLabels[v1.LabelCluster] != "cfg" {
			t.Errorf("required anti-affinity: %+v", terms)
		}
		var hard []corev1.TopologySpreadConstraint
		for _, c := range pod.TopologySpreadConstraints {
			if c.WhenUnsatisfiable == corev1.DoNotSchedule {
				hard = append(hard, c)
			}
		}
		if len(hard) != 1 || hard[0].MaxSkew != 1 || *hard[0].MinDomains != 3 ||
			hard[0].TopologyKey != corev1.LabelTopologyZone {
			t.Errorf("hard constraints: %+v", hard)
		}
		if (pod.Affinity.NodeAffinity == nil) != (spec.Pod.Affinity == nil) || !reflect.DeepEqual(*spec, in.Cluster.Spec) {
			t.Error("the spec's affinity is lost, or the spec has changed")
		}
	}
}
