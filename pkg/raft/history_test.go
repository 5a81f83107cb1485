package raft

import "testing"

// checkingLeader returns the leader of term 1 with a committed log up to 6. Member 2 has passed its history check.
// The leader has just begun to track member 3, and its first messages to that member are lost.
func checkingLeader(t *testing.T) *Raft {
	t.Helper()
	r := leaderWithLog(t, 6)
	r.config.Chain = indexChain{}
	r.Step(heartbeatReply(r, 2))
	r.newSession(r.follower(3), 3)
	drain(t, r)
	return r
}

// offerFrom3 returns a reply in which member 3 offers an entry.
func offerFrom3(r *Raft, offer History, commit Index) Message {
	reply := heartbeatReply(r, 3)
	reply.History = offer
	reply.Commit = commit
	return reply
}

func wantCheck(t *testing.T, r *Raft, want HistoryState) {
	t.Helper()
	m := Message{Kind: KindHeartbeat, To: 3}
	r.addHistoryResult(&m)
	if m.History.State != want {
		t.Fatalf("the leader tells member 3 %+v, want state %d", m.History, want)
	}
}

func TestHistoryCheckResumesAfterOffer(t *testing.T) {
	withoutChain := historyAt(HistoryUnchecked, 4, 1)
	withoutChain.Chain = 0
	for _, offer := range []History{historyAt(HistoryUnchecked, 4, 1), withoutChain} {
		r := checkingLeader(t)
		got := replyTo(t, r, offerFrom3(r, offer, 4))
		if got.Kind != KindAppendEntries || got.LogIndex != 4 || got.History.State != HistoryShared {
			t.Errorf("reply to %+v = %+v, want the entries after 4, and a shared history", offer, got)
		}
	}
}

func TestHistoryCheckIgnoresLateOffer(t *testing.T) {
	r := checkingLeader(t)
	replyTo(t, r, offerFrom3(r, historyAt(HistoryUnchecked, 4, 1), 4))
	r.Step(offerFrom3(r, historyAt(HistoryUnchecked, 9, 1), 4))
	wantCheck(t, r, HistoryShared)
}

func TestHistoryCheckResendsNoAcknowledgedEntry(t *testing.T) {
	r := checkingLeader(t)
	r.follower(3).match = 5
	if got := replyTo(t, r, offerFrom3(r, historyAt(HistoryUnchecked, 4, 1), 4)); got.LogIndex != 5 {
		t.Errorf("reply = %+v, want the entries after 5", got)
	}
}

func TestLeaderWithoutChainMakesNoCheck(t *testing.T) {
	r := leaderWithLog(t, 6)
	r.Step(offerFrom3(r, History{State: HistoryForked}, 0))
	if got := r.follower(3).history; got != (historyCheck{}) {
		t.Errorf("the check of member 3 = %+v, want none", got)
	}
}

func TestHistoryCheckIgnoresRejectionOfEarlierTerm(t *testing.T) {
	r := checkingLeader(t)
	rejection := heartbeatReply(r, 3)
	rejection.Reject = true
	rejection.Reason = ReasonOldTerm
	r.Step(rejection)
	wantCheck(t, r, HistoryUnchecked)
}

func TestHistoryCheckAsksOnceForEarlierOffer(t *testing.T) {
	r := checkingLeader(t)
	uncommitted := offerFrom3(r, historyAt(HistoryUnchecked, 9, 1), 4)
	want := History{State: HistoryUnchecked, Entry: LogPosition{Index: 6, Term: 1}}
	if got := replyTo(t, r, uncommitted); got.History != want {
		t.Fatalf("reply = %+v, want %+v", got.History, want)
	}
	r.Step(uncommitted)
	if sent := takeMessages(t, r); len(sent) > 0 {
		t.Errorf("replies to the same offer = %+v, want none", sent)
	}
}

func TestHistoryCheckSendsSnapshotForCompactedOffer(t *testing.T) {
	r := checkingLeader(t)
	r.SnapshotSaved(r.SnapshotMeta(6), 6)
	if got := replyTo(t, r, offerFrom3(r, historyAt(HistoryUnchecked, 4, 1), 4)); got.Kind != KindInstallSnapshot {
		t.Errorf("reply = %+v, want a snapshot", got)
	}
}

func TestHistoryCheckLeavesSnapshotInFlight(t *testing.T) {
	r := checkingLeader(t)
	r.SnapshotSaved(r.SnapshotMeta(6), 6)
	r.sendSnapshot(r.follower(3))
	if sent := takeMessages(t, r); sent[0].History.State != HistoryUnchecked {
		t.Errorf("snapshot = %+v, want one that asks for an offer", sent[0])
	}
	r.Step(offerFrom3(r, historyAt(HistoryUnchecked, 4, 1), 4))
	if sent := takeMessages(t, r); len(sent) > 0 {
		t.Errorf("replies to the offer = %+v, want no second snapshot", sent)
	}
	wantCheck(t, r, HistoryShared)
}

// Member 3 offers entry 7, which the leader's disk doesn't have yet.
func TestHistoryCheckWaitsForLeadersChainHash(t *testing.T) {
	for name, test := range map[string]struct {
		chain        uint64
		passedBefore bool
		want         HistoryState
	}{
		"with a chain hash":    {chainAt(7), false, HistoryUnchecked},
		"without a chain hash": {0, false, HistoryShared},
		"passed before":        {chainAt(7), true, HistoryShared},
	} {
		t.Run(name, func(t *testing.T) {
			r := checkingLeader(t)
			r.follower(3).history.passedBefore = test.passedBefore
			proposeCommand(r)
			offer := historyAt(HistoryUnchecked, 7, 1)
			offer.Chain = test.chain
			r.Step(offerFrom3(r, offer, 6))
			wantCheck(t, r, test.want)
		})
	}
}

func TestReadWaitsForHistoryCheck(t *testing.T) {
	for name, test := range map[string]struct {
		from MemberID
		boot uint64
		want Reason
	}{
		"checked":             {2, 2, ReasonNone},
		"without boot number": {2, 0, ReasonNone},
		"restarted":           {2, 7, ReasonNotReady},
		"unchecked":           {3, 3, ReasonNotReady},
	} {
		t.Run(name, func(t *testing.T) {
			read := Message{Kind: KindReadIndex, From: test.from, To: 1, Boot: test.boot, Reads: []RequestID{{Sequence: 1}}}
			if got := replyTo(t, checkingLeader(t), read); got.Reason != test.want || got.History != (History{}) {
				t.Errorf("reply = %+v, want %q and no step of a history check", got, test.want)
			}
		})
	}
}

// forkedReply returns the reply of member 3 once it knows of its fork.
func forkedReply(r *Raft, minSnapshotIndex Index) Message {
	reply := offerFrom3(r, History{State: HistoryForked}, 0)
	reply.Parked = true
	reply.LogIndex = minSnapshotIndex
	return reply
}

func TestForkRepairUsesCommitIndexOfFirstReply(t *testing.T) {
	r := checkingLeader(t)
	r.SnapshotSaved(r.SnapshotMeta(5), 0)
	r.Step(forkedReply(r, 0))
	wantCheck(t, r, HistoryForked)
	if r.SnapshotWanted() {
		t.Fatal("SnapshotWanted() = true before the member has saved its backup, want false")
	}
	r.Step(forkedReply(r, 1))
	if sent := takeMessages(t, r); len(sent) > 0 || !r.SnapshotWanted() {
		t.Fatalf("sent %+v, SnapshotWanted() = %t; want no snapshot from before index 6", sent, r.SnapshotWanted())
	}
	// The log grows while the snapshot is written. That must not outdate the snapshot.
	proposeCommand(r)
	acceptAll(t, r, 2)
	r.SnapshotSaved(r.SnapshotMeta(6), 0)
	if got := replyTo(t, r, forkedReply(r, 1)); got.Kind != KindInstallSnapshot {
		t.Errorf("reply = %+v, want a snapshot", got)
	}
}

// Member 3 has acknowledged entry 7, and then accepts a wrong verdict. Its repair takes it back to entry 6. The
// acknowledgement arrives both before and after the member's report of its fork.
func TestForkRepairVoidsAcknowledgements(t *testing.T) {
	r := checkingLeader(t)
	proposeCommand(r)
	write := takeReady(t, r, true).Write
	acknowledgement := heartbeatReply(r, 3)
	acknowledgement.Kind = KindAppendEntriesReply
	acknowledgement.LogIndex = 7
	r.Step(acknowledgement)
	r.Step(forkedReply(r, 0))
	r.Step(acknowledgement)
	r.Saved(write.ID)
	if got := r.Status().Committed; got != 6 {
		t.Errorf("commit index = %d, want 6", got)
	}
}

func TestForkRepairHonoursMembersMinimum(t *testing.T) {
	r := checkingLeader(t)
	r.SnapshotSaved(r.SnapshotMeta(6), 0)
	r.Step(forkedReply(r, 7))
	if sent := takeMessages(t, r); len(sent) > 0 {
		t.Errorf("the leader sent %+v, want no snapshot from before index 7", sent)
	}
}

// suspectFrom3 returns a reply from term 5, in which member 3 offers a committed entry that the leader lacks.
func suspectFrom3(r *Raft, index Index) Message {
	reply := offerFrom3(r, historyAt(HistoryUnchecked, index, 5), index)
	reply.Term = 5
	reply.Reject = true
	reply.Reason = ReasonOldTerm
	return reply
}

func TestSuspectedForkNeedsRoundThatBeganLater(t *testing.T) {
	r := checkingLeader(t)
	for _, index := range []Index{8, 9} {
		earlier := heartbeatReply(r, 2)
		r.Step(suspectFrom3(r, index))
		r.Step(earlier)
		r.Step(suspectFrom3(r, index))
		if got := r.follower(3).history.result.Entry.Index; got == index {
			t.Fatalf("a reply to an earlier heartbeat has confirmed the fork at %d", index)
		}
		r.Step(heartbeatReply(r, 2))
		r.Step(suspectFrom3(r, index))
		if got, want := r.follower(3).history.result, historyAt(HistoryForked, index, 5); got != want {
			t.Fatalf("result = %+v, want %+v", got, want)
		}
	}
}

func TestSuspectedForkNeedsCommitInLeadersTerm(t *testing.T) {
	r := checkingLeader(t)
	r.enterTerm(2)
	r.becomeLeader()
	r.Step(suspectFrom3(r, 9))
	r.Step(heartbeatReply(r, 2))
	r.Step(suspectFrom3(r, 9))
	wantCheck(t, r, HistoryUnchecked)
}

func TestLeaderStepsDownWithoutSuspicion(t *testing.T) {
	for name, change := range map[string]func(r *Raft, m *Message){
		"shared entry":          func(_ *Raft, m *Message) { m.History = historyAt(HistoryUnchecked, 4, 1) },
		"no offer":              func(_ *Raft, m *Message) { m.History.State = HistoryNone },
		"leader without checks": func(r *Raft, _ *Message) { r.config.Chain = nil },
		"unknown member":        func(_ *Raft, m *Message) { m.From = 9 },
	} {
		t.Run(name, func(t *testing.T) {
			r := checkingLeader(t)
			reply := suspectFrom3(r, 9)
			change(r, &reply)
			r.Step(reply)
			if r.role != Follower || r.term != 5 {
				t.Errorf("role = %v in term %d, want a follower in term 5", r.role, r.term)
			}
		})
	}
}

func TestVoteReplyOfLaterTerm(t *testing.T) {
	for name, test := range map[string]struct {
		member func(t *testing.T) *Raft
		want   Term
	}{
		"leader":                {checkingLeader, 1},
		"leader without checks": {leaderOf3, 5},
		"follower":              {func(t *testing.T) *Raft { return followerWithLog(t, 1, 2, 2) }, 1},
		"follower without leader": {func(t *testing.T) *Raft {
			r := followerWithLog(t, 1, 2, 2)
			r.becomeFollower(1, NoMember)
			return r
		}, 5},
	} {
		t.Run(name, func(t *testing.T) {
			r := test.member(t)
			r.Step(Message{Kind: KindRequestVoteReply, From: 3, To: 1, Term: 5, Reject: true})
			if r.term != test.want {
				t.Errorf("term = %d, want %d", r.term, test.want)
			}
		})
	}
}
