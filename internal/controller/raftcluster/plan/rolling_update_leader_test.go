package plan

import (
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// noon is when the tests begin that need a time.
var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// leaderLast is a world in which nothing but the leader's pod is left to replace.
func leaderLast(t *testing.T, replicas int32) *world {
	t.Helper()
	w := settledWorld(t, replicas)
	w.Now = noon
	w.outdate()
	for range replicas - 1 {
		w.take(Decide(w.Observed, fixture.Image))
	}
	for _, pod := range w.Pods {
		pod.CreationTimestamp = metav1.NewTime(noon)
	}
	w.steps = nil
	return w
}

// pass decides, writes the status, and takes the step.
func (w *world) pass() Plan {
	w.t.Helper()
	plan := Decide(w.Observed, fixture.Image)
	w.Cluster.Status = Status(w.Observed, plan)
	if plan.Step != nil {
		w.take(plan)
	}
	return plan
}

func TestRollingUpdateTransfersLeadershipFirst(t *testing.T) {
	w := leaderLast(t, 3)
	w.react = false                                   // nobody leads by the operator's word alone
	w.Reports["cfg-0"].Status.Members[2].MatchIndex++ // cfg-2 knows more than cfg-1
	uid := w.Pods["cfg-0"].UID
	if plan := w.pass(); plan.Step == nil || w.Cluster.Status.Operation == nil {
		t.Fatalf("%v isn't noted first: %+v", plan.Why, plan.Step)
	}
	want := v1.Operation{
		Type: v1.OperationRollOut, Step: v1.StepTransferLeadership, Target: "cfg-0",
		TargetMemberID: fixture.MemberID("cfg-0"),
		PodUID:         string(uid), StartedTime: metav1.NewTime(noon),
	}
	if got := *w.Cluster.Status.Operation; got != want {
		t.Errorf("status.operation = %+v, want %+v", got, want)
	}
	if plan := w.pass(); plan.Step != Step(TransferLeadership{"cfg-0", fixture.MemberID("cfg-2")}) {
		t.Errorf("takes step %T%+v", plan.Step, plan.Step)
	}
	for range 3 {
		if plan := w.pass(); plan.Step != Step(TransferLeadership{"cfg-0", fixture.MemberID("cfg-2")}) {
			t.Errorf("before another one leads it takes step %T%+v", plan.Step, plan.Step)
		}
	}
	w.react = true
	w.elect()
	if plan := w.run(); !plan.Settled || w.Cluster.Status.Operation != nil {
		t.Errorf("ends with %v and %+v", plan.Why, w.Cluster.Status.Operation)
	}
	if w.Pods["cfg-0"].UID == uid || w.steps[len(w.steps)-2] != "restart cfg-0" {
		t.Errorf("steps taken: %q", w.steps)
	}
}

func TestNoPodGoesWhileTheNewLeaderHasNoQuorum(t *testing.T) {
	w := leaderLast(t, 3)
	for range 2 {
		w.pass()
	}
	leader := w.Reports["cfg-1"].Status
	for i := range leader.Members {
		leader.Members[i].SinceContactMillis = nil
	}
	w.react = false
	for range 3 {
		if plan := w.pass(); plan.Step != nil {
			t.Errorf("takes step %T%+v", plan.Step, plan.Step)
		}
	}
	w.expectSteps("transfer to cfg-1")
}

func TestLeaderTransferRetriedAfterTimeout(t *testing.T) {
	w := leaderLast(t, 5)
	w.react = false
	var asked []string
	for second := range 25 {
		w.Now = noon.Add(time.Duration(second) * time.Second)
		plan := w.pass()
		if step, ok := plan.Step.(TransferLeadership); ok && !slices.Contains(asked, step.Successor) {
			asked = append(asked, step.Successor)
		}
		reason := v1.ReasonRollingOut
		if second >= 10 {
			reason = v1.ReasonLeaderTransferFailed
		}
		w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionFalse, reason)
	}
	if want := []string{fixture.MemberID("cfg-1"), fixture.MemberID("cfg-2"),
		fixture.MemberID("cfg-3")}; !slices.Equal(asked, want) {
		t.Errorf("asked for %q, want %q", asked, want)
	}
	if strings.Contains(strings.Join(w.steps, " "), "restart") {
		t.Errorf("steps taken: %q", w.steps)
	}
	if plan := Decide(w.Observed, fixture.Image); !strings.Contains(plan.update.why.Message,
		"cfg-0 didn't transfer leadership within 10s") {
		t.Errorf("the message is %q", plan.update.why.Message)
	}
	w.react = true
	if plan := w.run(); !plan.Settled {
		t.Errorf("once it can: %v", plan.Why)
	}
}

func TestLeaderWithoutSuccessorKeepsPod(t *testing.T) {
	w := leaderLast(t, 3)
	for _, name := range []string{"cfg-1", "cfg-2"} {
		w.Reports[name].Status.Parked = "its state differs"
	}
	plan := w.pass()
	if plan.Step != nil || w.Cluster.Status.Operation != nil {
		t.Errorf("takes step %T%+v", plan.Step, plan.Step)
	}
	w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionFalse, v1.ReasonRollingOut)
}

func TestLeaderTransferYieldsToMembershipChange(t *testing.T) {
	w := leaderLast(t, 3)
	w.pass()
	w.Cluster.Spec.Replicas = 5
	w.pass() // the journal
	if op := w.Cluster.Status.Operation; op == nil || op.Type != v1.OperationScaleOut {
		t.Fatalf("status.operation = %+v", op)
	}
	if plan := w.run(); !plan.Settled {
		t.Errorf("ends with %v", plan.Why)
	}
	steps := strings.Join(w.steps, ", ")
	if !strings.HasSuffix(steps, "promote cfg-4, transfer to cfg-1, restart cfg-0") &&
		!strings.Contains(steps, "promote cfg-4, apply PodDisruptionBudget cfg, transfer to cfg-1, restart cfg-0") {
		t.Errorf("steps taken: %s", steps)
	}
}

func TestObsoleteLeaderTransferClearsOperation(t *testing.T) {
	for name, undo := range map[string]func(*world){
		"the change is taken back": func(w *world) { w.Cluster.Spec.Image.Reference = "" },
		"another member leads":     func(w *world) { w.wanted = "cfg-2"; w.elect() },
		"the pod is made anew":     func(w *world) { w.startPod("cfg-0"); w.elect() },
	} {
		t.Run(name, func(t *testing.T) {
			w := leaderLast(t, 3)
			w.pass()
			undo(w)
			if plan := w.run(); !plan.Settled || w.Cluster.Status.Operation != nil {
				t.Errorf("ends with %v and %+v", plan.Why, w.Cluster.Status.Operation)
			}
		})
	}
}

func TestRollingUpdateReportsMemberReadyTimeout(t *testing.T) {
	for name, test := range map[string]struct {
		breakIt func(*world)
		early   string
		naming  string
	}{
		"it runs and isn't ready": {func(w *world) { w.unready("cfg-1") }, v1.ReasonRollingOut, "pod cfg-1 isn't ready"},
		"it can't start": {func(w *world) { w.crash("cfg-1", "ImagePullBackOff"); w.elect() },
			v1.ReasonRolloutBlocked, "pod cfg-1 can't pull image"},
		"it lags behind": {func(w *world) {
			w.react = false
			w.Reports["cfg-0"].Status.Members[1].MatchIndex = 1
		}, v1.ReasonRollingOut, "its member isn't healthy"},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.Now = noon
			w.outdate()
			w.pass()
			w.Pods["cfg-1"].CreationTimestamp = metav1.NewTime(noon)
			test.breakIt(w)
			for second, reason := range map[int]string{
				1:    test.early,
				299:  test.early,
				301:  v1.ReasonUpdatedMemberNotReady,
				4000: v1.ReasonUpdatedMemberNotReady,
			} {
				w.Now = noon.Add(time.Duration(second) * time.Second)
				w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionFalse, reason)
				if plan := Decide(w.Observed, fixture.Image); plan.Step != nil {
					t.Errorf("after %d seconds it takes step %T%+v", second, plan.Step, plan.Step)
				}
			}
			w.Now = noon.Add(time.Hour)
			if told := Decide(w.Observed, fixture.Image).update.why.Message; !strings.Contains(told, test.naming) ||
				!strings.Contains(told, "more than 5m0s") {
				t.Errorf("the message is %q", told)
			}
			w.react, w.steps = true, nil
			w.Cluster.Spec.Image.Reference = ""
			if plan := w.run(); !plan.Settled {
				t.Errorf("after taking it back: %v", plan.Why)
			}
			w.expectSteps("apply StatefulSet cfg", "restart cfg-1", "apply StatefulSet cfg")
		})
	}
}

func TestRollingUpdateToleratesBriefUnreadiness(t *testing.T) {
	w := settledWorld(t, 3)
	w.Now = noon
	w.outdate()
	w.pass()
	w.Pods["cfg-1"].CreationTimestamp = metav1.NewTime(noon.Add(-24 * time.Hour))
	w.unready("cfg-1")
	w.Pods["cfg-1"].Status.Conditions[0].LastTransitionTime = metav1.NewTime(noon.Add(-2 * time.Second))
	w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionFalse, v1.ReasonRollingOut)
}

// A spec that keeps members from ever forming a cluster, or from joining it, can be
// put right although their programs run.
func TestRollingUpdateRestartsIdlePodsAtOnce(t *testing.T) {
	stuck := func(w *world) {
		for _, name := range sortedNames(w.Pods) {
			w.Pods[name].Status.Conditions[0].Status = corev1.ConditionFalse
			status := w.Reports[name].Status
			status.Role, status.Leader, status.Members, status.Ready = "Follower", "", nil, false
		}
	}
	for name, test := range map[string]struct {
		breakIt  func(*world)
		replaced string
	}{
		"nobody leads, and all say so": {stuck, "cfg-0"},
		"nobody led a moment ago":      {func(w *world) { stuck(w); w.LeaderSeenLately = true }, ""},
		"one follows somebody":         {func(w *world) { stuck(w); w.Reports["cfg-2"].Status.Leader = "cfg-1" }, ""},
		"two don't answer":             {func(w *world) { stuck(w); w.unready("cfg-1"); w.unready("cfg-2") }, ""},
		"one is ready": {func(w *world) {
			stuck(w)
			w.Pods["cfg-0"].Status.Conditions[0].Status = corev1.ConditionTrue
		}, "cfg-1"},
		"the leader doesn't hear of one": {func(w *world) { w.unready("cfg-2") }, "cfg-2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.outdate()
			w.react = false
			test.breakIt(w)
			// Somebody is being added all the while.
			w.Cluster.Status.Operation = &v1.Operation{Type: v1.OperationReplace, Step: v1.StepAddLearner, Target: "cfg-1"}
			restart, ok := Decide(w.Observed, fixture.Image).Step.(RestartPod)
			if ok != (test.replaced != "") || restart.Name != test.replaced {
				t.Errorf("replaces %q, want %q", restart.Name, test.replaced)
			}
		})
	}
}

// Three of five voters are healthy. The scale-in is unsafe until cfg-1 or cfg-2 recovers, and the rolling update
// may be their fix.
func TestRollingUpdateUnblocksScaleIn(t *testing.T) {
	for name, breakIt := range map[string]func(w *world, name string){
		"a program that doesn't run":         func(w *world, name string) { w.crash(name, "CrashLoopBackOff"); w.elect() },
		"a program that never becomes ready": (*world).unready,
		"a member that is parked": func(w *world, name string) {
			w.Pods[name].Status.Conditions[0].Status = corev1.ConditionFalse
			w.Reports[name].Status.Parked = "it doesn't know a command of the log"
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 5)
			breakIt(w, "cfg-1")
			breakIt(w, "cfg-2")
			w.Cluster.Spec.Replicas = 3
			plan := w.run()
			if plan.Why.Reason != v1.ReasonRemovalUnsafe || w.Cluster.Status.Operation == nil {
				t.Fatalf("waits for %v with the journal %+v", plan.Why, w.Cluster.Status.Operation)
			}
			w.steps = nil
			w.Cluster.Spec.RestartedTime = ptr.To(metav1.NewTime(noon))
			if plan := w.run(); !plan.Settled {
				t.Errorf("ends with %v", plan.Why)
			}
			steps := strings.Join(w.steps, ", ")
			if mended, removed := strings.Index(steps, "restart cfg-"), strings.Index(steps, "remove cfg-4"); mended < 0 ||
				removed < mended {
				t.Errorf("steps taken: %s", steps)
			}
		})
	}
}
