package raftcluster

import (
	"maps"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/test/harness/tier"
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
	expect := func(want ...string) {
		t.Helper()
		o.Now = o.Now.Add(time.Minute)
		r.observeStrandedVolumes(t.Context(), o)
		var got []string
		for _, member := range slices.Sorted(maps.Keys(o.Pods)) {
			if o.PendingVolumes[o.UnscheduledVolume(member)].Stranded {
				got = append(got, member)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got the stranded volumes of %v, want %v", got, want)
		}
	}
	expect("cfg-1", "cfg-2")
	if got := o.PendingVolumes[o.UnscheduledVolume("cfg-1")]; got.StorageUnknown || !got.NeedsSpareVolume {
		t.Errorf("with the chart's rules, and no StorageClass: got %+v, want the need for a spare volume", got)
	}

	unreachable := nodeOf["cfg-1"]
	unreachable.Spec.Unschedulable = true
	noError(t, e.admin.Update(t.Context(), unreachable))
	expect("cfg-2")

	unreachable.Spec.Taints[0].Key = corev1.TaintNodeOutOfService
	noError(t, e.admin.Update(t.Context(), unreachable))
	expect("cfg-1", "cfg-2")

	broken := nodeOf["cfg-0"]
	broken.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionFalse}}
	noError(t, e.admin.Status().Update(t.Context(), broken))
	expect("cfg-0", "cfg-1", "cfg-2")

	// Only the scheduler knows the nodes of a volume with a deprecated key.
	old := volumeInRack("old")
	old.Spec.NodeAffinity.Required.NodeSelectorTerms[0].MatchExpressions[0].Key = corev1.LabelFailureDomainBetaZone
	noError(t, e.admin.Create(t.Context(), old))
	o.Claims["data-cfg-2"].Spec.VolumeName = old.Name
	expect("cfg-0", "cfg-1")
	o.Pods["cfg-2"].Status.Conditions[0].Message = "0/2 nodes are available: 2 node(s) had volume node affinity conflict."
	expect("cfg-0", "cfg-1", "cfg-2")
}

// Two members are stranded, and the third runs on node0. Only one of the two may count on a single free node.
func TestObserveStrandedVolumesSharesFreeNodes(t *testing.T) {
	tier.CI(t)
	for layout, want := range map[string][]string{
		"a b:down":     nil,
		"a b:down a":   {"cfg-1"},
		"a b:down a a": {"cfg-1", "cfg-2"},
	} {
		o := observeSettled(t)
		o.Cluster.Spec.Pod.SpreadAcross = new(v1.SpreadNodes)
		template := resources.StatefulSet(resources.Input{Cluster: o.Cluster}).Spec.Template
		nodes, _ := parseNodes(layout)
		objects := []client.Object{defaultClass("disks", "csi.example.test")}
		for i := range nodes {
			objects = append(objects, &nodes[i])
		}
		for member, pod := range o.Pods {
			pod.Spec = template.Spec
			objects = append(objects, pod)
			if member == "cfg-0" {
				pod.Spec.NodeName = "node0"
				continue
			}
			volume := volumeInRack(member)
			volume.Name = member
			objects = append(objects, volume)
			o.Claims["data-"+member].Spec.VolumeName = volume.Name
			pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse}}
		}
		r := &Reconciler{Live: apiInMemory(t, objects...)}
		r.observeStrandedVolumes(t.Context(), o)
		var got []string
		for _, volume := range slices.Sorted(maps.Keys(o.PendingVolumes)) {
			if o.PendingVolumes[volume].SuccessorFits {
				got = append(got, volume)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("nodes %q: a successor fits for %v, want %v", layout, got, want)
		}
	}
}
