package plan

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// Each case breaks a settled cluster of three, led by cfg-0, and names the expected conditions.
func TestConditionsReportFailures(t *testing.T) {
	const yes, no, unknown = metav1.ConditionTrue, metav1.ConditionFalse, metav1.ConditionUnknown
	silent := func(w *world) {
		for name := range w.Reports {
			w.Reports[name] = Report{Err: errNoAnswer}
		}
	}
	for name, test := range map[string]struct {
		breakIt func(w *world)
		kind    string
		status  metav1.ConditionStatus
		reason  string
	}{
		"quorum out of touch": {func(w *world) {
			w.Reports["cfg-0"].Status.Members[1].SinceContactMillis = ptr.To[int64](5000)
			w.Reports["cfg-0"].Status.Members[2].SinceContactMillis = nil
		}, v1.ConditionAvailable, no, v1.ReasonQuorumLost},
		"leader silent": {func(w *world) { w.Reports["cfg-0"] = Report{Err: errNoAnswer} },
			v1.ConditionAvailable, unknown, v1.ReasonLeaderUnreachable},
		"all silent":            {silent, v1.ConditionAvailable, unknown, v1.ReasonMembersUnreachable},
		"all silent, risk":      {silent, v1.ConditionQuorumAtRisk, unknown, v1.ReasonVotersUnknown},
		"all silent, not ready": {silent, v1.ConditionReady, unknown, v1.ReasonMembersUnreachable},
		"no pod runs": {func(w *world) {
			for name := range w.Pods {
				w.crash(name, "CrashLoopBackOff")
			}
		}, v1.ConditionAvailable, no, v1.ReasonNoMemberRuns},
		"nobody leads": {func(w *world) {
			for _, report := range w.Reports {
				report.Status.Role, report.Status.Leader = "Follower", ""
			}
		}, v1.ConditionAvailable, no, v1.ReasonNoLeader},
		"answers of another cluster": {func(w *world) {
			for _, report := range w.Reports {
				report.Status.ClusterID = "another"
			}
		}, v1.ConditionAvailable, unknown, v1.ReasonMembersUnreachable},
		"one lost": {func(w *world) { w.unready("cfg-2") },
			v1.ConditionQuorumAtRisk, yes, v1.ReasonOneLossStopsWrites},
		"one lost, works": {func(w *world) { w.unready("cfg-2") }, v1.ConditionAvailable, yes, v1.ReasonLeaderHasQuorum},
		"one lost, sum":   {func(w *world) { w.unready("cfg-2") }, v1.ConditionReady, no, v1.ReasonMemberNotReady},
		"two silent": {func(w *world) { w.unready("cfg-1"); w.unready("cfg-2") },
			v1.ConditionAvailable, unknown, v1.ReasonMembersUnreachable},
		"nobody at risk": {func(*world) {}, v1.ConditionQuorumAtRisk, no, v1.ReasonLossTolerated},
		"pod missing":    {func(w *world) { delete(w.Pods, "cfg-1") }, v1.ConditionMembersReady, no, v1.ReasonPodMissing},
		"crash loop": {func(w *world) { w.crash("cfg-1", "CrashLoopBackOff") },
			v1.ConditionMembersReady, no, v1.ReasonCrashLooping},
		"bad container": {func(w *world) { w.crash("cfg-1", "CreateContainerConfigError") },
			v1.ConditionMembersReady, no, v1.ReasonPodRejected},
		"image matters more than a crash": {func(w *world) {
			w.crash("cfg-0", "CrashLoopBackOff")
			w.crash("cfg-1", "InvalidImageName")
		}, v1.ConditionMembersReady, no, v1.ReasonImagePullFailed},
		"no node for a pod": {func(w *world) {
			w.unready("cfg-1")
			w.Pods["cfg-1"].Status.Conditions = append(w.Pods["cfg-1"].Status.Conditions,
				corev1.PodCondition{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "0/3 nodes"})
		}, v1.ConditionMembersReady, no, v1.ReasonUnschedulable},
		"volume wiped": {func(w *world) {
			w.unready("cfg-1")
			w.Reports["cfg-1"] = Report{
				Status: &admin.Status{Name: "cfg-1", ClusterID: fixture.ClusterID, MemberID: "ffff", State: admin.StateAwaitingAdd},
			}
		}, v1.ConditionMembersReady, no, v1.ReasonAwaitingAdd},
		"claim pending": {func(w *world) { w.Claims["data-cfg-1"].Status.Phase = corev1.ClaimPending },
			v1.ConditionVolumesReady, no, v1.ReasonVolumePending},
		"claim missing": {func(w *world) { delete(w.Claims, "data-cfg-1") },
			v1.ConditionVolumesReady, no, v1.ReasonVolumeMissing},
		"volume lost": {func(w *world) { w.Claims["data-cfg-1"].Status.Phase = corev1.ClaimLost },
			v1.ConditionVolumesReady, no, v1.ReasonVolumeLost},
		"stalled, sum": {func(w *world) { w.Cluster.Spec.Replicas = 4 }, v1.ConditionReady, no, v1.ReasonInvalidSpec},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			test.breakIt(w)
			w.expectCondition(test.kind, test.status, test.reason)
		})
	}
}

func TestNewerOfTwoLeadersCounts(t *testing.T) {
	w := settledWorld(t, 3)
	old := w.Reports["cfg-0"].Status
	newer := *old
	newer.Name, newer.MemberID, newer.Leader, newer.Term = "cfg-1", fixture.MemberID("cfg-1"), "cfg-1", old.Term+1
	w.Reports["cfg-1"] = Report{Status: &newer}
	if v := deriveView(w.Observed, fixture.ClusterID); v.leader.Name != "cfg-1" {
		t.Errorf("%s counts as the leader", v.leader.Name)
	}
	w.Reports = map[string]Report{"cfg-0": {Status: &newer}, "cfg-1": {Status: old}}
	if v := deriveView(w.Observed, fixture.ClusterID); v.leader != nil {
		t.Errorf("an answer under another member's name counts: %+v", v.leader)
	}
}

func TestMemberWhoseVolumeWasLostIsNotReadyUnderItsOldID(t *testing.T) {
	w := settledWorld(t, 3)
	w.Reports["cfg-2"] = Report{Status: &admin.Status{
		Name: "cfg-2", ClusterID: fixture.ClusterID, MemberID: "ffff", Version: "2.0.0", State: admin.StateAwaitingAdd,
	}}
	members := deriveView(w.Observed, fixture.ClusterID).memberStatuses(w.Observed)
	if got := members[2]; got.MemberID != fixture.MemberID("cfg-2") || got.Ready || got.Version != "1.0.0" {
		t.Errorf("cfg-2 is reported as %+v", got)
	}
}

func TestUnresponsiveMembersKeepLastStatus(t *testing.T) {
	w := settledWorld(t, 3)
	before := w.Cluster.Status.Members
	for name := range w.Reports {
		w.Reports[name] = Report{Err: errNoAnswer}
	}
	after := Status(w.Observed, Decide(w.Observed, fixture.Image))
	if len(after.Members) != 3 || after.Voters != 3 || after.Members[1] != before[1] {
		t.Errorf("members are told as %+v, want %+v", after.Members, before)
	}
	if after.Leader != "" {
		t.Errorf("%s is reported as the leader, and nobody says so", after.Leader)
	}
}

// A kubelet that is cut off can't say that its pod isn't ready any more.
func TestUnreachableMemberIsNotReady(t *testing.T) {
	w := settledWorld(t, 3)
	w.silence("cfg-2", 600_000)
	if got := deriveView(w.Observed, fixture.ClusterID).memberStatuses(w.Observed)[2]; got.Ready {
		t.Errorf("cfg-2 is reported as %+v", got)
	}
	w.silence("cfg-2", 40)
	if got := deriveView(w.Observed, fixture.ClusterID).memberStatuses(w.Observed)[2]; !got.Ready {
		t.Errorf("cfg-2, which the leader hears, is reported as %+v", got)
	}
}

// Somebody has brought in the volume claim of another cluster: the operator stops, and
// the members don't.
func TestStalledClusterStaysAvailable(t *testing.T) {
	w := securedWorld(t)
	w.Claims["data-cfg-2"].Annotations[v1.AnnotationClusterID] = "00000000000000000000000000000000"
	if plan := w.run(); plan.Why.Reason != v1.ReasonClusterIDConflict {
		t.Fatalf("ends with %v", plan.Why)
	}
	w.expectCondition(v1.ConditionAvailable, metav1.ConditionTrue, v1.ReasonLeaderHasQuorum)
	w.expectCondition(v1.ConditionQuorumAtRisk, metav1.ConditionFalse, v1.ReasonLossTolerated)
	w.expectCondition(v1.ConditionTLSReady, metav1.ConditionTrue, v1.ReasonCertificatesValid)
	w.expectCondition(v1.ConditionReady, metav1.ConditionFalse, v1.ReasonClusterIDConflict)
	if status := w.Cluster.Status; status.Leader != "cfg-0" ||
		status.ClusterID != fixture.ClusterID || status.Voters != 3 {
		t.Errorf("the status is %+v", status)
	}
}

func TestPausedClusterReportsPendingUpdate(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused
	w.expectCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
	w.Cluster.Spec.Image.Reference = "example.test/conclave:2.0.0"
	w.run()
	w.expectSteps()
	w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionFalse, v1.ReasonRolloutPaused)
	w.expectCondition(v1.ConditionReady, metav1.ConditionFalse, v1.ReasonRolloutPaused)
}

func TestPausedClusterWithoutIDReportsNoOutdatedPods(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused
	w.Claims["data-cfg-2"].Annotations[v1.AnnotationClusterID] = "00000000000000000000000000000000"
	w.run()
	w.expectCondition(v1.ConditionMembersUpdated, metav1.ConditionUnknown, v1.ReasonNotObserved)
	w.expectCondition(v1.ConditionMembershipStable, metav1.ConditionUnknown, v1.ReasonMembershipUnknown)
}

func TestPausedClusterReportsNoScaleOut(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused
	w.Cluster.Spec.Replicas = 5
	w.run()
	w.expectSteps()
	w.expectCondition(v1.ConditionMembershipStable, metav1.ConditionFalse, v1.ReasonMembershipPaused)
	w.expectCondition(v1.ConditionReady, metav1.ConditionFalse, v1.ReasonMembershipPaused)
}
