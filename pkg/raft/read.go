package raft

// readQueue holds the pending read barriers (ReadIndex; thesis, section 6.4).
//
// A read is linearizable once a quorum has replied to a heartbeat that was sent after the read was registered,
// because no newer leader can have committed anything before the registration. One round of heartbeats confirms
// all reads that were registered before it.
//
// A follower that forwards reads counts towards their quorum without a heartbeat: it still followed this leader
// after it had registered them. With three voters, that follower and the leader are already a quorum.
type readQueue struct {
	// round is the number of the latest heartbeat round. It never decreases, even across terms.
	round uint64
	// unassigned holds the reads that have no round yet. The next Ready starts one for them.
	unassigned []pendingRead
	// waiting holds the reads whose round has started but is not confirmed yet.
	waiting []pendingRead

	// forward collects this member's reads for its leader until the next Ready.
	forward []RequestID
}

// pendingRead is a group of reads that arrived together.
type pendingRead struct {
	ids []RequestID
	// from is the member that asked.
	from MemberID
	// index is the commit index when the reads were registered.
	index Index
	// round is the heartbeat round that confirms the reads.
	round uint64
}

// ReadIndex asks for a read barrier, which is answered in a later Ready's
// Reads. On a follower its leader is asked; then the answer may be lost, and
// the caller should ask again under another ID.
func (r *Raft) ReadIndex(id RequestID) {
	switch {
	case r.role == Leader:
		r.registerReads([]RequestID{id}, r.id)
	case r.leader == NoMember:
		r.out.reads = append(r.out.reads, ReadResult{ID: id, Reason: ReasonNoLeader})
	default:
		r.reads.forward = append(r.reads.forward, id)
	}
}

// handleReadIndex registers or refuses the reads that another member has forwarded.
func (r *Raft) handleReadIndex(m *Message) {
	read := pendingRead{ids: m.Reads, from: m.From}
	switch {
	case r.role != Leader:
		r.resolveReads(read, ReasonNotLeader)
	case !r.isMember(m.From):
		r.resolveReads(read, ReasonNotMember) // a removed member may never reach the read index
	case r.awaitsHistoryCheck(m):
		// The member's log may have another history (see history.go), with a different entry at the read index.
		r.resolveReads(read, ReasonNotReady)
	default:
		r.registerReads(m.Reads, m.From)
	}
}

// handleReadIndexReply resolves this member's reads by its leader's reply.
func (r *Raft) handleReadIndexReply(m *Message) {
	reason := m.Reason
	if r.park.forked() {
		// This member's log has another history than the leader's, so the read index means nothing in it.
		reason = ReasonParked
	}
	for _, id := range m.Reads {
		r.out.reads = append(r.out.reads, ReadResult{ID: id, Index: m.LogIndex, Reason: reason})
	}
}

// registerReads queues reads with the current commit index as their read index.
func (r *Raft) registerReads(ids []RequestID, from MemberID) {
	read := pendingRead{ids: ids, from: from, index: r.log.committed}
	// The leader's commit index may be stale until it has committed an entry of its own term (section 8). This
	// also applies to a single voter after a restart.
	if !r.hasCommittedInTerm() {
		r.resolveReads(read, ReasonNotReady)
		return
	}
	r.reads.unassigned = append(r.reads.unassigned, read)
}

// startReadRound starts a round for the unassigned reads. It sends heartbeats only if some of those reads don't
// have a quorum already.
func (r *Raft) startReadRound() {
	if len(r.reads.unassigned) == 0 {
		return
	}
	r.reads.round++
	for _, read := range r.reads.unassigned {
		read.round = r.reads.round
		r.reads.waiting = append(r.reads.waiting, read)
	}
	r.reads.unassigned = nil
	r.confirmReads()
	if n := len(r.reads.waiting); n > 0 && r.reads.waiting[n-1].round == r.reads.round {
		r.broadcastHeartbeat()
	}
}

// confirmReads answers the reads that a quorum has confirmed.
func (r *Raft) confirmReads() {
	waiting := r.reads.waiting
	r.reads.waiting = nil
	for _, read := range waiting {
		if r.isReadConfirmed(&read) {
			r.resolveReads(read, ReasonNone)
		} else {
			r.reads.waiting = append(r.reads.waiting, read)
		}
	}
}

// isReadConfirmed reports whether a quorum followed this leader after the read was registered.
func (r *Raft) isReadConfirmed(read *pendingRead) bool {
	return read.round <= quorumValue(r.membership(), func(id MemberID) uint64 {
		// The leader and the member that asked count without a heartbeat reply. See readQueue.
		if id == r.id || id == read.from {
			return read.round
		}
		if p := r.follower(id); p != nil {
			return p.ackedRound
		}
		return 0
	})
}

// dropReads refuses all reads when leadership ends.
func (r *Raft) dropReads() {
	for _, read := range r.reads.waiting {
		r.resolveReads(read, ReasonNotLeader)
	}
	for _, read := range r.reads.unassigned {
		r.resolveReads(read, ReasonNotLeader)
	}
	r.reads.waiting, r.reads.unassigned = nil, nil
}

// resolveReads delivers the result of reads: in the next Ready for local reads, or in a reply to the member that
// forwarded them.
func (r *Raft) resolveReads(read pendingRead, reason Reason) {
	if read.from != r.id {
		r.send(Message{
			Kind: KindReadIndexReply, To: read.from, Reads: read.ids,
			LogIndex: read.index, Reject: reason != ReasonNone, Reason: reason,
		})
		return
	}
	for _, id := range read.ids {
		r.out.reads = append(r.out.reads, ReadResult{ID: id, Index: read.index, Reason: reason})
	}
}

// forwardReads sends this member's collected reads to its leader.
func (r *Raft) forwardReads() {
	ids := r.reads.forward
	r.reads.forward = nil
	if len(ids) == 0 {
		return
	}
	if r.role == Leader {
		// This member was elected after it had collected the reads.
		r.registerReads(ids, r.id)
		return
	}
	if r.leader == NoMember {
		r.resolveReads(pendingRead{ids: ids, from: r.id}, ReasonNoLeader)
		return
	}
	r.send(Message{Kind: KindReadIndex, To: r.leader, Reads: ids, Boot: r.config.Boot})
}
