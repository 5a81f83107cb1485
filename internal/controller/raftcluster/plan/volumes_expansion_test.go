package plan

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

func amount(size string) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}
}

func TestVolumesGrowOneAfterTheOther(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.Storage.Size = resource.MustParse("2Gi")
	w.run()
	w.expectSteps("expand data-cfg-0")
	w.expectCondition(v1.ConditionVolumesReady, "False", v1.ReasonVolumeExpanding)
	w.expectCondition(v1.ConditionReconciling, "True", v1.ReasonExpandingVolumes)
	fixture.AwaitNodeResize(w.Claims["data-cfg-0"])
	w.run()
	w.expectSteps("expand data-cfg-0", "expand data-cfg-1")
	fixture.FinishResize(w.Claims["data-cfg-1"])
	w.run()
	fixture.FinishResize(w.Claims["data-cfg-2"])
	w.run()
	w.expectSteps("expand data-cfg-0", "expand data-cfg-1", "expand data-cfg-2")
	w.expectCondition(v1.ConditionVolumesReady, "False", v1.ReasonVolumeExpanding)
	fixture.FinishResize(w.Claims["data-cfg-0"])
	if plan := w.run(); !plan.Settled {
		t.Errorf("it ends with %v", plan.Why)
	}
	w.expectCondition(v1.ConditionVolumesReady, "True", v1.ReasonAllVolumesBound)
	if got := w.claimTemplate().Spec.Resources.Requests.Storage().String(); got != "1Gi" {
		t.Errorf("the StatefulSet's template asks for %s, which can't be changed", got)
	}
}

func TestNewMembersVolumeGrowsToTheSizeOfTheOthers(t *testing.T) {
	w := settledWorld(t, 1)
	w.Cluster.Spec.Storage.Size = resource.MustParse("2Gi")
	w.run()
	fixture.FinishResize(w.Claims["data-cfg-0"])
	w.Cluster.Spec.Replicas = 3
	w.run()
	fixture.FinishResize(w.Claims["data-cfg-1"])
	w.run()
	fixture.FinishResize(w.Claims["data-cfg-2"])
	w.expectMembers(w.run(), 3)
	for name, claim := range w.Claims {
		if got := claim.Spec.Resources.Requests.Storage().String(); got != "2Gi" {
			t.Errorf("claim %s asks for %s", name, got)
		}
	}
}

func TestVolumesGrowWhereFullOnesKeepTheClusterFromHavingALeader(t *testing.T) {
	w := settledWorld(t, 3)
	w.react = false
	for name := range w.Pods {
		w.crash(name, "CrashLoopBackOff")
	}
	w.Cluster.Spec.Storage.Size = resource.MustParse("2Gi")
	for _, name := range sortedNames(w.Claims) {
		w.run()
		fixture.FinishResize(w.Claims[name])
	}
	w.run()
	w.expectSteps("expand data-cfg-0", "expand data-cfg-1", "expand data-cfg-2")
}

func TestClaimsThatMayNotGrowAreLeftAlone(t *testing.T) {
	for name, change := range map[string]func(*corev1.PersistentVolumeClaim){
		"somebody else's": func(claim *corev1.PersistentVolumeClaim) { claim.Labels = nil },
		"without volume":  func(claim *corev1.PersistentVolumeClaim) { claim.Status.Phase = corev1.ClaimPending },
		"larger": func(claim *corev1.PersistentVolumeClaim) {
			claim.Spec.Resources.Requests = amount("3Gi")
			fixture.FinishResize(claim)
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			change(w.Claims["data-cfg-0"])
			w.Cluster.Spec.Storage.Size = resource.MustParse("2Gi")
			w.run()
			w.expectSteps("expand data-cfg-1")
		})
	}
}

func TestVolumesGrowNotWhilePaused(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.Storage.Size = resource.MustParse("2Gi")
	w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused
	w.run()
	w.expectSteps()
	w.expectCondition(v1.ConditionVolumesReady, "False", v1.ReasonVolumeExpanding)
}

func TestFailedExpansionIsReported(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.Storage.Size = resource.MustParse("2Gi")
	w.run()
	w.Claims["data-cfg-0"].Status.Conditions = []corev1.PersistentVolumeClaimCondition{{
		Type:   corev1.PersistentVolumeClaimControllerResizeError,
		Status: corev1.ConditionTrue, Message: "the pool is exhausted"}}
	w.run()
	w.expectSteps("expand data-cfg-0")
	told := meta.FindStatusCondition(w.Cluster.Status.Conditions, v1.ConditionVolumesReady)
	if told.Reason != v1.ReasonVolumeExpanding ||
		!strings.Contains(told.Message, "data-cfg-0 is expanding: the pool is exhausted") {
		t.Errorf("unexpected condition %+v", told)
	}
}
