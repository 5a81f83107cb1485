package raft

import (
	"slices"
	"testing"
)

// timeoutsUntilPreVote ticks a member until it starts a pre-vote, and returns how many election timeouts passed.
func timeoutsUntilPreVote(t *testing.T, r *Raft) int {
	t.Helper()
	preVotes := r.counts.PreVotes
	timeouts := 0
	for r.counts.PreVotes == preVotes {
		r.Tick()
		if r.electionTicks == 0 {
			timeouts++
		}
		if timeouts > 100 {
			t.Fatalf("the %s of term %d has not campaigned after 100 election timeouts", r.role, r.term)
		}
	}
	return timeouts
}

// winPreVote grants a pre-candidate's request, which makes it a candidate.
func winPreVote(r *Raft) {
	r.Step(Message{Kind: KindPreVoteReply, From: 2, To: 1, Term: r.term + 1})
}

// afterUnansweredElections returns a candidate whose four elections got no vote, so that its wait is the longest.
func afterUnansweredElections(t *testing.T) *Raft {
	t.Helper()
	r := newFollower(t)
	for range 4 {
		timeoutsUntilPreVote(t, r)
		winPreVote(r)
	}
	return r
}

func TestCampaignBackoffDoublesUpToEightTimeouts(t *testing.T) {
	for name, startElection := range map[string]func(*Raft){
		"candidate": winPreVote,
		"voter": func(r *Raft) {
			r.Step(Message{Kind: KindRequestVote, From: 2, To: 1, Term: r.term + 1, LogIndex: 1})
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newFollower(t)
			timeoutsUntilPreVote(t, r)
			var got []int
			for range 6 {
				startElection(r)
				got = append(got, timeoutsUntilPreVote(t, r))
			}
			if want := []int{1, 2, 4, 8, 8, 8}; !slices.Equal(got, want) {
				t.Errorf("timeouts for each election = %v, want %v", got, want)
			}
		})
	}
}

func TestCampaignBackoffRestartsOnceForTheVotersSync(t *testing.T) {
	passTimeouts := func(r *Raft, count int) {
		for want := r.leaderlessTimeouts + count; r.leaderlessTimeouts < want; {
			r.Tick()
		}
	}
	t.Run("candidate", func(t *testing.T) {
		r := afterUnansweredElections(t)
		ready, err := r.Ready(true)
		if err != nil {
			t.Fatal(err)
		}
		passTimeouts(r, 5)
		r.Saved(ready.Write.ID)
		if got := timeoutsUntilPreVote(t, r); got != 8 {
			t.Errorf("timeouts after its own vote was saved = %d, want 8", got)
		}
	})
	t.Run("voter", func(t *testing.T) {
		r := afterUnansweredElections(t)
		// The voter learns of the term before the candidate's request arrives.
		r.Step(Message{Kind: KindPreVoteReply, From: 2, To: 1, Term: r.term + 1, Reject: true})
		request := Message{Kind: KindRequestVote, From: 2, To: 1, Term: r.term, LogIndex: 1}
		passTimeouts(r, 5)
		r.Step(request)
		passTimeouts(r, 2)
		r.Step(request)
		if got := 2 + timeoutsUntilPreVote(t, r); got != 8 {
			t.Errorf("timeouts after the first copy of the request = %d, want 8", got)
		}
	})
}

func TestCampaignBackoffIgnoresFailedPreVotes(t *testing.T) {
	r := afterUnansweredElections(t)
	timeoutsUntilPreVote(t, r)
	for range 5 {
		if got := timeoutsUntilPreVote(t, r); got != 1 {
			t.Fatalf("timeouts after an unanswered pre-vote = %d, want 1", got)
		}
	}
}

func TestCampaignBackoffEndsAtASplitVote(t *testing.T) {
	for reason, want := range map[Reason]int{ReasonVoted: 1, ReasonLogBehind: 8} {
		r := afterUnansweredElections(t)
		r.Step(Message{Kind: KindRequestVoteReply, From: 2, To: 1, Term: r.term, Reject: true, Reason: reason})
		if got := timeoutsUntilPreVote(t, r); got != want {
			t.Errorf("timeouts after the refusal %q = %d, want %d", reason, got, want)
		}
	}
}

func TestCampaignBackoffYieldsToAPreCandidate(t *testing.T) {
	preVote := func(r *Raft, logIndex Index) Message {
		return Message{Kind: KindPreVote, From: 2, To: 1, Term: r.term + 1, LogIndex: logIndex, LogTerm: r.log.lastTerm()}
	}
	afterSplitVote := func() *Raft {
		r := afterUnansweredElections(t)
		r.Step(Message{Kind: KindRequestVoteReply, From: 2, To: 1, Term: r.term, Reject: true, Reason: ReasonVoted})
		return r
	}
	t.Run("once per term", func(t *testing.T) {
		r := afterSplitVote()
		var got []int
		for range 2 {
			r.Step(preVote(r, r.log.last))
			got = append(got, timeoutsUntilPreVote(t, r))
		}
		if want := []int{8, 1}; !slices.Equal(got, want) {
			t.Errorf("timeouts after each granted pre-vote = %v, want %v", got, want)
		}
	})
	t.Run("not after a refusal", func(t *testing.T) {
		r := afterSplitVote()
		r.Step(preVote(r, r.log.last-1))
		if got := timeoutsUntilPreVote(t, r); got != 1 {
			t.Errorf("timeouts after a refused pre-vote = %d, want 1", got)
		}
	})
	t.Run("not after a commit", func(t *testing.T) {
		r := afterUnansweredElections(t)
		m := appendFrom(2, r.term, 1)
		m.Commit = 2
		r.Step(m)
		timeoutsUntilPreVote(t, r)
		r.Step(preVote(r, r.log.last))
		if got := timeoutsUntilPreVote(t, r); got != 1 {
			t.Errorf("timeouts after a granted pre-vote = %d, want 1", got)
		}
	})
}

// If a candidate's sync takes longer than its wait, each of its vote requests arrives after its pre-vote for the
// next term.
func TestCampaignBackoffSkipsAbandonedElections(t *testing.T) {
	r := afterUnansweredElections(t)
	for range 3 {
		abandoned := r.term + 1
		r.Step(Message{Kind: KindPreVote, From: 2, To: 1, Term: abandoned + 1, LogIndex: 1})
		r.Step(Message{Kind: KindRequestVote, From: 2, To: 1, Term: abandoned, LogIndex: 1})
		r.Step(Message{Kind: KindPreVote, From: 2, To: 1, Term: abandoned + 2, LogIndex: 1})
		if got := timeoutsUntilPreVote(t, r); got != 1 {
			t.Errorf("timeouts for the abandoned election of term %d = %d, want 1", abandoned, got)
		}
	}
	r.Step(Message{Kind: KindRequestVote, From: 2, To: 1, Term: r.term + 2, LogIndex: 1})
	if got := timeoutsUntilPreVote(t, r); got != 8 {
		t.Errorf("timeouts for the election that follows the last pre-vote = %d, want 8", got)
	}
}

func TestCampaignBackoffEndsForTheBetterLog(t *testing.T) {
	r := afterUnansweredElections(t)
	r.Step(appendFrom(2, r.term, 1))
	r.Step(Message{Kind: KindRequestVote, From: 3, To: 1, Term: r.term + 1, LogIndex: 1, Transfer: true})
	if r.vote != NoMember {
		t.Fatalf("vote for a candidate with an older log = %s, want none", r.vote)
	}
	if got := timeoutsUntilPreVote(t, r); got != 1 {
		t.Errorf("timeouts after refusing a candidate with an older log = %d, want 1", got)
	}
}

func TestCampaignBackoffResetsOnceALeaderCommits(t *testing.T) {
	for commit, want := range map[Index]int{1: 8, 2: 1} {
		r := afterUnansweredElections(t)
		m := appendFrom(2, r.term, 1)
		m.Commit = commit
		r.Step(m)
		// The loss of a leader is always noticed within one timeout.
		if got := timeoutsUntilPreVote(t, r); got != 1 {
			t.Errorf("commit index %d: timeouts after the leader's last message = %d, want 1", commit, got)
		}
		winPreVote(r)
		if got := timeoutsUntilPreVote(t, r); got != want {
			t.Errorf("commit index %d: timeouts for the next election = %d, want %d", commit, got, want)
		}
	}
}

func TestCampaignBackoffDoesNotDelayVotes(t *testing.T) {
	r := afterUnansweredElections(t)
	r.Step(Message{Kind: KindRequestVote, From: 2, To: 1, Term: r.term + 1, LogIndex: 1})
	if r.vote != 2 {
		t.Errorf("a waiting candidate's vote in the next term = %s, want member 2", r.vote)
	}
}
