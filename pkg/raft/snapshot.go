package raft

import "slices"

// sendSnapshot asks the driver to stream the newest snapshot to a follower (section 7).
func (r *Raft) sendSnapshot(p *progress) {
	if p.repairInFlight || r.park.parked() {
		// Send only one snapshot at a time, and none from a parked (quarantined) leader, whose state may be
		// wrong.
		p.probePaused = true
		return
	}
	assert(r.snapshot.Index >= r.log.base, "log is compacted to %d but the snapshot is at %d",
		r.log.base, r.snapshot.Index)
	meta := r.snapshot
	r.send(Message{Kind: KindInstallSnapshot, To: p.id, Session: p.session, Snapshot: &meta})
	p.becomeSnapshot(meta.Index)
}

// SnapshotSent records the result of streaming a snapshot to a member, as an InstallSnapshot
// message requested.
func (r *Raft) SnapshotSent(to MemberID, ok bool) {
	p := r.follower(to)
	if p != nil && p.repairInFlight {
		// The snapshot was meant to repair a quarantined member's state. Replication didn't pause for it.
		p.repairInFlight = false
		p.repairBackoffTicks = repairBackoffTimeouts * r.config.ElectionTicksMax
		return
	}
	if r.role != Leader || p == nil || p.state != stateSnapshot {
		return
	}
	index := p.snapshotIndex
	p.becomeProbe()
	if ok {
		p.next = max(p.next, index+1)
	}
	// Replication resumes when the follower acknowledges the snapshot or replies to a heartbeat.
	p.probePaused = true
}

// CatchingUp reports whether a responsive member lacks entries from before the last
// snapshot, or is receiving an older snapshot. A new snapshot would compact entries that it
// is about to need.
func (r *Raft) CatchingUp() bool {
	return r.role == Leader && slices.ContainsFunc(r.followers, func(p progress) bool {
		lastIndex := p.match
		if p.state == stateSnapshot {
			lastIndex = p.snapshotIndex
		}
		return r.isReachablePeer(&p) && p.leavingTicks == 0 && lastIndex < r.snapshot.Index
	})
}

// handleInstallSnapshot handles a snapshot that has arrived (section 7). The snapshot replaces the log, unless
// the log already covers it. In that case only a parked (quarantined) member uses it, to repair its state.
func (r *Raft) handleInstallSnapshot(m *Message) {
	meta := m.Snapshot
	if r.isRepairSnapshot(meta) {
		r.scheduleAdoption(meta)
		r.acknowledge(m, meta.Index)
		return
	}
	if meta.Index <= r.log.committed {
		r.acknowledge(m, r.log.committed)
		return
	}
	if t, ok := r.log.term(meta.Index); ok && t == meta.Term {
		// Keep the log, because its entries after the snapshot may have been acknowledged.
		r.commitTo(meta.Index)
		r.acknowledge(m, meta.Index)
		return
	}
	r.installSnapshot(m)
}

// installSnapshot replaces the log and the state by a received snapshot.
func (r *Raft) installSnapshot(m *Message) {
	meta := m.Snapshot
	r.log.reset(meta.Index, meta.Term)
	r.beginRestore(meta.Index)
	r.snapshot = *meta
	r.memberships = []MembershipAt{{Index: meta.MembershipIndex, Membership: meta.Membership}}
	for w := range r.out.pending {
		// Nothing of the old log counts as durable any more.
		r.out.pending[w].last = 0
	}
	// Drop the unsent messages that promise entries of the old log.
	r.out.messagesAfterSync = slices.DeleteFunc(r.out.messagesAfterSync, func(m Message) bool {
		return m.promisedIndex() > 0
	})
	r.out.install = meta
	r.out.adopt = nil
	r.out.unappliedBatchEnds = nil
	r.acknowledge(m, meta.Index)
}
