package plan

import (
	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file finds the lost members, which the operator must replace. For example, if pod demo-1 restarts with an
// empty volume, its node has a new member ID. The old member demo-1 can never vote again, but still counts
// towards the size of the quorum.

// firstLost returns the lost voter with the lowest ordinal or, if there is none, the first lost
// learner.
func (p membershipPlanner) firstLost() (member admin.Member, ordinal int32, ok bool) {
	var learner admin.Member
	var learnerOrdinal int32
	foundLearner := false
	for n := range int32(v1.MaxReplicas) {
		lost, found := p.lostMember(resources.PodName(p.o.Cluster.Name, n))
		if found && lost.Role == roleVoter {
			return lost, n, true
		}
		if found && !foundLearner {
			learner = lost
			learnerOrdinal = n
			foundLearner = true
		}
	}
	return learner, learnerOrdinal, foundLearner
}

// lostMember returns the member with this name if it must be replaced.
func (p membershipPlanner) lostMember(name string) (admin.Member, bool) {
	for _, member := range p.view.leader.Members {
		if member.Name == name && p.isLost(member) {
			return member, true
		}
	}
	return admin.Member{}, false
}

// isLost reports whether a member must be replaced.
func (p membershipPlanner) isLost(member admin.Member) bool {
	if p.o.isForked(member.Name, member.MemberID) {
		return false // Its history differs from the leader's, so its volume holds the only copy of some writes.
	}
	if p.podRunsOtherMember(member) {
		return true // Its volume is gone.
	}
	if member.Role != roleLearner {
		return p.isSilentTooLong(member) || p.hasBadData(member)
	}
	// A learner stays if it is ready for promotion, or has used up its retries.
	if member.Promotable || !p.mayRetry(member.Name) {
		return false
	}
	return p.isSilentTooLong(member) || p.hasBadData(member) || p.isJoinOverdue(member.Name)
}

// podRunsOtherMember reports whether a member's pod now runs a node with another member ID, which either
// waits to be added or is already a member.
func (p membershipPlanner) podRunsOtherMember(member admin.Member) bool {
	status, readyToAdd := p.awaitsAdd(member.Name)
	if status == nil || status.MemberID == member.MemberID {
		return false
	}
	return readyToAdd || p.view.isMember(status.MemberID)
}

// isSilentTooLong reports whether to replace a member for its silence. All of this must hold: automatic
// replacement is on, the member doesn't respond to the operator, the leader hasn't heard from it for
// memberReplacement.afterSeconds, and a failure that a new volume may fix has lasted as long.
func (p membershipPlanner) isSilentTooLong(member admin.Member) bool {
	automatic := p.o.Cluster.Spec.Recovery.MemberReplacement.Mode == v1.ReplacementAutomatic
	status := p.reportOf(member.Name)
	responds := member.MemberID == p.view.leader.MemberID || (status != nil && status.MemberID == member.MemberID)
	timedOut := member.SinceContactMillis != nil && *member.SinceContactMillis >= p.replacementTimeout().Milliseconds()
	return automatic && !responds && timedOut && p.hasLastingFailure(member.Name)
}
