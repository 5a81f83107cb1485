package controller

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/test/tier"
)

const rackLabel = "example.test/rack"

func volumeInRack(rack string) *corev1.PersistentVolume {
	inRack := corev1.NodeSelectorRequirement{Key: rackLabel, Operator: corev1.NodeSelectorOpIn, Values: []string{rack}}
	terms := []corev1.NodeSelectorTerm{{MatchExpressions: []corev1.NodeSelectorRequirement{inRack}}}
	volume := &corev1.PersistentVolume{ObjectMeta: metav1.ObjectMeta{GenerateName: rack}}
	volume.Spec.Capacity = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}
	volume.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	volume.Spec.Local = &corev1.LocalVolumeSource{Path: "/data"}
	volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: terms}}
	return volume
}

func TestObserveStrandedVolumes(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	o := observeSettled(t)
	for member, taintsOfNodes := range map[string][]string{
		"cfg-0": {corev1.TaintNodeUnreachable, "maintenance"}, // A toleration would reach the volume.
		"cfg-1": {corev1.TaintNodeUnreachable},
		"cfg-2": nil,
	} {
		volume := volumeInRack(member)
		noError(t, e.admin.Create(t.Context(), volume))
		o.Claims["data-"+member].Spec.VolumeName = volume.Name
		o.Pods[member].Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse}}
		for _, taint := range taintsOfNodes {
			node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{GenerateName: member}}
			node.Labels = map[string]string{rackLabel: member}
			node.Spec.Taints = []corev1.Taint{{Key: taint, Effect: corev1.TaintEffectNoSchedule}}
			noError(t, e.admin.Create(t.Context(), node))
			defer e.admin.Delete(t.Context(), node)
		}
	}
	api, err := client.New(e.operator, client.Options{Scheme: e.scheme})
	noError(t, err)
	(&Reconciler{Live: api}).observeStrandedVolumes(t.Context(), o)
	if got := o.StrandedVolumes; got["cfg-0"] || !got["cfg-1"] || !got["cfg-2"] {
		t.Errorf("got stranded volumes %v, want cfg-1 and cfg-2", got)
	}
}
