package plan

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

func TestStorageClassStaysOnceSomethingMayBeLost(t *testing.T) {
	for name, hold := range map[string]func(w *world){
		"a claim has a volume":   func(w *world) { w.Claims["data-cfg-2"].Status.Phase = corev1.ClaimBound },
		"a claim names a volume": func(w *world) { w.Claims["data-cfg-2"].Spec.VolumeName = "pv-1" },
		"the volume was lost":    func(w *world) { w.Claims["data-cfg-2"].Status.Phase = corev1.ClaimLost },
		"a pod has a node":       func(w *world) { w.Pods["cfg-1"].Spec.NodeName = "a" },
		"there was a leader":     func(w *world) { w.StatefulSet().Annotations[v1.AnnotationBootstrapped] = "true" },
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3)
			w.react = false
			w.run()
			for _, claim := range w.Claims {
				claim.Status.Phase = corev1.ClaimPending
			}
			for _, pod := range sortedNames(w.Pods) {
				w.crash(pod, "ContainerCreating")
			}
			hold(w)
			w.Cluster.Spec.Storage.StorageClassName = ptr.To("fast")
			w.run()
			for _, step := range w.steps {
				if strings.HasPrefix(step, "delete") {
					t.Error(step)
				}
			}
			if w.StatefulSet().Spec.VolumeClaimTemplates[0].Spec.StorageClassName != nil {
				t.Error("the template is to be changed, which the API server refuses")
			}
			if name != "the volume was lost" {
				w.expectCondition(v1.ConditionVolumesReady, "False", v1.ReasonStorageClassUnchangeable)
			}
		})
	}
}

func TestCorrectionOfTheStorageClassSparesWhatAPersonMade(t *testing.T) {
	for name, change := range map[string]func(*corev1.PersistentVolumeClaim){
		"without the label": func(claim *corev1.PersistentVolumeClaim) { claim.Labels = nil },
		"of a snapshot": func(claim *corev1.PersistentVolumeClaim) {
			claim.Spec.DataSource = &corev1.TypedLocalObjectReference{Kind: "VolumeSnapshot", Name: "before"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1)
			w.react = false
			w.Cluster.Spec.Storage.StorageClassName = ptr.To("fast")
			w.run()
			w.crash("cfg-0", "ContainerCreating")
			claim := w.Claims["data-cfg-0"]
			claim.Status.Phase, claim.Spec.StorageClassName = corev1.ClaimPending, ptr.To("slow")
			if step := Decide(w.Observed, fixture.Image).Step; step != (DeleteUnboundClaim{"data-cfg-0", string(claim.UID)}) {
				t.Fatalf("the cluster's own isn't corrected: %v", step)
			}
			change(claim)
			if step := Decide(w.Observed, fixture.Image).Step; step != nil {
				t.Errorf("%#v", step)
			}
		})
	}
}

// All claims of a StatefulSet that an earlier operator made may belong to it, whoever made
// them, and the garbage collector takes them with it.
func TestStatefulSetStaysUntilNoPersonsClaimGoesWithIt(t *testing.T) {
	for name, change := range map[string]func(*corev1.PersistentVolumeClaim){
		"without the label": func(claim *corev1.PersistentVolumeClaim) { claim.Labels = nil },
		"of a snapshot": func(claim *corev1.PersistentVolumeClaim) {
			claim.Spec.DataSource = &corev1.TypedLocalObjectReference{Kind: "VolumeSnapshot", Name: "before"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 1)
			w.react = false
			w.run()
			w.crash("cfg-0", "ContainerCreating")
			claim, set := w.Claims["data-cfg-0"], w.StatefulSet()
			claim.Status.Phase = corev1.ClaimPending
			set.Spec.PersistentVolumeClaimRetentionPolicy.WhenDeleted = appsv1.DeletePersistentVolumeClaimRetentionPolicyType
			claim.OwnerReferences = []metav1.OwnerReference{
				{APIVersion: "apps/v1", Kind: "StatefulSet", Name: set.Name, UID: set.UID},
			}
			w.Cluster.Spec.Storage.StorageClassName = ptr.To("fast")
			if step := Decide(w.Observed, fixture.Image).Step; step != (DeleteStatefulSet{string(set.UID)}) {
				t.Fatalf("with the cluster's own claim alone the step is %#v", step)
			}
			change(claim)
			plan := Decide(w.Observed, fixture.Image)
			for ; plan.Step != nil &&
				plan.Step != (DeleteStatefulSet{string(set.UID)}); plan = Decide(w.Observed, fixture.Image) {
				w.take(plan)
			}
			if claim = w.Claims["data-cfg-0"]; len(claim.OwnerReferences) > 0 {
				t.Errorf("the claim belongs to %+v before %#v", claim.OwnerReferences, plan.Step)
			}
		})
	}
}
