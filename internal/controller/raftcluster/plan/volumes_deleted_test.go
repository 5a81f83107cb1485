package plan

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// deleteClaim begins the deletion of a volume claim, which lasts as long as its pod.
func (w *world) deleteClaim(name string) {
	w.Claims[name].DeletionTimestamp = &metav1.Time{}
}

func TestPodWhoseVolumeClaimWasDeletedIsReplacedWhileTheOthersAreAQuorum(t *testing.T) {
	w := settledWorld(t, 3)
	w.deleteClaim("data-cfg-1")
	restart, ok := Decide(w.Observed, fixture.Image).Step.(RestartPod)
	if !ok || restart.Name != "cfg-1" {
		t.Errorf("the next step is %+v, want a restart of cfg-1", restart)
	}
	w.unready("cfg-2")
	if plan := Decide(w.Observed, fixture.Image); plan.Step != nil {
		t.Errorf("without cfg-2 the others are no quorum, and the next step is %+v", plan.Step)
	}
	w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionFalse, v1.ReasonRollingOut)
}

func TestOnlyMemberWhoseVolumeClaimWasDeletedKeepsItsPod(t *testing.T) {
	w := settledWorld(t, 1)
	w.deleteClaim("data-cfg-0")
	w.Cluster.Spec.RestartedTime = &metav1.Time{}
	plan := w.run()
	if plan.Step != nil || !strings.Contains(plan.Why.Message, "its data is lost") {
		t.Errorf("the plan is %+v, %v", plan.Step, plan.Why)
	}
	w.crash("cfg-0", "ImagePullBackOff")
	if plan := Decide(w.Observed, fixture.Image); plan.Step != nil {
		t.Errorf("the last volume's pod doesn't run, and the next step is %+v", plan.Step)
	}
}

// Three voters must not shrink to the one whose volume is being deleted.
func TestClusterDoesNotShrinkToAMemberWhoseVolumeIsBeingDeleted(t *testing.T) {
	w := settledWorld(t, 3)
	w.deleteClaim("data-cfg-0")
	w.Cluster.Spec.Replicas = 1
	for range 6 {
		plan := Decide(w.Observed, fixture.Image)
		switch step := plan.Step.(type) {
		case ChangeMembership:
			t.Fatalf("the membership changes: %+v", step)
		case RestartPod:
			if step.Name != "cfg-0" {
				t.Fatalf("%s is restarted", step.Name)
			}
			return
		case nil:
			t.Fatalf("nothing happens: %v", plan.Why)
		}
		w.Cluster.Status = Status(w.Observed, plan)
		w.take(plan)
	}
	t.Error("the pod of the volume that is being deleted isn't replaced")
}

// With its vote the second of two voters is half of the quorum: what it holds must be
// there to stay.
func TestLearnerGetsNoVoteWhileItsVolumeOrItsPodIsBeingDeleted(t *testing.T) {
	for name, test := range map[string]struct {
		begin, end func(*world)
		while      string
		then       string
	}{
		"its volume claim": {func(w *world) { w.deleteClaim("data-cfg-1") }, func(*world) {},
			"remove cfg-1", "delete cfg-1, add cfg-1, promote cfg-1, resize to 3, add cfg-2, promote cfg-2"},
		"its pod": {func(w *world) { w.Pods["cfg-1"].DeletionTimestamp = &metav1.Time{} }, func(w *world) {
			w.startPod("cfg-1")
			w.elect()
		},
			"", "promote cfg-1, resize to 3, add cfg-2, promote cfg-2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 1)
			w.Cluster.Spec.Replicas = 3
			w.take(w.until(isChange(admin.AddLearner)))
			w.steps = nil
			test.begin(w)
			for range 5 {
				plan := Decide(w.Observed, fixture.Image)
				if _, ok := plan.Step.(DeletePod); ok || plan.Step == nil {
					break
				}
				w.Cluster.Status = Status(w.Observed, plan)
				w.take(plan)
			}
			if got := w.memberSteps(); got != test.while {
				t.Errorf("while it is being deleted: %s, want %s", got, test.while)
			}
			w.steps = nil
			test.end(w)
			w.expectMembers(w.run(), 3)
			if got := w.memberSteps(); got != test.then {
				t.Errorf("then:\n got %s\nwant %s", got, test.then)
			}
		})
	}
}

// As long as the survivor's pod runs nothing is lost: others get what it has, and then
// it gets another volume.
func TestRecoveryContinuesWhileSurvivorPVCTerminates(t *testing.T) {
	r := lostQuorum(t, 3)
	r.ask("cfg-1")
	for op := ActiveRecovery(r.Cluster); op == nil || op.Step != v1.StepDeleteOthers; op = ActiveRecovery(r.Cluster) {
		if r.pass(neverDrop()).Step == nil {
			t.Fatalf("it comes to rest first: %q", r.steps)
		}
		r.simulate()
	}
	r.deleteClaim("data-cfg-1")
	r.expectRecovered(r.runUntilIdle(), 3)
	if r.losesVolume("cfg-1") {
		t.Errorf("cfg-1 still has the volume that is being deleted, after %q", r.steps)
	}
}

func TestRecoveryWarnsOfTerminatingSurvivorPVC(t *testing.T) {
	r := lostQuorum(t, 3)
	r.ask("cfg-1")
	for ActiveRecovery(r.Cluster) == nil {
		r.pass(neverDrop())
	}
	r.deleteClaim("data-cfg-1")
	pod := r.Pods["cfg-1"]
	plan := r.runUntilIdle()
	if plan.Why.Reason != v1.ReasonRecoveryBlocked ||
		!strings.Contains(plan.Why.Message, "copy the data now") || r.Pods["cfg-1"] != pod {
		t.Errorf("ends with %v after %q", plan.Why, r.steps)
	}
}

// Somebody deletes a volume claim, then the StatefulSet without its pods, and the ConfigMap
// is gone as well. The claim waits for its pod, and nobody but a StatefulSet ever stops that.
func TestStatefulSetComesBackThoughAClaimOfAPodThatRunsIsBeingDeleted(t *testing.T) {
	w := settledWorld(t, 3)
	w.deleteClaim("data-cfg-2")
	for _, object := range ownedConfigMapAndSet(w.Observed) {
		delete(w.Owned, OwnedKey(object, object.GetName()))
	}
	for _, pod := range w.Pods {
		pod.OwnerReferences = nil
	}
	w.run()
	if w.StatefulSet() == nil {
		t.Fatalf("there is no StatefulSet: %v", Decide(w.Observed, fixture.Image).Why)
	}
	for _, pod := range w.Pods { // its controller adopts them
		pod.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(w.StatefulSet(), appsv1.SchemeGroupVersion.WithKind("StatefulSet")),
		}
	}
	w.expectMembers(w.run(), 3)
	if w.losesVolume("cfg-2") {
		t.Error("cfg-2 still has the volume that is being deleted")
	}
}

// No pod may be stopped when all claims were deleted. Somebody deletes one, and then another:
// each time a new member takes the place, and the last follows without help.
func TestClusterWhoseVolumeClaimsWereAllDeletedIsRenewedPodByPod(t *testing.T) {
	w := settledWorld(t, 3)
	for name := range w.Claims {
		w.deleteClaim(name)
	}
	if plan := w.run(); len(w.steps) > 0 || plan.update.why.Reason != v1.ReasonRolloutBlocked {
		t.Fatalf("the steps are %v, then %v", w.steps, plan.update.why)
	}
	for _, name := range []string{"cfg-2", "cfg-1"} {
		w.startPod(name)
		w.elect()
		w.run()
		if want := "remove " + name + ", add " + name + ", promote " +
			name; !strings.Contains(strings.Join(w.steps, ", "), want) {
			t.Fatalf("after the pod of %s was deleted the steps are %v", name, w.steps)
		}
		w.steps = nil
	}
	for name := range w.Claims {
		if w.losesVolume(strings.TrimPrefix(name, "data-")) {
			t.Errorf("claim %s is still being deleted", name)
		}
	}
	w.expectCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
}
