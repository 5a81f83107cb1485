package raft

import "slices"

// resetElectionTimer restarts the election timer with a random timeout, which makes split votes rare (section
// 5.2).
func (r *Raft) resetElectionTimer() {
	r.electionTicks = 0
	lo := r.config.ElectionTicksMin
	hi := r.config.ElectionTicksMax
	r.timeoutTicks = lo + r.config.Random.IntN(hi-lo+1)
}

// mayCampaign reports whether this member may start an election. It must be a voter, or the learner that is
// needed to end a stuck election.
func (r *Raft) mayCampaign() bool {
	// A candidate promises that its log is complete and durable. It can't if it has lost acknowledged entries
	// (faulty), or if its disk is stalled or too full for the end of the log. A parked member is quarantined,
	// and has no state to serve.
	if r.faulty || r.park.parked() || r.stalled() || r.hasUnwritableEntries() {
		return false
	}
	return r.hasVote() || r.learnerMustCampaign()
}

// learnerWaitTimeouts is how many election timeouts without a leader must pass before a learner may campaign.
const learnerWaitTimeouts = 3

// learnerMustCampaign reports whether this learner must campaign to end a stuck election.
//
// Take voters A, B and C, and learner D. Only A has entry 94 of term 30, which promotes
// D. B leads briefly, sends entry 94 of term 31 only to D, and loses its disk. Now A
// needs D's vote and C needs A's, and each is refused for an older log (refusedStaleLog).
// Only D can win, but by its own log it is a learner.
//
// The election is safe, because D needs a majority of the voters without itself. D
// leads until an entry of its term is committed, and then steps down like a leader that
// was removed. Voting for the older log instead could lose committed entries.
func (r *Raft) learnerMustCampaign() bool {
	return r.refusedStaleLog && r.leaderlessTimeouts >= learnerWaitTimeouts &&
		slices.Contains(r.membership().Learners, r.id)
}

// hasVote reports whether this member is a voter in the active configuration, or in an earlier configuration
// whose successor is not known to be committed. Earlier ones count because a leader that appended its own
// removal and was then deposed may have the only complete log (thesis, 4.2.2).
func (r *Raft) hasVote() bool {
	for n := len(r.memberships) - 1; n >= 0; n-- {
		if r.memberships[n].Membership.IsVoter(r.id) {
			return true
		}
		if r.memberships[n].Index <= r.log.committed {
			return false
		}
	}
	return false
}

// checkCandidateLog returns ReasonNone if a candidate's log is up to date (section 5.4.1). Otherwise it returns
// ReasonLogBehind, and records the rejection for learnerMustCampaign.
func (r *Raft) checkCandidateLog(m *Message) Reason {
	if r.upToDate(LogPosition{Index: m.LogIndex, Term: m.LogTerm}) {
		return ReasonNone
	}
	r.refusedStaleLog = true
	return ReasonLogBehind
}

// leaderAlive reports whether this member has heard from a leader within the minimum election timeout. If so it
// refuses votes, so that a member that was partitioned can't depose the leader (section 6, thesis 4.2.3). A
// leader considers itself alive until its quorum check fails.
func (r *Raft) leaderAlive() bool {
	return r.role == Leader || (r.leader != NoMember && r.electionTicks < r.config.ElectionTicksMin)
}

// startPreVote asks the other voters whether they would elect this member, without changing any member's term
// (thesis, section 9.6).
func (r *Raft) startPreVote() {
	r.role = PreCandidate
	r.leader = NoMember
	r.counts.PreVotes++
	r.ballots = make([]ballot, len(r.membership().Members))
	r.recordVote(r.id, true)
	const isTransfer = false
	if r.countVotes() != outcomeWon {
		r.requestVotes(KindPreVote, r.term+1, isTransfer)
		return
	}
	// This member is the only voter.
	r.startElection(isTransfer)
}

// startElection enters the next term as a candidate (section 5.2). If isTransfer is set, the leader asked for
// this election, and voters take part although that leader is alive.
//
// The candidate's own vote counts only once it is durable; see Saved.
func (r *Raft) startElection(isTransfer bool) {
	r.counts.Elections++
	r.enterTerm(r.term + 1)
	r.vote = r.id
	r.role = Candidate
	r.leader = NoMember
	r.resetElectionTimer()
	r.ballots = make([]ballot, len(r.membership().Members))
	r.requestVotes(KindRequestVote, r.term, isTransfer)
}

// requestVotes sends a vote request to every other voter.
func (r *Raft) requestVotes(kind MessageKind, term Term, isTransfer bool) {
	membership := r.membership()
	for _, member := range membership.Members {
		if member.ID == r.id || !membership.IsVoter(member.ID) {
			continue
		}
		m := Message{
			Kind: kind, To: member.ID, Term: term, Transfer: isTransfer,
			LogIndex: r.log.last, LogTerm: r.log.lastTerm(),
		}
		if kind == KindPreVote {
			r.send(m)
		} else {
			// The request describes a log that must survive a crash. Otherwise a late vote could elect this
			// member after it has lost the end of that log.
			r.sendWhenDurable(m)
		}
	}
}

// handlePreVote answers whether this member would vote for the sender.
func (r *Raft) handlePreVote(m *Message) {
	var reason Reason
	switch {
	case r.leaderAlive():
		reason = ReasonLeaderAlive
	case m.Term <= r.term:
		// The vote of the current term may be taken, and a real request would
		// ask about a later term anyway.
		reason = ReasonOldTerm
	case r.park.forked():
		// This member's log has another history than the cluster's, so it can't evaluate the candidate's log. See
		// fork.go.
		reason = r.forkedVoteRejection(m.From)
	default:
		reason = r.checkCandidateLog(m)
	}
	if reason == ReasonNone {
		r.yieldToPreCandidate(m.Term)
	}
	// A grant repeats the term that was asked about. A rejection carries this member's own term, so that a sender
	// that is behind learns it.
	reply := Message{Kind: KindPreVoteReply, To: m.From, Term: m.Term}
	if reason != ReasonNone {
		reply.Term = r.term
		reply.Reject = true
		reply.Reason = reason
	}
	r.send(reply)
}

// handleRequestVote grants at most one vote per term, and only to a candidate whose log is up to date (sections
// 5.2 and 5.4.1). It checks the log for a repeated request too.
func (r *Raft) handleRequestVote(m *Message) {
	var reason Reason
	switch {
	case r.vote != NoMember && r.vote != m.From:
		reason = ReasonVoted
	case r.vote == NoMember && r.leader != NoMember:
		// This term already has a leader, which won without this member's vote.
		reason = ReasonLeaderAlive
	case r.park.forked():
		reason = r.forkedVoteRejection(m.From)
	default:
		reason = r.checkCandidateLog(m)
	}
	if reason == ReasonNone {
		r.vote = m.From
		r.resetElectionTimer()
		r.campaignBackoff.restartWait()
	}
	if reason == ReasonLogBehind {
		// The candidate may have won its pre-vote through a member whose disk hangs, and whose vote will never
		// arrive. This member has the better log, so it must not wait for that election.
		r.campaignBackoff.endWait()
	}
	// The vote must be durable before the reply leaves, or this member could restart and vote again in the same
	// term.
	r.sendWhenDurable(Message{
		Kind: KindRequestVoteReply, To: m.From,
		Reject: reason != ReasonNone, Reason: reason,
	})
}

// handleVoteReply counts a reply to a pre-vote or to a vote request.
func (r *Raft) handleVoteReply(m *Message) {
	switch {
	case m.Kind == KindPreVoteReply && r.role == PreCandidate:
		// A granted pre-vote carries the term that was asked about. Any other term belongs to an earlier
		// attempt.
		if !m.Reject && m.Term != r.term+1 {
			return
		}
	case m.Kind == KindRequestVoteReply && r.role == Candidate:
		if m.Term != r.term {
			return
		}
		if m.Reason == ReasonVoted {
			// The vote is split. The next member to time out campaigns, and the others yield to its pre-vote.
			r.campaignBackoff.endWait()
		}
	default:
		return
	}
	r.recordVote(m.From, !m.Reject)
	r.advanceElection()
}

// recordVote records a member's vote. Only its first reply counts.
func (r *Raft) recordVote(from MemberID, granted bool) {
	for i, member := range r.membership().Members {
		if member.ID != from || r.ballots[i] != ballotPending {
			continue
		}
		r.ballots[i] = ballotRefused
		if granted {
			r.ballots[i] = ballotGranted
		}
	}
}

// countVotes returns the result of the current election or pre-vote so far.
func (r *Raft) countVotes() outcome {
	membership := r.membership()
	return tally(membership, func(id MemberID) ballot {
		for i, member := range membership.Members {
			if member.ID == id {
				return r.ballots[i]
			}
		}
		return ballotPending
	})
}

// advanceElection changes a candidate's role once its election or pre-vote is decided.
func (r *Raft) advanceElection() {
	switch r.countVotes() {
	case outcomeLost:
		r.becomeFollower(r.term, NoMember)
	case outcomeWon:
		if r.role == PreCandidate {
			const isTransfer = false
			r.startElection(isTransfer)
		} else {
			r.becomeLeader()
		}
	}
}

// becomeLeader makes this member the leader of its term, and starts replication (section 5.3).
func (r *Raft) becomeLeader() {
	// A leader's log is the reference for all history checks. See history.go.
	r.historyAccepted = true
	r.counts.Won++
	r.role = Leader
	r.leader = r.id
	r.heartbeatTicks = 0
	r.ballots = nil
	r.refusedStaleLog = false
	r.leaderlessTimeouts = 0
	r.campaignBackoff.endWait()
	r.reads = readQueue{round: r.reads.round}
	r.followers = nil
	r.trackMembers()
	r.largeAppends = nil
	r.uncommittedBytes = 0
	r.termStart = r.log.last + 1
	r.clock.restart()
	r.forwarders = nil
	// Entries of earlier terms can be committed only through an entry of this term (section 8).
	r.appendEntry(Entry{Kind: EntryNoOp})
	r.broadcastAppend()
}

// tickLeader advances a leader's timers and sends heartbeats. The leader steps down if no quorum replies
// (thesis, section 6.2).
func (r *Raft) tickLeader() {
	for i := range r.followers {
		r.followers[i].contactTicks++
		r.followers[i].lossCheckTicks++
		r.followers[i].repairBackoffTicks = max(r.followers[i].repairBackoffTicks-1, 0)
	}
	r.dropRemovedFollowers()
	r.tickTransfer()
	if !r.quorumActive() {
		r.becomeFollower(r.term, NoMember)
		return
	}
	if stepDown := r.tickDelivery(); stepDown {
		// Heartbeats reach the followers but entries don't, so let another member lead. See delivery.go.
		r.abstain()
		return
	}
	r.transferIfDiskUnhealthy()
	r.heartbeatTicks++
	if r.heartbeatTicks >= r.config.HeartbeatTicks {
		r.broadcastHeartbeat()
	}
}

// quorumActive reports whether the leader has heard from a quorum within the maximum election timeout.
func (r *Raft) quorumActive() bool {
	return r.isQuorum(func(id MemberID) bool {
		return id == r.id || r.isReachablePeer(r.follower(id))
	})
}
