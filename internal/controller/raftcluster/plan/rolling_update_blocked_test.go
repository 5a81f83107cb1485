package plan

import (
	"maps"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// runWithoutNodeFor is run in a world where the named pods find no node once they are created.
func (w *world) runWithoutNodeFor(names ...string) {
	w.runBreaking(func(w *world, name string) { w.unschedule(name, "3 Insufficient memory") }, names...)
}

// unschedule leaves a pod Pending, with the scheduler's reasons.
func (w *world) unschedule(name, reasons string) {
	w.Pods[name].Status = corev1.PodStatus{Conditions: []corev1.PodCondition{{
		Type: corev1.PodScheduled, Status: corev1.ConditionFalse,
		Message: "0/3 nodes are available: " + reasons + ". preemption: 0/3 nodes are available: 3 Preemption is not helpful.",
	}}}
	delete(w.Reports, name)
}

// startFailures keep a pod from starting. Each key is a part of the cause that a user must see.
var startFailures = map[string]func(w *world, name string){
	"Insufficient memory": func(w *world, name string) { w.unschedule(name, "3 Insufficient memory") },
	"can't pull image":    func(w *world, name string) { w.crash(name, "ErrImagePull") },
	"OOMKilled":           func(w *world, name string) { w.setExited(name, 137, "OOMKilled", 3) },
	"exceeded quota": func(w *world, name string) {
		delete(w.Pods, name)
		delete(w.Reports, name)
		w.Warnings = map[string]string{name: "exceeded quota"}
	},
	`secret "typo" not found`: func(w *world, name string) {
		w.crash(name, "ContainerCreating")
		w.Warnings = map[string]string{name: `MountVolume.SetUp failed for volume "config" : secret "typo" not found`}
	},
}

// runBreaking is run in a world where the named pods break once they are created.
func (w *world) runBreaking(breakPod func(*world, string), names ...string) {
	for range 100 {
		plan := Decide(w.Observed, fixture.Image)
		w.Cluster.Status = Status(w.Observed, plan)
		if plan.Step == nil {
			return
		}
		before := maps.Clone(w.Pods)
		w.take(plan)
		for _, name := range names {
			if pod := w.Pods[name]; pod != before[name] {
				breakPod(w, name)
				w.elect()
			}
		}
	}
	w.t.Fatalf("no end after 100 steps: %q", w.steps)
}

func TestRollingUpdateSkipsUnschedulableNewPod(t *testing.T) {
	unspread := func(spec *v1.RaftClusterSpec) { spec.Pod.SpreadAcross = nil }
	for name, c := range map[string]struct {
		change   func(*v1.RaftClusterSpec)
		noNode   []string
		restarts int
	}{
		"the rule is dropped":       {unspread, []string{"cfg-3"}, 4},
		"a voter finds no node too": {unspread, []string{"cfg-3", "cfg-0"}, 2},
		"the rule stays": {func(spec *v1.RaftClusterSpec) { spec.Image.Reference = "other" },
			[]string{"cfg-3"}, 4},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.Cluster.Spec.Pod.SpreadAcross = new(v1.SpreadDomain("Nodes"))
			w.run()
			w.Cluster.Spec.Replicas = 5
			w.runWithoutNodeFor("cfg-3")
			w.steps = nil
			c.change(&w.Cluster.Spec)
			w.runWithoutNodeFor(c.noNode...)
			if got := w.memberSteps(); strings.Count(got, "restart ") != c.restarts {
				t.Errorf("want %d restarts, got: %s", c.restarts, got)
			}
			for _, name := range c.noNode {
				w.startPod(name)
			}
			w.elect()
			w.expectMembers(w.run(), 5)
		})
	}
}

func TestRollingUpdateSkipsBlockedNewPod(t *testing.T) {
	for cause, breakPod := range startFailures {
		t.Run(cause, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.Cluster.Spec.Replicas = 5
			w.runBreaking(breakPod, "cfg-3")
			w.expectMessage(v1.ConditionReady, cause)
			w.Cluster.Spec.Pod.PriorityClassName = "other"
			w.runBreaking(breakPod, "cfg-3")
			for _, voter := range []string{"cfg-0", "cfg-1", "cfg-2"} {
				if got := w.memberSteps(); strings.Count(got, "restart "+voter) != 1 {
					t.Errorf("got steps %q, want one restart of %s", got, voter)
				}
			}
		})
	}
}

func TestRollingUpdateKeepsOnlyVoterDuringScaleOut(t *testing.T) {
	w := settledWorld(t, 1)
	w.Cluster.Spec.Replicas = 3
	w.Cluster.Spec.Pod.PriorityClassName = "other"
	w.runWithoutNodeFor("cfg-1")
	if got := w.memberSteps(); strings.Contains(got, "restart cfg-0") {
		t.Errorf("got steps %q, want no restart of cfg-0", got)
	}
	w.expectMessage(v1.ConditionReady, "set spec.replicas back to 1")
	w.Cluster.Spec.Replicas = 1
	w.expectMembers(w.run(), 1)
}

func TestReadyNamesCauseOfBlockedUpdate(t *testing.T) {
	for cause, breakPod := range startFailures {
		t.Run(cause, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.Cluster.Spec.Pod.PriorityClassName = "other"
			w.runBreaking(breakPod, "cfg-1")
			w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionFalse, v1.ReasonRolloutBlocked)
			w.expectMessage(v1.ConditionReady, cause)
		})
	}
}

func TestReadyNamesCauseBeforeFirstLeader(t *testing.T) {
	failures := maps.Clone(startFailures)
	failures[`"gp3" not found`] = func(w *world, name string) {
		w.unschedule(name, "pod has unbound immediate PersistentVolumeClaims")
		w.claimOf(name).Status.Phase = corev1.ClaimPending
		w.Warnings = map[string]string{"data-" + name: `storageclass.storage.k8s.io "gp3" not found`}
	}
	for cause, breakPod := range failures {
		t.Run(cause, func(t *testing.T) {
			w := newWorld(t, 1)
			w.react = false
			w.runBreaking(breakPod, "cfg-0")
			w.expectCondition(v1.ConditionReady, metav1.ConditionFalse, v1.ReasonBootstrapping)
			w.expectMessage(v1.ConditionReady, cause)
		})
	}
}
