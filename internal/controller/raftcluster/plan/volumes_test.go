package plan

import (
	"maps"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// takeFrom makes a member's claim one that isn't the cluster's own.
func (w *world) takeFrom(claim string) { w.Claims[claim].Labels = nil }

func TestReplacementUsesUserProvidedPVC(t *testing.T) {
	w := settledWorld(t, 3)
	w.loseVolume("cfg-1")
	w.takeFrom("data-cfg-1")
	plan := w.run()
	if got, want := w.memberSteps(), "remove cfg-1, add cfg-1, promote cfg-1"; got != want {
		t.Errorf("steps %s, want %s", got, want)
	}
	w.expectMembers(plan, 3)
}

func TestScaleOutRejectsForeignPVC(t *testing.T) {
	w := settledWorld(t, 3)
	w.addClaim(3)
	w.takeFrom("data-cfg-3")
	w.Cluster.Spec.Replicas = 5
	plan := w.run()
	if got := w.memberSteps(); got != "" || !plan.Stalled || plan.Why.Reason != v1.ReasonVolumeOwnershipUnknown ||
		!strings.Contains(plan.Why.Message, "data-cfg-3") {
		t.Errorf("steps %s, %+v", got, plan.Why)
	}
	// Whoever made it gives it to the cluster.
	w.Claims["data-cfg-3"].Labels = resources.Labels("cfg")
	w.expectMembers(w.run(), 5)
}

func TestReplacementKeepsForeignPVC(t *testing.T) {
	w := settledWorld(t, 3)
	w.takeFrom("data-cfg-1")
	id := w.Reports["cfg-1"].Status.MemberID
	w.membership = slices.DeleteFunc(w.membership, func(m admin.Member) bool { return m.MemberID == id }) // by hand
	w.elect()
	plan := w.run()
	if got := w.memberSteps(); got != "" || !plan.Stalled || plan.Why.Reason != v1.ReasonVolumeOwnershipUnknown ||
		!strings.Contains(plan.Why.Message, "data-cfg-1") {
		t.Errorf("steps %s, %+v", got, plan.Why)
	}
	w.Claims["data-cfg-1"].Labels = resources.Labels("cfg")
	plan = w.run()
	if got, want := w.memberSteps(), "delete data-cfg-1, delete cfg-1, add cfg-1, promote cfg-1"; got != want {
		t.Errorf("steps %s, want %s", got, want)
	}
	w.expectMembers(plan, 3)
}

func TestRecoveryKeepsForeignPVC(t *testing.T) {
	r := lostQuorum(t, 3)
	r.takeFrom("data-cfg-0")
	r.ask("cfg-1")
	plan := r.runUntilIdle()
	if !plan.Stalled || plan.Why.Reason != v1.ReasonVolumeOwnershipUnknown ||
		!strings.Contains(plan.Why.Message, "data-cfg-0") || strings.Contains(r.memberSteps(), "delete data-cfg-0") {
		t.Errorf("%+v after %s", plan.Why, r.memberSteps())
	}
	r.Claims["data-cfg-0"].Labels = resources.Labels("cfg")
	r.expectRecovered(r.runUntilIdle(), 3)
}

func TestLostVolumeBehindATerminatingPodIsWaitedFor(t *testing.T) {
	w := settledWorld(t, 3)
	w.silent = map[string]int64{"cfg-1": 3_600_000}
	w.unready("cfg-1")
	now := ptr.To(metav1.Unix(1, 0))
	w.Pods["cfg-1"].DeletionTimestamp = now
	w.Claims["data-cfg-1"].DeletionTimestamp = now
	w.run()
	if got := w.memberSteps(); got != "" {
		t.Errorf("while the pod may still run on its node: %s", got)
	}
	w.expectCondition(v1.ConditionVolumesReady, "False", v1.ReasonVolumeMissing)
	// Its node is gone for good: the pod goes, then the claim, and both come anew.
	delete(w.Claims, "data-cfg-1")
	w.loseVolume("cfg-1")
	plan := w.run()
	if got, want := w.memberSteps(), "remove cfg-1, add cfg-1, promote cfg-1"; got != want {
		t.Errorf("steps %s, want %s", got, want)
	}
	w.expectMembers(plan, 3)
}

func TestLostVolumeReplacedOnceMemberIsSilent(t *testing.T) {
	w := settledWorld(t, 3)
	w.Claims["data-cfg-1"].Status.Phase = corev1.ClaimLost
	w.run()
	w.expectCondition(v1.ConditionVolumesReady, "False", v1.ReasonVolumeLost)
	if got := w.memberSteps(); got != "" {
		t.Errorf("while its member is well: %s", got)
	}
	w.Now = w.Now.Add(replaceAfter)
	w.silent = map[string]int64{"cfg-1": 600_000}
	w.unready("cfg-1")
	plan := w.run()
	if got, want := w.memberSteps(), "remove cfg-1, delete data-cfg-1, delete cfg-1, add cfg-1, promote cfg-1"; got != want {
		t.Errorf("steps %s, want %s", got, want)
	}
	w.expectMembers(plan, 3)
	w.expectCondition(v1.ConditionVolumesReady, "True", v1.ReasonAllVolumesBound)
}

func TestResourceMadeAgainWaitsForTheOldPodsAndTakesUpTheirVolumes(t *testing.T) {
	w := settledWorld(t, 3)
	before := maps.Clone(w.Pods)
	w.forget()
	for name, pod := range before {
		pod.DeletionTimestamp = ptr.To(metav1.Unix(1, 0))
		w.Pods[name] = pod
	}
	w.run()
	for _, step := range w.steps {
		if strings.HasPrefix(step, "delete") || strings.HasPrefix(step, "restart") {
			t.Errorf("while the old pods stop: %s", step)
		}
	}
	if got := w.ConfigMap().Annotations; got[v1.AnnotationClusterID] != fixture.ClusterID ||
		got[v1.AnnotationBootstrapped] != "true" {
		t.Errorf("the new members are told %v", got)
	}
	for name, pod := range before {
		if w.Pods[name] != pod {
			t.Errorf("there is a new pod %s beside the old one", name)
		}
		delete(w.Pods, name) // it has stopped, and the StatefulSet makes it anew
		w.startPod(name)
	}
	w.elect()
	if plan := w.run(); !plan.Settled || len(w.Claims) != 3 {
		t.Errorf("it ends with %v, and %d claims", plan.Why, len(w.Claims))
	}
}
