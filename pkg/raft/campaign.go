package raft

// An election takes two syncs in a row: the candidate's, and then a voter's. If all disks are slow, that exceeds
// the election timeout, and each election would be interrupted by the next. So a member waits longer for each
// election that follows a term without a commit.
//
// Only an election raises the term, and it needs a won pre-vote or a leader's request. So a partition or a lost
// quorum never lengthens the wait. The wait delays nothing but this member's next campaign: the election timer,
// leaderAlive and a leader's quorum check keep the configured timeouts.

// maxCampaignTimeouts is the most election timeouts that a member waits for one of an election's two syncs. The wait
// doubles up to this limit. Saving a vote takes two fsyncs, so an fsync must take less than about three election
// timeouts.
const maxCampaignTimeouts = 8

// campaignBackoff delays a member's next campaign while an election may still be waiting for disks.
type campaignBackoff struct {
	// allowedTimeouts is how many election timeouts the current term's election got: 1, 2, 4 or 8. It is 0 until
	// the first change of term.
	allowedTimeouts int
	// remainingTimeouts is how many of them have yet to pass.
	remainingTimeouts int
	// restarted is set once restartWait has taken effect in the current term.
	restarted bool
	// yielded is set once yieldToPreCandidate must not start another wait in the current term.
	yielded bool
	// preVotedTerm is the latest term for which this member has granted a pre-vote.
	preVotedTerm Term
}

// enterTerm moves this member to a later term, and starts the wait for that term's election. Voters wait as the
// candidate does, because their campaigns would interrupt the election too.
//
// No member waits for an election that is already abandoned: a pre-vote for a still later term came first. A
// candidate whose sync takes longer than its own wait abandons each of its elections like that. Waits for them would
// never end, and would keep a quorum with fast disks from electing a leader.
func (r *Raft) enterTerm(term Term) {
	b := &r.campaignBackoff
	if b.allowedTimeouts == 0 || r.hasCommittedInTerm() {
		b.allowedTimeouts = 1
	} else {
		b.allowedTimeouts = min(2*b.allowedTimeouts, maxCampaignTimeouts)
	}
	b.remainingTimeouts = b.allowedTimeouts
	b.restarted = false
	b.yielded = false
	if isAbandoned := term < b.preVotedTerm; isAbandoned {
		b.endWait()
		b.yielded = true
	}
	r.term = term
	r.vote = NoMember
}

// yieldToPreCandidate records that this member grants a pre-vote. In a term without a commit, it also starts a wait.
//
// The candidate's request arrives only after its sync. If that takes longer than an election timeout, this member
// would meanwhile campaign for the same term, and every election would end in a split vote. A member yields once
// per term, so that a pre-candidate that can't win doesn't keep it from campaigning.
func (r *Raft) yieldToPreCandidate(askedTerm Term) {
	b := &r.campaignBackoff
	b.preVotedTerm = max(b.preVotedTerm, askedTerm)
	if b.yielded || r.hasCommittedInTerm() {
		return
	}
	b.remainingTimeouts = b.allowedTimeouts
	b.yielded = true
}

// hasCommittedInTerm reports whether this member knows that an entry of the current term is committed.
func (r *Raft) hasCommittedInTerm() bool {
	term, _ := r.log.term(r.log.committed)
	return term == r.term
}

// countTimeout records that an election timeout has passed.
func (b *campaignBackoff) countTimeout() { b.remainingTimeouts = max(b.remainingTimeouts-1, 0) }

// restartWait restarts a running wait, once per term, when the candidate's sync has ended and the voters' syncs
// begin. Each of the two syncs thus gets the whole wait.
func (b *campaignBackoff) restartWait() {
	if b.isWaiting() && !b.restarted {
		b.remainingTimeouts = b.allowedTimeouts
		b.restarted = true
	}
}

// endWait lets this member campaign at its next election timeout, because waiting can't help the election.
func (b *campaignBackoff) endWait() { b.remainingTimeouts = 0 }

// isWaiting reports whether the current term's election still has time.
func (b *campaignBackoff) isWaiting() bool { return b.remainingTimeouts > 0 }
