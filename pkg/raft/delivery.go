package raft

import "slices"

// A network can carry heartbeats and lose large messages, for example with a wrong MTU. The leader then hears
// from a quorum but commits nothing, so it steps down. It can't transfer leadership, because no follower has the
// end of its log.
//
// For each follower, undeliveredTicks counts how long it has lacked entries and acknowledged none. Load and slow
// disks must not depose a leader, so a reply that reports a busy or full disk resets the count too. Other replies
// don't, because the empty AppendEntries of resend.go pass where entries are lost.
//
// A leader that can't send log entries keeps leading while it has nothing to commit. A successor with the same
// fault couldn't commit its first entry, so reads would stop too.

// These durations are multiples of ElectionTicksMax.
const (
	// undeliveredTimeouts is how long entries may go unanswered: 4.8 s by default.
	undeliveredTimeouts = 16
	// abstainTimeouts is how long the former leader stays out of elections. It has the longest log, so it would
	// otherwise be elected again.
	abstainTimeouts = 10
)

// slowLinkBytesPerTick is the rate of the slowest link that must not be mistaken for a lossy one: 2 Mbit/s at 10 ms a
// tick. It extends the default timeouts only for a single entry of more than 1 MiB.
const slowLinkBytesPerTick = 2500

// diskReason returns the reason that a heartbeat reply reports about this member's disk: ReasonDiskFull,
// ReasonOverloaded while it is freeing space or has any unfinished write, or else ReasonNone.
func (r *Raft) diskReason() Reason {
	isWriting := slices.ContainsFunc(r.out.pending, func(w pendingWrite) bool { return w.needsDisk })
	switch {
	case r.space == SpaceFull:
		return ReasonDiskFull
	case r.reclaiming || isWriting || r.log.durable < r.log.last:
		return ReasonOverloaded
	default:
		return ReasonNone
	}
}

// recordDelivery resets undeliveredTicks if a reply shows that entries arrive, or that the follower's disk
// causes the delay.
func (p *progress) recordDelivery(m *Message) {
	hasNewEntries := m.Kind == KindAppendEntriesReply && !m.Reject && m.LogIndex > p.match
	if hasNewEntries || m.Reason != ReasonNone {
		p.undeliveredTicks = 0
	}
}

// tickDelivery advances each follower's undeliveredTicks. It reports that the leader should step down if
// undelivered entries block commits, and the other members can elect a leader. If they can't, stepping down
// would only stop reads as well.
func (r *Raft) tickDelivery() (stepDown bool) {
	for i := range r.followers {
		p := &r.followers[i]
		awaitsEntries := p.match < r.log.last && p.state != stateSnapshot
		if r.isReachablePeer(p) && awaitsEntries {
			p.undeliveredTicks++
		} else {
			p.undeliveredTicks = 0
		}
	}
	if r.log.committed == r.log.last {
		return false
	}
	return !r.quorumReceivesEntries() && r.othersCanElect()
}

// quorumReceivesEntries reports whether the leader and the followers that its entries reach form a quorum.
func (r *Raft) quorumReceivesEntries() bool {
	limitTicks := undeliveredTimeouts * r.config.ElectionTicksMax
	return r.isQuorum(func(id MemberID) bool {
		if id == r.id {
			return true
		}
		p := r.follower(id)
		return r.isReachablePeer(p) && p.undeliveredTicks < max(limitTicks, p.slowLinkTicks())
	})
}

// slowLinkTicks returns how long a slow link needs for the oldest message in flight.
func (p *progress) slowLinkTicks() int {
	if len(p.inflight) == 0 {
		return 0
	}
	return p.inflight[0].bytes / slowLinkBytesPerTick
}

// othersCanElect reports whether a quorum without this leader is reachable, has disk space and isn't quarantined.
func (r *Raft) othersCanElect() bool {
	return r.isQuorum(func(id MemberID) bool {
		p := r.follower(id)
		return r.isReachablePeer(p) && !p.diskFull && !p.parked
	})
}

// isReachablePeer reports whether p is another member that has replied within the maximum election timeout. p
// may be nil.
func (r *Raft) isReachablePeer(p *progress) bool {
	return p != nil && p.id != r.id && p.contactTicks < r.config.ElectionTicksMax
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
