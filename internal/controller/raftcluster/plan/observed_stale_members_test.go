package plan

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// seenByLeader returns the entry for a member in the status of the leader, cfg-0.
func (w *world) seenByLeader(name string) *admin.Member {
	ordinal, _ := resources.PodOrdinal("cfg", name)
	return &w.Reports["cfg-0"].Status.Members[ordinal]
}

// makeStale makes a member stale and unready. The leader still hears from it.
func (w *world) makeStale(name string, lagEntries uint64) {
	status := w.Reports[name].Status
	status.Stale = true
	status.StalenessMillis = new(int64(9000))
	status.StaleCause = "its link is slow"
	w.seenByLeader(name).MatchIndex -= lagEntries
	w.Pods[name].Status.Conditions[0].Status = corev1.ConditionFalse
}

func (w *world) expectReadyMessage(want string) {
	w.t.Helper()
	if got := meta.FindStatusCondition(w.Cluster.Status.Conditions,
		v1.ConditionReady); !strings.Contains(got.Message, want) {
		w.t.Errorf("Ready has the message %q, want %q in it", got.Message, want)
	}
}

func TestLagIsMeasuredInTime(t *testing.T) {
	for name, test := range map[string]struct {
		stalenessMillis *int64
		stale           bool
		lagEntries      uint64
		wantEvictable   string
	}{
		"stale in a quiet store":  {new(int64(9000)), true, 1, "cfg-2"},
		"current in a busy store": {new(int64(300)), false, 4000, "cfg-0 cfg-1 cfg-2"},
		"unknown, close behind":   {nil, false, 1000, "cfg-0 cfg-1 cfg-2"},
		"unknown, far behind":     {nil, false, 1001, "cfg-2"},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.Reports["cfg-2"].Status.StalenessMillis = test.stalenessMillis
			w.Reports["cfg-2"].Status.Stale = test.stale
			w.seenByLeader("cfg-2").MatchIndex -= test.lagEntries
			w.guard()
			w.expectEvictable(test.wantEvictable)
		})
	}
}

func TestBudgetClosesOnMinoritySideOfPartition(t *testing.T) {
	w := settledWorld(t, 3)
	w.isolate("cfg-0", "cfg-1")
	w.Reports["cfg-2"].Status.Stale = true
	w.guard()
	w.expectEvictable("")
}

func TestRollingUpdateWithStaleMembers(t *testing.T) {
	type lags = map[string]uint64
	for name, test := range map[string]struct {
		replicas    int32
		updated     []string
		stale       lags
		wantRestart string
	}{
		"stale member goes first":        {3, nil, lags{"cfg-2": 3}, "cfg-2"},
		"both followers are stale":       {3, nil, lags{"cfg-1": 0, "cfg-2": 3}, "cfg-2"},
		"updated member is still slow":   {3, []string{"cfg-2"}, lags{"cfg-2": 0}, "cfg-1"},
		"updated member lacks entries":   {3, []string{"cfg-2"}, lags{"cfg-2": 3}, ""},
		"template makes every one stale": {5, []string{"cfg-1", "cfg-2"}, lags{"cfg-1": 0, "cfg-2": 0}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, test.replicas)
			for member, lag := range test.stale {
				w.makeStale(member, lag)
			}
			w.pass()
			w.outdate()
			for _, member := range test.updated {
				w.startPod(member)
			}
			w.elect()
			for member, lag := range test.stale {
				w.makeStale(member, lag)
			}
			var want Step
			if test.wantRestart != "" {
				want = w.restart(test.wantRestart)
			}
			if got := Decide(w.Observed, fixture.Image); got.Step != want {
				t.Errorf("got step %v (%v), want %v", got.Step, got.Why, want)
			}
		})
	}
}

func TestRollingUpdatePassesOnlyMemberThatWasStaleBefore(t *testing.T) {
	for name, test := range map[string]struct{ stale, ready, wantNext bool }{
		"still stale":          {stale: true, wantNext: true},
		"current, but unready": {wantNext: true},
		"recovered":            {ready: true},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			writeStatus := func() { w.Cluster.Status = Status(w.Observed, Decide(w.Observed, fixture.Image)) }
			w.makeStale("cfg-2", 0)
			writeStatus()
			w.Reports["cfg-2"].Status.Stale = test.stale
			if test.ready {
				w.Pods["cfg-2"].Status.Conditions[0].Status = corev1.ConditionTrue
			}
			w.outdate()
			writeStatus()

			w.startPod("cfg-2")
			w.elect()
			writeStatus()
			w.makeStale("cfg-2", 0)
			writeStatus()
			var want Step
			if test.wantNext {
				want = w.restart("cfg-1")
			}
			if got := Decide(w.Observed, fixture.Image); got.Step != want {
				t.Errorf("got step %v (%v), want %v", got.Step, got.Why, want)
			}
		})
	}
}

func TestStaleMemberIsNamedAndKept(t *testing.T) {
	w := settledWorld(t, 3)
	w.makeStale("cfg-2", 3)
	w.seenByLeader("cfg-2").SinceContactMillis = new(time.Hour.Milliseconds())
	w.Now = w.Now.Add(time.Hour)
	w.run()
	w.expectSteps()
	w.expectCondition(v1.ConditionMembersReady, metav1.ConditionFalse, v1.ReasonMemberStale)
	w.expectReadyMessage("cfg-2 is stale: its link is slow")
}

func TestForkedMemberIsNamedAndKept(t *testing.T) {
	w := settledWorld(t, 3)
	w.makeStale("cfg-2", 0)
	w.Reports["cfg-2"].Status.Forked = true
	w.Reports["cfg-2"].Status.Faulty = true
	w.Now = w.Now.Add(time.Hour)
	w.run()
	w.expectCondition(v1.ConditionReady, metav1.ConditionFalse, v1.ReasonMemberForked)
	w.expectReadyMessage("cfg-2 has another history")

	w.silence("cfg-2", time.Hour.Milliseconds())
	w.run()
	w.run() // The second pass reads the status that the first one wrote without a report.
	w.expectSteps()

	w.startPod("cfg-2")
	w.elect()
	w.Reports["cfg-2"].Status.ForkBackups = []string{"/data/fork.backup"}
	w.run()
	w.expectCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
	w.expectReadyMessage("/data/fork.backup")
	if got := w.Cluster.Status.Members[2]; got.Forked {
		t.Errorf("after the repair: got %+v, want a member that isn't forked", got)
	}
}

func TestDeadForkedMemberIsKeptUntilItsClaimIsDeleted(t *testing.T) {
	w := settledWorld(t, 3)
	w.Reports["cfg-2"].Status.Forked = true
	w.run()
	w.unready("cfg-2")
	w.silence("cfg-2", time.Hour.Milliseconds())
	w.run()
	w.expectSteps()
	w.expectCondition(v1.ConditionReady, metav1.ConditionFalse, v1.ReasonMemberForked)
	w.expectReadyMessage("delete its claim and pod")
	w.expectReadyMessage("pod cfg-2 isn't ready")

	w.loseVolume("cfg-2")
	w.run()
	if got, want := w.memberSteps(), "remove cfg-2, add cfg-2, promote cfg-2"; got != want {
		t.Errorf("got the steps %q, want %q", got, want)
	}
	w.expectCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
}

func TestForkedMemberIsKeptAfterReplyFromWrongPod(t *testing.T) {
	for name, reply := range map[string]admin.Status{
		"another name":    {Name: "cfg-1", ClusterID: fixture.ClusterID, MemberID: "other"},
		"another cluster": {Name: "cfg-2", ClusterID: "ffff", MemberID: "other"},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.Reports["cfg-2"].Status.Forked = true
			w.run()
			w.unready("cfg-2")
			w.Reports["cfg-2"] = Report{Status: &reply}
			w.run()
			w.expectReadyMessage("delete its claim and pod")

			w.silence("cfg-2", time.Hour.Milliseconds())
			w.run()
			w.expectSteps()
		})
	}
}
