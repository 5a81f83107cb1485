package raft

// A missing acknowledgement doesn't show that entries were lost. The link or the follower's disk may be slow, and a
// second copy would slow it further. So the leader asks with an empty AppendEntries, which follows the entries on the
// same connection, and sends them again only if the reply shows a loss:
//
//   - In stateReplicate, the empty message names the last entry that was sent. A follower that lacks it rejects the
//     message, which starts a probe.
//   - In stateProbe, the empty message names the entry before the probe's. A follower replies in order, so its reply
//     comes first only if the probe was lost. It then serves as the reply to the probe.
//
// The leader asks until it gets a reply. A network that reorders messages can only cause a needless copy.

// checkForLoss runs at each heartbeat reply. It sends an empty AppendEntries if the follower owes a reply, and has
// acknowledged nothing since the last check.
func (r *Raft) checkForLoss(p *progress) {
	// Check at most twice per heartbeat interval, because reads trigger extra heartbeats at any rate.
	if 2*p.lossCheckTicks < r.config.HeartbeatTicks {
		return
	}
	awaitsProbe := p.state == stateProbe && p.probePaused
	awaitsAck := len(p.inflight) > 0 && !p.progressed
	p.progressed = false
	p.lossCheckTicks = 0
	if !awaitsProbe && !awaitsAck {
		return
	}
	prev := p.next - 1
	prevTerm, isInLog := r.log.term(prev)
	if !isInLog || p.diskFull {
		// The follower needs a snapshot, or gets only no-ops. So a new probe repeats no command.
		p.restartProbe()
		return
	}
	p.overdue = true
	r.send(Message{
		Kind: KindAppendEntries, To: p.id, Session: p.session,
		LogIndex: prev, LogTerm: prevTerm, Commit: r.log.committed,
	})
	p.sentPrev = prev
}

// announceProbeCommit notifies a follower once that the entries of its probe are committed. If its disk hangs, it can't
// reply to the probe, but can still apply those entries and serve reads.
func (r *Raft) announceProbeCommit(p *progress) {
	if p.state != stateProbe || len(p.inflight) == 0 {
		return
	}
	last := p.inflight[0].last
	lastTerm, isInLog := r.log.term(last)
	if isInLog && p.sentCommit < last && last <= r.log.committed {
		r.announceCommit(p, LogPosition{Index: last, Term: lastTerm})
	}
}

// restartProbe gives up on the messages in flight, and allows a probe. A search for the matching entry that is in
// progress keeps its position.
func (p *progress) restartProbe() {
	if p.state != stateProbe {
		p.becomeProbe()
		return
	}
	p.probePaused = false
	p.clearInflight()
}
