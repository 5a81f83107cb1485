package plan

import (
	"cmp"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/admin"
)

// handOver transfers leadership before the leader's pod restarts. Deleting a leader's pod would cut
// off its requests in flight, and may force an election.
//
// The pod stays until another member reports that it leads with a quorum. The journal records when
// the transfer began, so an operator restart doesn't reset the timeout.
func handOver(o *Observed, v view, pod *corev1.Pod, progress verdict) rollout {
	nextLeaders := successors(o, v)
	if len(nextLeaders) == 0 {
		progress.Message += "; the next pod is the leader " + pod.Name + ", but no other voter is healthy enough to take over"
		return rollout{verdict: progress}
	}
	op := &v1.Operation{
		Type: v1.OperationRollOut, Step: v1.StepTransferLeadership,
		Target: pod.Name, TargetMemberID: v.leader.MemberID, PodUID: string(pod.UID),
	}
	why := verdictf(v1.ReasonRollingOut, "%s is transferring leadership before its pod is replaced", pod.Name)
	// After each timeout, try the next successor.
	limit := time.Duration(max(1, o.Cluster.Spec.Update.LeaderTransferTimeoutSeconds)) * time.Second
	turn := 0
	if journal := o.Cluster.Status.Operation; SameOperation(op, journal) {
		turn = int(max(0, o.Now.Sub(journal.StartedTime.Time)) / limit)
	}
	if turn > 0 {
		why = verdictf(v1.ReasonLeaderTransferFailed, "%s didn't transfer leadership within %v; the operator keeps its pod and retries", pod.Name, limit)
	}
	nextLeader := nextLeaders[turn%len(nextLeaders)]
	return rollout{verdict: why, handOver: move{
		verdict: why, operation: op, step: TransferLeadership{v.leader.Name, nextLeader.MemberID},
	}}
}

// successors returns the voters that could take over as leader. It sorts them by match index,
// highest first, and then by name.
func successors(o *Observed, v view) []admin.Member {
	nextLeaders := slices.DeleteFunc(v.voters(), func(voter admin.Member) bool {
		return voter.MemberID == v.leader.MemberID || !v.healthy[voter.MemberID] || !PodReady(o.Pods[voter.Name])
	})
	slices.SortFunc(nextLeaders, func(a, b admin.Member) int {
		return cmp.Or(cmp.Compare(b.MatchIndex, a.MatchIndex), cmp.Compare(a.Name, b.Name))
	})
	return nextLeaders
}
