package raft

// QuietTicks returns the number of the first future tick that may cause work or change this member's role or
// leader. It is at least 1. A driver that is idle may sleep that long, instead of waking for each tick.
//
// Such a driver must deliver the ticks that have passed before any other input, and ask again after each Ready.
// If it wakes late, it should deliver no more than this number: a paused process must read the messages that wait
// for it before it concludes that a peer is silent.
func (r *Raft) QuietTicks() int {
	isDiskIdle := len(r.out.pending) == 0 && r.space == SpacePlenty
	if r.leader == NoMember || !isDiskIdle {
		return 1
	}
	untilCommitSave := commitSaveTicks - r.out.unsavedCommitTicks
	untilHashResend := hashRepeatTimeouts*r.config.ElectionTicksMax - r.agreement.repeatTicks
	quiet := min(untilCommitSave, untilHashResend)
	if r.role == Leader {
		quiet = min(quiet, r.quietLeaderTicks())
	} else {
		quiet = min(quiet, r.quietFollowerTicks())
	}
	return max(quiet, 1)
}

// quietFollowerTicks returns the ticks until the leader's heartbeat counts as overdue. That is always before the
// minimum election timeout, which is at least two heartbeat intervals. So only single ticks can start an election
// or end leaderAlive, whatever the current timeout is.
func (r *Raft) quietFollowerTicks() int {
	overdueTicks := max(3*r.config.HeartbeatTicks/2, r.config.ElectionTicksMin/2)
	return overdueTicks - r.electionTicks
}

// quietLeaderTicks returns the ticks until the next heartbeat, or 1 if anything else may time out before it.
func (r *Raft) quietLeaderTicks() int {
	if r.transfer != nil || r.log.committed < r.log.last {
		return 1
	}
	for i := range r.followers {
		if r.followers[i].leavingTicks > 0 {
			return 1
		}
	}
	untilHeartbeat := r.config.HeartbeatTicks - r.heartbeatTicks
	keepsQuorum := r.isQuorum(func(id MemberID) bool {
		p := r.follower(id)
		return id == r.id || (p != nil && p.contactTicks+untilHeartbeat <= r.config.ElectionTicksMin)
	})
	if !keepsQuorum {
		return 1
	}
	return untilHeartbeat
}
