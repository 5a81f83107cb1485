package plan

import (
	"reflect"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// makeUnresponsive makes members not answer, as they do when they are slow.
func (w *world) makeUnresponsive(names ...string) {
	for _, name := range names {
		w.Reports[name] = Report{Err: errNoAnswer}
	}
}

func TestMissedPollLeavesStatusUnchanged(t *testing.T) {
	for name, silent := range map[string][]string{"of the leader": {"cfg-0"}, "of all": {"cfg-0", "cfg-1", "cfg-2"}} {
		w := settledWorld(t, 3)
		before := w.Cluster.Status
		w.makeUnresponsive(silent...)
		w.LeaderSeenLately = true
		w.Cluster.Status = Status(w.Observed, Decide(w.Observed, fixture.Image))
		if !reflect.DeepEqual(w.Cluster.Status, before) {
			t.Errorf("an answer %s missed changes the status to\n%+v\nfrom\n%+v", name, w.Cluster.Status, before)
		}
		w.LeaderSeenLately = false
		w.expectCondition(v1.ConditionReady, metav1.ConditionUnknown,
			map[int]string{1: v1.ReasonLeaderUnreachable, 3: v1.ReasonMembersUnreachable}[len(silent)])
		w.expectCondition(v1.ConditionQuorumAtRisk, metav1.ConditionUnknown, v1.ReasonVotersUnknown)
	}
}

// The grace period delays neither a problem that a member reports nor the operator's pending work.
func TestReportedProblemsSkipGracePeriod(t *testing.T) {
	for name, test := range map[string]struct {
		change func(w *world)
		kind   string
		status metav1.ConditionStatus
		reason string
	}{
		"nobody leads": {func(w *world) {
			for _, report := range w.Reports {
				report.Status.Role, report.Status.Leader = "Follower", ""
			}
		}, v1.ConditionAvailable, metav1.ConditionFalse, v1.ReasonNoLeader},
		"nobody runs": {func(w *world) {
			for name := range w.Pods {
				w.crash(name, "CrashLoopBackOff")
			}
		}, v1.ConditionAvailable, metav1.ConditionFalse, v1.ReasonNoMemberRuns},
		"a pod isn't ready": {func(w *world) {
			w.unready("cfg-1")
			w.makeUnresponsive("cfg-0")
		}, v1.ConditionMembersReady, metav1.ConditionFalse, v1.ReasonMemberNotReady},
		"a new spec": {func(w *world) {
			w.makeUnresponsive("cfg-0")
			w.Cluster.Generation++
		}, v1.ConditionAvailable, metav1.ConditionUnknown, v1.ReasonLeaderUnreachable},
		"an invalid spec": {func(w *world) {
			w.makeUnresponsive("cfg-0")
			w.Cluster.Spec.Replicas = 2
		}, v1.ConditionStalled, metav1.ConditionTrue, v1.ReasonInvalidSpec},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.LeaderSeenLately = true
			test.change(w)
			w.expectCondition(test.kind, test.status, test.reason)
		})
	}
}
