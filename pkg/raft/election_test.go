package raft

import "testing"

func TestCandidateCountsOnlyVotesOfItsTerm(t *testing.T) {
	// The candidate is in term 2, and needs one more vote.
	for voteTerm, want := range map[Term]Role{1: Candidate, 2: Leader, 3: Follower} {
		r := newFollower(t)
		for range 2 {
			timeoutsUntilPreVote(t, r)
			winPreVote(r)
			drain(t, r)
		}
		r.Step(Message{Kind: KindRequestVoteReply, From: 2, To: 1, Term: voteTerm})
		if got := r.Status().Role; got != want {
			t.Errorf("role after a vote of term %d = %v, want %v", voteTerm, got, want)
		}
	}
}
