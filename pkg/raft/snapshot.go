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
		p.repairInFlight, p.repairBackoffTicks = false, repairBackoffTimeouts*r.config.ElectionTicksMax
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
		return p.id != r.id && p.leavingTicks == 0 && p.contactTicks < r.config.ElectionTicksMax &&
			lastIndex < r.snapshot.Index
	})
}
