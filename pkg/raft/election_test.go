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

// TestOnlyAHealthyVoterCampaigns checks each condition of mayCampaign with each of its callers.
func TestOnlyAHealthyVoterCampaigns(t *testing.T) {
	// receiveCommand gives the follower an entry that it hasn't written yet.
	receiveCommand := func(r *Raft) {
		r.Step(Message{
			Kind: KindAppendEntries, From: 2, To: 1, Term: 1, LogIndex: 2, LogTerm: 1, Session: 1,
			Entries: []Entry{{Index: 3, Term: 1, Kind: EntryCommand, Data: []byte("x")}},
		})
	}
	demote := func(t *testing.T, r *Raft, commit Index) {
		next := *r.membership()
		next.Voters, next.Learners = []MemberID{2, 3}, []MemberID{1}
		r.Step(Message{
			Kind: KindAppendEntries, From: 2, To: 1, Term: 1, LogIndex: 2, LogTerm: 1, Session: 1, Commit: commit,
			Entries: []Entry{{Index: 3, Term: 1, Kind: EntryMembership, Membership: &next}},
		})
		drain(t, r)
	}
	members := map[string]struct {
		prepare   func(t *testing.T, r *Raft)
		campaigns bool
	}{
		"a healthy voter": {func(*testing.T, *Raft) {}, true},
		"a faulty voter": {func(_ *testing.T, r *Raft) {
			r.faulty, r.watermark = true, LogPosition{Index: 9, Term: 1}
		}, false},
		"a parked voter":                  {func(_ *testing.T, r *Raft) { r.park.stuck = true }, false},
		"a voter with an unwritten entry": {func(_ *testing.T, r *Raft) { receiveCommand(r) }, true},
		"a voter with an unwritable entry": {func(_ *testing.T, r *Raft) {
			receiveCommand(r)
			r.SetSpace(SpaceFull)
		}, false},
		"a voter with a stalled disk": {func(t *testing.T, r *Raft) {
			receiveCommand(r)
			takeReady(t, r, true)
			for range r.config.StallTicks + 1 {
				r.Tick()
				r.Step(heartbeat(1, History{}))
			}
		}, false},
		"a voter whose demotion is uncommitted": {func(t *testing.T, r *Raft) { demote(t, r, 2) }, true},
		"a learner":                             {func(t *testing.T, r *Raft) { demote(t, r, 3) }, false},
		"a learner in a stuck election": {func(t *testing.T, r *Raft) {
			demote(t, r, 3)
			r.refusedStaleLog, r.leaderlessTimeouts = true, learnerWaitTimeouts
		}, true},
	}
	triggers := map[string]func(r *Raft){
		"TimeoutNow": func(r *Raft) { r.Step(Message{Kind: KindTimeoutNow, From: 2, To: 1, Term: 1}) },
		"an election timeout": func(r *Raft) {
			for range r.config.ElectionTicksMax {
				r.Tick()
			}
		},
	}
	for member, test := range members {
		for trigger, fire := range triggers {
			t.Run(member+" after "+trigger, func(t *testing.T) {
				r := followerWithLog(t, 1, 2, 2)
				test.prepare(t, r)
				if r.role != Follower || r.leader != 2 {
					t.Fatalf("it starts as a %v with the leader %v, want a follower of 2", r.role, r.leader)
				}
				fire(r)
				if got := r.role != Follower; got != test.campaigns {
					t.Errorf("role = %v, want a campaign: %t", r.role, test.campaigns)
				}
			})
		}
	}
}
