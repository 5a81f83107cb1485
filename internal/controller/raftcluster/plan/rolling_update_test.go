package plan

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// outdate changes the pod template without replacing any pod.
func (w *world) outdate() {
	w.Cluster.Spec.Image.Reference = "example.test/conclave:2.0.0"
	plan := Decide(w.Observed, fixture.Image)
	w.take(plan)
	w.steps = nil
}

func TestRolloutRestartsFollowersThenTheLeader(t *testing.T) {
	w := settledWorld(t, 5)
	w.Cluster.Spec.Image.Reference = "example.test/conclave:2.0.0"
	if plan := w.run(); !plan.Settled {
		t.Errorf("not settled: %v", plan.Why)
	}
	w.expectSteps("apply StatefulSet cfg", "restart cfg-1", "restart cfg-2", "restart cfg-3", "restart cfg-4",
		"transfer to cfg-1", "restart cfg-0", "apply StatefulSet cfg")
}

func TestPodsAreNotCalledUpdatedBeforeTheTemplateIs(t *testing.T) {
	for name, edit := range map[string]func(*v1.RaftClusterSpec){
		"in the StatefulSet itself": func(spec *v1.RaftClusterSpec) { spec.Image.Reference = "example.test/conclave:2.0.0" },
		"by way of the ConfigMap":   func(spec *v1.RaftClusterSpec) { spec.Raft.ElectionTimeoutMaxMilliseconds = 3000 },
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			edit(&w.Cluster.Spec)
			w.Cluster.Generation++
			w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionUnknown, v1.ReasonNotObserved)
			w.expectCondition(v1.ConditionReady, metav1.ConditionUnknown, v1.ReasonNotObserved)
		})
	}
}

func TestSettingsReadAtStartAreRolledOut(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.Raft.ElectionTimeoutMaxMilliseconds = 3000
	w.run()
	w.expectSteps("apply ConfigMap cfg-config", "apply StatefulSet cfg", "restart cfg-1",
		"restart cfg-2", "transfer to cfg-1", "restart cfg-0")
}

func TestChangeOfRestartedTimeRestartsThePodsInOrder(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.RestartedTime = ptr.To(metav1.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))
	w.run()
	w.expectSteps("apply StatefulSet cfg", "restart cfg-1", "restart cfg-2", "transfer to cfg-1", "restart cfg-0")
	w.steps = nil
	w.Cluster.Spec.RestartedTime = ptr.To(metav1.Date(2026, 3, 1, 12, 0, 0, 0, time.FixedZone("", 3600)))
	w.run()
	w.expectSteps("apply StatefulSet cfg", "restart cfg-0", "restart cfg-2", "transfer to cfg-0", "restart cfg-1")
}

func TestRolloutWaits(t *testing.T) {
	for name, test := range map[string]struct {
		breakIt        func(w *world)
		naming, reason string
	}{
		"for a member that was replaced and isn't ready": {func(w *world) {
			w.take(Decide(w.Observed, fixture.Image))
			w.unready("cfg-1")
		}, "cfg-1", v1.ReasonRollingOut},
		"for a member that was replaced and lags behind": {func(w *world) {
			w.take(Decide(w.Observed, fixture.Image))
			w.Reports["cfg-0"].Status.Members[1].MatchIndex = 1
		}, "cfg-1", v1.ReasonRollingOut},
		"for a member that was replaced and out of touch": {func(w *world) {
			w.take(Decide(w.Observed, fixture.Image))
			w.Reports["cfg-0"].Status.Members[1].SinceContactMillis = ptr.To[int64](60_000)
		}, "cfg-1", v1.ReasonRollingOut},
		"for a pod that is missing": {func(w *world) {
			delete(w.Pods, "cfg-2")
			w.unreport("cfg-2")
		}, "cfg-2", v1.ReasonRollingOut},
		"for a pod that is being stopped": {func(w *world) { w.Pods["cfg-2"].DeletionTimestamp = ptr.To(metav1.Now()) },
			"cfg-2", v1.ReasonRollingOut},
		"for a leader": {func(w *world) { w.unready("cfg-1"); w.unready("cfg-2") },
			"leader", v1.ReasonRolloutBlocked},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.outdate()
			test.breakIt(w)
			if plan := Decide(w.Observed, fixture.Image); plan.Step != nil {
				t.Errorf("takes step %T %v", plan.Step, plan.Why)
			}
			w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionFalse, test.reason)
			if rollout := Decide(w.Observed, fixture.Image).update; !strings.Contains(rollout.why.Message, test.naming) {
				t.Errorf("the message doesn't name %s: %s", test.naming, rollout.why.Message)
			}
		})
	}
}

// restart is the step that replaces a pod as it is now.
func (w *world) restart(name string) Step { return RestartPod{name, string(w.Pods[name].UID)} }

func (w *world) unreport(name string) {
	delete(w.Reports, name)
	w.elect()
}

func TestRollingUpdateRestartsUnhealthyMemberFirst(t *testing.T) {
	w := settledWorld(t, 3)
	w.outdate()
	w.unready("cfg-2")
	w.run()
	w.expectSteps("restart cfg-2", "restart cfg-1", "transfer to cfg-1", "restart cfg-0", "apply StatefulSet cfg")
}

func TestRollingUpdateWaitsAfterUnreachableMember(t *testing.T) {
	w := settledWorld(t, 5)
	w.outdate()
	// Two of five are gone for the leader, whatever their pods look like.
	w.Reports["cfg-0"].Status.Members[3].SinceContactMillis = nil
	w.Reports["cfg-0"].Status.Members[4].SinceContactMillis = nil
	if plan := Decide(w.Observed, fixture.Image); plan.Step != w.restart("cfg-3") {
		t.Fatalf("next step is %v, want a restart of cfg-3", plan.Step)
	}
	o := w.copied()
	updated := o.Pods["cfg-3"].DeepCopy()
	updated.Labels = map[string]string{"controller-revision-hash": w.StatefulSet().Status.UpdateRevision}
	o.Pods["cfg-3"] = updated
	if plan := Decide(o, fixture.Image); plan.Step != nil {
		t.Errorf("with cfg-3 still away the next step is %v", plan.Step)
	}
}

func TestRolloutCountsVotersWithoutAPod(t *testing.T) {
	w := settledWorld(t, 3)
	w.outdate()
	// Two more voters that nobody hears from: three of five are left, and none
	// of them can be spared.
	w.membership = append(w.membership,
		admin.Member{Name: "theirs-0", MemberID: fixture.MemberID("theirs-0"), Role: "Voter"},
		admin.Member{Name: "theirs-1", MemberID: fixture.MemberID("theirs-1"), Role: "Voter"})
	w.elect()
	plan := Decide(w.Observed, fixture.Image)
	if plan.update.next != nil {
		t.Errorf("would restart %s", plan.update.next.Name)
	}
	w.take(plan)
	w.expectSteps("apply PodDisruptionBudget cfg")
	if got := w.budget().Spec.MinAvailable.IntValue(); got != 3 {
		t.Errorf("the disruption budget is %d, want 3", got)
	}
	w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionFalse, v1.ReasonRolloutBlocked)
}

func TestBadImageIsRepairedByAnotherOne(t *testing.T) {
	w := settledWorld(t, 3)
	w.outdate()
	w.take(Decide(w.Observed, fixture.Image)) // cfg-1 gets the bad image
	w.crash("cfg-1", "ImagePullBackOff")
	w.elect()
	w.expectCondition(v1.ConditionMembersReady, metav1.ConditionFalse, v1.ReasonImagePullFailed)
	w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionFalse, v1.ReasonRolloutBlocked)
	w.expectCondition(v1.ConditionAvailable, metav1.ConditionTrue, v1.ReasonLeaderHasQuorum)
	w.steps = nil

	w.Cluster.Spec.Image.Reference = ""
	if plan := w.run(); !plan.Settled {
		t.Errorf("not settled after going back: %v", plan.Why)
	}
	w.expectSteps("apply StatefulSet cfg", "restart cfg-1", "apply StatefulSet cfg")
}

func TestAPodThatStartsAgainKeepsItsTemplateWhileTheNewOneIsBad(t *testing.T) {
	w := settledWorld(t, 3)
	w.outdate()
	w.take(Decide(w.Observed, fixture.Image)) // cfg-1 gets the bad image
	w.crash("cfg-1", "ImagePullBackOff")
	w.steps = nil
	w.crash("cfg-2", "") // its machine starts anew
	w.Pods["cfg-2"].Status.ContainerStatuses[0].LastTerminationState.Terminated = &corev1.ContainerStateTerminated{
		ExitCode: 255, Reason: "Unknown",
	}
	w.elect()
	w.run()
	w.expectSteps()
	w.Cluster.Spec.Image.Reference = ""
	w.run()
	w.expectSteps("apply StatefulSet cfg", "restart cfg-1")
}

func TestImageThatWasBadFromTheStartIsRepaired(t *testing.T) {
	w := newWorld(t, 3)
	w.Cluster.Spec.Image.Reference = "example.test/no/such:image"
	for w.StatefulSet() == nil {
		w.take(Decide(w.Observed, fixture.Image))
	}
	for _, name := range sortedNames(w.Pods) {
		w.crash(name, "ErrImagePull")
	}
	w.expectCondition(v1.ConditionMembersReady, metav1.ConditionFalse, v1.ReasonImagePullFailed)
	w.steps = nil
	w.Cluster.Spec.Image.Reference = ""
	if plan := w.run(); !plan.Settled {
		t.Errorf("not settled: %v", plan.Why)
	}
	// Nobody led, so nobody could be asked who takes part.
	if got := strings.Join(w.steps, ", "); !strings.HasPrefix(got, "apply StatefulSet cfg, restart cfg-0, restart cfg-1") {
		t.Errorf("steps taken: %q", w.steps)
	}
}

func TestSingleMemberIsRestartedWithoutAQuorumToSpare(t *testing.T) {
	w := settledWorld(t, 1)
	w.outdate()
	w.run()
	w.expectSteps("restart cfg-0", "apply StatefulSet cfg")
}

// Whatever single pod is in whatever state, a rollout never deletes a pod that the
// quorum needs, and always ends.
func TestRolloutFromEveryStateOfOnePodKeepsTheQuorumAndEnds(t *testing.T) {
	tier.CI(t)
	for _, replicas := range []int32{3, 5, 7} {
		for ordinal := range replicas {
			for state, breakIt := range map[string]func(*world, string){
				"unready":  (*world).unready,
				"crashing": func(w *world, name string) { w.crash(name, "CrashLoopBackOff"); w.elect() },
			} {
				w := settledWorld(t, replicas)
				w.outdate()
				breakIt(w, resources.PodName("cfg", ordinal))
				for range 20 {
					plan := Decide(w.Observed, fixture.Image)
					restart, ok := plan.Step.(RestartPod)
					if !ok {
						break
					}
					v := deriveView(w.Observed, fixture.ClusterID)
					if left := v.countHealthyVotersExcept(restart.Name); left < resources.Quorum(replicas) {
						t.Fatalf("%d replicas, %d %s: %s goes and leaves %d", replicas, ordinal, state, restart.Name, left)
					}
					w.take(plan)
				}
				if plan := w.run(); !plan.Settled {
					t.Errorf("%d replicas, %d %s: ends with %v", replicas, ordinal, state, plan.Why)
				}
			}
		}
	}
}

// Something else gives a running pod other resources, or did so when it was made.
func TestPodThatWasResizedByOthersIsNotReplaced(t *testing.T) {
	w := settledWorld(t, 3)
	for _, pod := range w.Pods {
		pod.Spec.Containers[0].Resources.Requests = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("2")}
	}
	if plan := w.run(); !plan.Settled {
		t.Errorf("ends with %v", plan.Why)
	}
	w.expectSteps()
}
