package plan

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// setExited makes a pod's container wait for its next start, after the given exit and number of restarts.
func (w *world) setExited(name string, code int32, reason string, restarts int32) {
	w.crash(name, "CrashLoopBackOff")
	status := &w.Pods[name].Status.ContainerStatuses[0]
	status.RestartCount = restarts
	status.LastTerminationState.Terminated = &corev1.ContainerStateTerminated{ExitCode: code, Reason: reason}
}

// settledAt is a world at rest at some time.
func settledAt(t *testing.T, replicas int32) *world {
	w := settledWorld(t, replicas)
	w.Now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	return w
}

// minutes runs for some time, minute by minute, and returns the minutes in which steps
// of a kind were taken.
func (w *world) minutes(count int, step string) (at []int) {
	w.t.Helper()
	for minute := range count {
		taken := len(w.steps)
		w.run()
		for _, step1 := range w.steps[taken:] {
			if step1 == step {
				at = append(at, minute)
			}
		}
		w.Now = w.Now.Add(time.Minute)
	}
	return at
}

func TestLaggingLearnerRetriedWithDoubledTimeout(t *testing.T) {
	w := settledAt(t, 3)
	w.lags = map[string]bool{"cfg-3": true}
	w.Cluster.Spec.Replicas = 5
	// A fourth attempt would begin in minute 150.
	minutes := tier.ShortSize(155, 600)
	if got, want := w.minutes(minutes, "delete data-cfg-3"), []int{10, 30, 70}; !slices.Equal(got, want) {
		t.Errorf("it was begun anew in the minutes %v, want %v", got, want)
	}
	if got, want := w.memberSteps(), "resize to 4, add cfg-3"+
		strings.Repeat(", remove cfg-3, delete data-cfg-3, delete cfg-3, add cfg-3", 3); got != want {
		t.Errorf("steps\n got %s\nwant %s", got, want)
	}
	if op := w.Cluster.Status.Operation; op == nil || op.Target != "cfg-3" || op.Attempts != 3 {
		t.Errorf("status.operation = %+v", op)
	}
	w.expectCondition(v1.ConditionMembershipStable, metav1.ConditionFalse, v1.ReasonJoinFailing)

	w.lags = nil
	w.membership[3].Promotable = true
	w.elect()
	w.expectMembers(w.run(), 5)
}

func TestJoinRetriedOnlyIfNewVolumeMayHelp(t *testing.T) {
	for name, test := range map[string]struct {
		breakIt func(*world)
		wiped   bool
	}{
		"it ends again and again":          {func(w *world) { w.setExited("cfg-3", 1, "Error", 5) }, true},
		"it was killed for want of memory": {func(w *world) { w.setExited("cfg-3", 137, "OOMKilled", 5) }, false},
		"it has no image":                  {func(w *world) { w.crash("cfg-3", "ErrImagePull") }, false},
		"it finds no node":                 {func(w *world) { w.crash("cfg-3", "") }, false},
		"its pod is being deleted": {func(w *world) {
			w.Pods["cfg-3"].DeletionTimestamp = &metav1.Time{}
			w.Reports["cfg-3"] = Report{}
		}, false},
		"people are to decide": {func(w *world) {
			w.Cluster.Spec.Recovery.MemberReplacement.Mode = v1.ReplacementManual
			w.unready("cfg-3")
		}, false},
		"it runs and has lost what it holds": {func(w *world) { w.Reports["cfg-3"].Status.Faulty = true }, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledAt(t, 3)
			w.Cluster.Spec.Replicas = 5
			w.until(isChange(admin.AddLearner))
			test.breakIt(w)
			early, late := w.minutes(10, "delete data-cfg-3"), w.minutes(2, "delete data-cfg-3")
			if len(early) != 0 || (len(late) == 1) != test.wiped {
				t.Errorf("its volume was deleted in the minutes %v and then %v", early, late)
			}
		})
	}
}

func TestABadTemplateCostsNoMemberItsVolume(t *testing.T) {
	for name, test := range map[string]struct {
		outdated bool
		deleted  []int
	}{
		"a new template that others have yet to get": {true, nil},
		"the template of all":                        {false, []int{10}},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledAt(t, 3)
			if test.outdated {
				w.outdate()
				w.take(Decide(w.Observed, fixture.Image))
			}
			w.setExited("cfg-1", 1, "Error", 5)
			w.silent = map[string]int64{"cfg-1": 3_600_000}
			w.elect()
			if got := w.minutes(13, "delete data-cfg-1"); !slices.Equal(got, test.deleted) {
				t.Errorf("its volume was deleted in the minutes %v, want %v", got, test.deleted)
			}
		})
	}
}

func TestMemberWhoseDataIsBeyondRepairIsReplacedAtOnce(t *testing.T) {
	w := settledAt(t, 3)
	spoilt := w.Claims["data-cfg-1"].UID
	w.setExited("cfg-1", admin.ExitDamaged, "Error", 1)
	plan := w.run()
	if got, want := w.memberSteps(), "remove cfg-1, delete data-cfg-1, delete cfg-1, add cfg-1, promote cfg-1"; got != want {
		t.Errorf("steps %s, want %s", got, want)
	}
	if w.Claims["data-cfg-1"].UID == spoilt {
		t.Error("the new member has the damaged volume")
	}
	w.expectMembers(plan, 3)
}

func TestMemberThatLacksItsLogForLongIsReplaced(t *testing.T) {
	w := settledAt(t, 3)
	w.Reports["cfg-1"].Status.Faulty = true
	w.Pods["cfg-1"].Status.Conditions[0].Status = corev1.ConditionFalse
	w.Pods["cfg-1"].Status.Conditions[0].LastTransitionTime = metav1.NewTime(w.Now)
	if got, want := w.minutes(20, "remove cfg-1"), []int{10}; !slices.Equal(got, want) {
		t.Errorf("it was removed in the minutes %v, want %v", got, want)
	}
	w.expectMembers(w.run(), 3)
}

func TestReplacementTimeoutCountsFromContainerStart(t *testing.T) {
	started := func(w *world, name string) {
		w.runs(name)
		w.Pods[name].Status.ContainerStatuses[0].State.Running.StartedAt = metav1.NewTime(w.Now)
	}
	t.Run("a member whose disk lost something while its machine was down", func(t *testing.T) {
		w := settledAt(t, 3)
		w.Pods["cfg-1"].Status.Conditions[0].Status = corev1.ConditionFalse
		w.Pods["cfg-1"].Status.Conditions[0].LastTransitionTime = metav1.NewTime(w.Now.Add(-time.Hour))
		w.Reports["cfg-1"].Status.Faulty = true
		started(w, "cfg-1")
		if got, want := w.minutes(20, "remove cfg-1"), []int{10}; !slices.Equal(got, want) {
			t.Errorf("it was removed in the minutes %v, want %v", got, want)
		}
	})
	t.Run("a new member whose pod had found no machine", func(t *testing.T) {
		w := settledAt(t, 3)
		w.Cluster.Spec.Replicas = 5
		w.until(isChange(admin.AddLearner))
		w.crash("cfg-3", "")
		w.minutes(60, "")
		started(w, "cfg-3")
		if got, want := w.minutes(20, "delete data-cfg-3"), []int{10}; !slices.Equal(got, want) {
			t.Errorf("its volume was deleted in the minutes %v, want %v", got, want)
		}
	})
}

func TestMemberThatCrashesIsKeptWhileItsDataMayBeGood(t *testing.T) {
	for name, breakIt := range map[string]func(*world){
		"it ends with another code":        func(w *world) { w.setExited("cfg-1", 1, "Error", 9) },
		"it was killed for want of memory": func(w *world) { w.setExited("cfg-1", admin.ExitDamaged, "OOMKilled", 9) },
		"it said so once":                  func(w *world) { w.setExited("cfg-1", admin.ExitDamaged, "Error", 0) },
		"its pod is being deleted": func(w *world) {
			w.setExited("cfg-1", admin.ExitDamaged, "Error", 9)
			w.Pods["cfg-1"].DeletionTimestamp = &metav1.Time{}
		},
		"it runs again": func(w *world) { w.setExited("cfg-1", admin.ExitDamaged, "Error", 9); w.runs("cfg-1") },
		"people are to decide": func(w *world) {
			w.setExited("cfg-1", admin.ExitDamaged, "Error", 9)
			w.Cluster.Spec.Recovery.MemberReplacement.Mode = v1.ReplacementManual
		},
		"the others are no quorum with it": func(w *world) {
			w.setExited("cfg-1", admin.ExitDamaged, "Error", 9)
			w.Reports["cfg-0"].Status.Members[2].SinceContactMillis = ptr.To[int64](5000)
		},
		"the others are none without it": func(w *world) {
			w.setExited("cfg-1", admin.ExitDamaged, "Error", 9)
			w.Pods["cfg-2"].DeletionTimestamp = &metav1.Time{}
		},
		"another has lost its log meanwhile": func(w *world) {
			w.setExited("cfg-1", admin.ExitDamaged, "Error", 9)
			w.Reports["cfg-2"].Status.Faulty = true
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledAt(t, 3)
			breakIt(w)
			w.react = false
			w.minutes(5, "")
			if got := w.memberSteps(); got != "" {
				t.Errorf("steps %s", got)
			}
		})
	}
}

// runs says that a pod's program runs, without an answer yet.
func (w *world) runs(name string) {
	w.Pods[name].Status.ContainerStatuses[0].State = corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
}

// The learner that comes first is the one that helps the quorum.
func TestThereIsNeverASecondLearner(t *testing.T) {
	tier.CI(t)
	for _, lost := range []string{"cfg-0", "cfg-1", "cfg-2"} {
		for steps := range 12 {
			w := settledAt(t, 3)
			w.wanted = "cfg-1"
			if lost == "cfg-1" {
				w.wanted = "cfg-0"
			}
			w.elect()
			w.lags = map[string]bool{"cfg-3": true}
			w.Cluster.Spec.Replicas = 5
			for range steps {
				plan := Decide(w.Observed, fixture.Image)
				w.Cluster.Status = Status(w.Observed, plan)
				if plan.Step != nil {
					w.take(plan)
				}
			}
			w.loseVolume(lost)
			for range 100 {
				plan := Decide(w.Observed, fixture.Image)
				w.Cluster.Status = Status(w.Observed, plan)
				if plan.Step == nil {
					break
				}
				w.take(plan)
				learners := slices.DeleteFunc(slices.Clone(w.membership), func(m admin.Member) bool {
					return m.Role != roleLearner
				})
				if len(learners) > 1 {
					t.Fatalf("%s is lost after %d steps, and then there are %d learners: %s",
						lost, steps, len(learners), w.memberSteps())
				}
			}
			if voters := deriveView(w.Observed, fixture.ClusterID).countHealthyVotersExcept(""); voters != 3 {
				t.Errorf("%s is lost after %d steps, and %d voters are left: %s", lost, steps, voters, fmt.Sprint(w.steps))
			}
		}
	}
}
