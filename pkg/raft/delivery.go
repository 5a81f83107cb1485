package raft

// A network can carry heartbeats and lose large messages, for example with a wrong MTU. The leader then hears
// from a quorum but commits nothing, so it steps down. It can't transfer leadership, because no follower has the
// end of its log.
//
// For each follower, undeliveredTicks counts how long it has lacked entries and answered only heartbeats. Load
// and slow disks must not depose a leader. So any reply to an AppendEntries resets the count, and so does a
// heartbeat reply that reports a busy or full disk.

// These durations are multiples of ElectionTicksMax.
const (
	// undeliveredTimeouts is how long entries may go unanswered: 4.8 s by default.
	undeliveredTimeouts = 16
	// abstainTimeouts is how long the former leader stays out of elections. It has the longest log, so it would
	// otherwise be elected again.
	abstainTimeouts = 10
)

// diskReason returns what a heartbeat reply reports about this member's disk: ReasonDiskFull, ReasonOverloaded
// while it is freeing space or has any unfinished write, or else ReasonNone.
func (r *Raft) diskReason() Reason {
	switch {
	case r.space == SpaceFull:
		return ReasonDiskFull
	case r.reclaiming || len(r.out.pending) > 0 || r.log.durable < r.log.last:
		return ReasonOverloaded
	default:
		return ReasonNone
	}
}

// recordDelivery resets undeliveredTicks if a reply shows that entries arrive, or that the follower's disk
// causes the delay.
func (p *progress) recordDelivery(m *Message) {
	if m.Kind == KindAppendEntriesReply || m.Reason != ReasonNone {
		p.undeliveredTicks = 0
	}
}

// tickDelivery advances each follower's undeliveredTicks. It reports that the leader should step down if
// undelivered entries block commits, and the other members can elect a leader. If they can't, stepping down
// would only stop reads as well.
func (r *Raft) tickDelivery() (stepDown bool) {
	isActive := func(p *progress) bool { return p != nil && p.id != r.id && p.contactTicks < r.config.ElectionTicksMax }
	for i := range r.followers {
		p := &r.followers[i]
		if isActive(p) && p.match < r.log.last && p.state != stateSnapshot {
			p.undeliveredTicks++
		} else {
			p.undeliveredTicks = 0
		}
	}
	if r.log.committed == r.log.last {
		return false
	}
	canCommit := r.isQuorum(func(id MemberID) bool {
		p := r.follower(id)
		return id == r.id || (isActive(p) && p.undeliveredTicks < undeliveredTimeouts*r.config.ElectionTicksMax)
	})
	// The others can elect a leader if a quorum of them is reachable, has disk space and isn't quarantined.
	return !canCommit && r.isQuorum(func(id MemberID) bool {
		p := r.follower(id)
		return isActive(p) && !p.diskFull && !p.parked
	})
}

// isQuorum reports whether the selected members form a quorum.
func (r *Raft) isQuorum(selected func(MemberID) bool) bool {
	return tally(r.membership(), func(id MemberID) ballot {
		if selected(id) {
			return ballotGranted
		}
		return ballotRefused
	}) == outcomeWon
}

// abstain steps down and leaves the next election to the other members.
func (r *Raft) abstain() {
	r.abstainUntil = r.ticks + uint64(abstainTimeouts*r.config.ElectionTicksMax)
	r.becomeFollower(r.term, NoMember)
}
