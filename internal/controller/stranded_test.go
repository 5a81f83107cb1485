package controller

import (
	"maps"
	"testing"
	"time"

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
	nodeOf := map[string]*corev1.Node{}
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
			nodeOf[member] = node
			defer e.admin.Delete(t.Context(), node)
		}
	}
	api, err := client.New(e.operator, client.Options{Scheme: e.scheme})
	noError(t, err)
	r := &Reconciler{Live: api}
	// expect observes a minute later, and checks for how many minutes each volume is stranded.
	expect := func(want map[string]float64) {
		t.Helper()
		o.Now = o.Now.Add(time.Minute)
		r.observeStrandedVolumes(t.Context(), o)
		got := map[string]float64{}
		for member := range o.Pods {
			since := o.PendingVolumes[o.UnscheduledVolume(member)].StrandedSince
			if !since.IsZero() {
				got[member] = o.Now.Sub(since).Minutes()
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("got the stranded volumes %v, want %v", got, want)
		}
	}
	expect(map[string]float64{"cfg-1": 0, "cfg-2": 0})

	unreachable := nodeOf["cfg-1"]
	unreachable.Spec.Unschedulable = true
	noError(t, e.admin.Update(t.Context(), unreachable))
	expect(map[string]float64{"cfg-2": 1})

	unreachable.Spec.Taints[0].Key = corev1.TaintNodeOutOfService
	noError(t, e.admin.Update(t.Context(), unreachable))
	expect(map[string]float64{"cfg-1": 0, "cfg-2": 2})

	broken := nodeOf["cfg-0"]
	broken.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionFalse}}
	noError(t, e.admin.Status().Update(t.Context(), broken))
	expect(map[string]float64{"cfg-0": 0, "cfg-1": 1, "cfg-2": 3})

	// Only the scheduler knows the nodes of a volume with a deprecated key.
	old := volumeInRack("old")
	old.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Key = corev1.LabelFailureDomainBetaZone
	noError(t, e.admin.Create(t.Context(), old))
	o.Claims["data-cfg-2"].Spec.VolumeName = old.Name
	expect(map[string]float64{"cfg-0": 1, "cfg-1": 2})
	o.Pods["cfg-2"].Status.Conditions[0].Message = "0/2 nodes are available: 2 node(s) had volume node affinity conflict."
	expect(map[string]float64{"cfg-0": 2, "cfg-1": 3, "cfg-2": 0})
}
