package raft

import "testing"

// forkedFollower returns a follower with entries up to 10 of term 2, which has applied 8 of them and knows of its fork.
func forkedFollower(t *testing.T) *Raft {
	t.Helper()
	r := followerWithLog(t, 2, 10, 8)
	replyTo(t, r, heartbeat(2, historyAt(HistoryForked, 8, 2)))
	wantParked(t, r, ParkForked)
	return r
}

// The member has entries up to 10 of term 2, and 8 of them are committed.
func TestForkProofs(t *testing.T) {
	appendAfter := func(term Term, prev LogPosition, entries ...Entry) Message {
		return Message{Kind: KindAppendEntries, Term: term, LogIndex: prev.Index, LogTerm: prev.Term, Entries: entries}
	}
	snapshot := func(index Index, term Term, chain uint64) Message {
		m := snapshotFrom2(newFollower(t), index, term)
		m.Term = 3
		m.Snapshot.ChainHash = chain
		return m
	}
	noOp := func(index Index) Entry { return Entry{Index: index, Term: 3, Kind: EntryNoOp} }
	beyondLog := History{State: HistoryForked, Entry: LogPosition{Index: 11}}
	reply := Message{Kind: KindHeartbeatReply, Term: 2, History: historyAt(HistoryForked, 8, 2)}
	otherChain := historyAt(HistoryForked, 8, 2)
	otherChain.Chain++
	for name, test := range map[string]struct {
		message Message
		want    ParkCause
	}{
		"verdict":                       {heartbeat(2, historyAt(HistoryForked, 8, 2)), ParkForked},
		"verdict on another chain":      {heartbeat(2, otherChain), ParkNone},
		"verdict on another term":       {heartbeat(2, historyAt(HistoryForked, 8, 1)), ParkNone},
		"verdict on no entry":           {heartbeat(2, historyAt(HistoryForked, 0, 0)), ParkNone},
		"verdict beyond the log":        {heartbeat(2, beyondLog), ParkNone},
		"earlier term, not last entry":  {heartbeat(1, historyAt(HistoryForked, 8, 2)), ParkNone},
		"earlier term, last entry":      {heartbeat(1, historyAt(HistoryForked, 10, 2)), ParkForked},
		"reply of a forked member":      {reply, ParkNone},
		"append after a committed term": {appendAfter(3, LogPosition{8, 3}), ParkForked},
		"append over a committed entry": {appendAfter(3, LogPosition{7, 2}, noOp(8)), ParkForked},
		"append over uncommitted entry": {appendAfter(3, LogPosition{8, 2}, noOp(9)), ParkNone},
		"append of a deposed leader":    {appendAfter(1, LogPosition{8, 1}), ParkNone},
		"snapshot of another term":      {snapshot(8, 3, 0), ParkForked},
		"snapshot of another chain":     {snapshot(8, 2, chainAt(8)+1), ParkForked},
		"snapshot without a chain":      {snapshot(8, 2, 0), ParkNone},
		"snapshot over uncommitted":     {snapshot(9, 3, chainAt(9)+1), ParkNone},
		"read index of another term":    {Message{Kind: KindReadIndexReply, Term: 3, LogIndex: 8}, ParkForked},
		"refused read":                  {Message{Kind: KindReadIndexReply, Term: 3, LogIndex: 8, Reject: true}, ParkNone},
	} {
		t.Run(name, func(t *testing.T) {
			r := followerWithLog(t, 2, 10, 8)
			test.message.From = 2
			test.message.To = 1
			r.Step(test.message)
			wantParked(t, r, test.want)
		})
	}
}

// A member that has only voted in a later term has helped no later leader to commit.
func TestVerdictFromTermOfLastEntryNeedsNoConfirmation(t *testing.T) {
	r := followerWithLog(t, 2, 10, 8)
	r.becomeFollower(3, NoMember)
	r.Step(heartbeat(2, historyAt(HistoryForked, 8, 2)))
	wantParked(t, r, ParkForked)
}

func TestForkProofInCompactedLog(t *testing.T) {
	for term, want := range map[Term]ParkCause{1: ParkNone, 2: ParkNone, 3: ParkForked} {
		r := followerWithLog(t, 2, 10, 8)
		r.SnapshotSaved(r.SnapshotMeta(8), 8)
		r.Step(Message{Kind: KindAppendEntries, From: 2, To: 1, Term: 3, LogIndex: 5, LogTerm: term})
		if got := r.Parked(); got != want {
			t.Errorf("after an append behind an entry of term %d: Parked() = %q, want %q", term, got, want)
		}
	}
}

// The member's own chain hash is unknown until the entry is durable.
func TestUnsavedEntryProvesNoFork(t *testing.T) {
	r := followerWithLog(t, 2, 1, 1)
	r.Step(appendFrom(2, 2, 3))
	snapshot := snapshotFrom2(r, 4, 2)
	snapshot.Snapshot.ChainHash = chainAt(4) + 1
	r.Step(snapshot)
	wantParked(t, r, ParkNone)
}

// compactedChain is the ChainReader of a storage that has just compacted its whole log.
type compactedChain struct{}

func (compactedChain) ChainHash(Index) (uint64, bool) { return 1, false }

func TestUnknownEntryProvesNoFork(t *testing.T) {
	r := followerWithLog(t, 2, 10, 8)
	r.config.Chain = compactedChain{}
	if r.chainDiffers(LogPosition{Index: 8, Term: 2}, chainAt(8)) {
		t.Error("chainDiffers() = true for a compacted entry, want false")
	}
	if r.termDiffers(LogPosition{Index: 11, Term: 2}) {
		t.Error("termDiffers() = true beyond the log, want false")
	}
}

// The member has lost its entries of term 3, so only its watermark shows that it has followed a later leader.
func TestFaultyMemberWantsVerdictOnItsWatermark(t *testing.T) {
	r := followerWithLog(t, 1, 5, 5)
	r.enterTerm(3)
	r.faulty = true
	r.watermark = LogPosition{Index: 9, Term: 3}
	offer := replyTo(t, r, heartbeat(2, historyAt(HistoryForked, 5, 1)))
	wantParked(t, r, ParkNone)
	if offer.History.Entry != r.watermark || offer.Commit != 9 {
		t.Fatalf("reply = %+v, want an offer of the watermark", offer)
	}
	verdict := offer.History
	verdict.State = HistoryForked
	r.Step(heartbeat(2, verdict))
	wantParked(t, r, ParkForked)
}

// The entries of term 2 are not durable yet, so the member is still faulty.
func TestFaultyMemberJudgesByLogBeyondWatermark(t *testing.T) {
	r := newFollower(t)
	r.faulty = true
	r.watermark = LogPosition{Index: 9, Term: 1}
	r.Step(appendFrom(2, 2, 3))
	if r.upToDate(r.watermark) {
		t.Error("upToDate(watermark) = true with a log of a later term, want false")
	}
}

func TestWatermarkCountsOnlyOnFaultyMember(t *testing.T) {
	r := newFollower(t)
	r.watermark = LogPosition{Index: 9, Term: 1}
	if !r.upToDate(r.logEnd()) {
		t.Error("upToDate(logEnd()) = false, want true")
	}
}

func TestHistoryOffer(t *testing.T) {
	unchecked := func(upperLimit Index) Message { return heartbeat(2, historyAt(HistoryUnchecked, upperLimit, 2)) }
	earlierBoot := heartbeat(2, History{State: HistoryShared})
	earlierBoot.Boot = 7
	for name, test := range map[string]struct {
		message Message
		want    Index
	}{
		"last entry":                 {unchecked(0), 10},
		"upper limit":                {unchecked(9), 9},
		"at least the commit index":  {unchecked(5), 8},
		"result for an earlier boot": {earlierBoot, 10},
		"outdated verdict":           {heartbeat(2, historyAt(HistoryForked, 9, 1)), 10},
		"earlier term":               {heartbeat(1, History{State: HistoryUnchecked}), 8},
	} {
		t.Run(name, func(t *testing.T) {
			got := replyTo(t, followerWithLog(t, 2, 10, 8), test.message)
			if want := historyAt(HistoryUnchecked, test.want, 2); got.History != want || got.Commit != 8 {
				t.Errorf("offer = %+v with commit index %d, want %+v with 8", got.History, got.Commit, want)
			}
		})
	}
}

func TestMemberWithoutChainMakesNoOffer(t *testing.T) {
	r := newFollower(t)
	if got := replyTo(t, r, heartbeat(1, History{State: HistoryUnchecked})); got.History != (History{}) {
		t.Errorf("reply = %+v, want no offer", got)
	}
}

func TestForkDropsUnsentWork(t *testing.T) {
	r := divergedFollower(t)
	r.Step(snapshotFrom2(r, 6, 1))
	r.Step(heartbeat(1, historyAt(HistoryForked, 8, 1)))
	w := takeReady(t, r, true).Write
	if w.Snapshot != nil || len(w.Messages) > 0 {
		t.Errorf("Write = %+v, want no snapshot and no acknowledgement", w)
	}
	if got := r.Status().Counts.Parked; got != 2 {
		t.Errorf("Counts.Parked = %d, want 2", got)
	}
}

// A verdict of an earlier term doesn't make its receiver a follower by itself.
func TestForkEndsCampaign(t *testing.T) {
	r := followerWithLog(t, 2, 10, 8)
	timeoutsUntilPreVote(t, r)
	r.Step(heartbeat(1, historyAt(HistoryForked, 10, 2)))
	if sent := takeMessages(t, r); r.role != Follower || hasKind(sent, KindPreVote) {
		t.Errorf("the forked %v sent %+v, want a follower that asks for no vote", r.role, sent)
	}
}

func TestForkKeepsCurrentLeader(t *testing.T) {
	r := followerWithLog(t, 2, 10, 8)
	verdict := heartbeat(1, historyAt(HistoryForked, 10, 2))
	verdict.From = 3
	r.Step(verdict)
	wantParked(t, r, ParkForked)
	if got, _ := r.Leader(); got != 2 {
		t.Errorf("Leader() = %v, want member 2", got)
	}
}

func TestForkedMemberDelaysRejectionOfEarlierTerm(t *testing.T) {
	r := forkedFollower(t)
	for range forkQuietTimeouts*r.config.ElectionTicksMax - 1 {
		r.Tick()
	}
	r.Step(heartbeat(1, History{}))
	if sent := takeMessages(t, r); len(sent) > 0 {
		t.Errorf("the member sent %+v, want nothing yet", sent)
	}
	r.Tick()
	if got := replyTo(t, r, heartbeat(1, History{})); got.Reason != ReasonOldTerm {
		t.Errorf("reply = %+v, want %q", got, ReasonOldTerm)
	}
}

func TestForkedMemberVotesForItsLatestLeader(t *testing.T) {
	r := forkedFollower(t)
	replyTo(t, r, Message{Kind: KindHeartbeat, From: 3, To: 1, Term: 3})
	for candidate, want := range map[MemberID]Reason{2: ReasonParked, 3: ReasonNone} {
		request := Message{Kind: KindRequestVote, From: candidate, To: 1, Term: r.term + 1, Transfer: true}
		if got := replyTo(t, r, request).Reason; got != want {
			t.Errorf("vote for member %d = %q, want %q", candidate, got, want)
		}
	}
}

func TestForkedMemberSavesBackupBeforeRepair(t *testing.T) {
	r := followerWithLog(t, 2, 10, 8)
	r.ForkBackupSaved() // A late report, which must not count for the next fork.
	if r.ForkBackupDue() || r.park.fork.backupSaved {
		t.Fatal("a member without a fork has a backup that is due or saved")
	}
	r = forkedFollower(t)
	if got := replyTo(t, r, snapshotFrom2(r, 3, 2)); got.LogIndex != 0 || r.log.last != 10 {
		t.Fatalf("reply = %+v with a log up to %d, want no request for a snapshot and a log up to 10", got, r.log.last)
	}
	r.ForkBackupSaved()
	if got := replyTo(t, r, heartbeat(2, History{})); got.LogIndex != 1 || r.ForkBackupDue() {
		t.Errorf("reply = %+v, ForkBackupDue() = %t; want a request for any snapshot, and false", got, r.ForkBackupDue())
	}
}

func TestForkBackupWaitsForCommittedEntries(t *testing.T) {
	for _, isStuck := range []bool{false, true} {
		r := followerWithLog(t, 2, 10, 8)
		commit := heartbeat(2, History{})
		commit.Commit = 10
		r.Step(commit)
		r.Step(heartbeat(2, historyAt(HistoryForked, 10, 2)))
		if isStuck {
			r.StateStuck()
		}
		for _, step := range []string{"before they are handed out", "before they are applied"} {
			if got := r.ForkBackupDue(); got != isStuck {
				t.Errorf("stuck %t, %s: ForkBackupDue() = %t, want %t", isStuck, step, got, isStuck)
			}
			takeReady(t, r, true)
		}
	}
}

// The state machine doesn't have the snapshot yet, so a backup would lack its entries.
func TestForkBackupWaitsForInstall(t *testing.T) {
	r := followerWithLog(t, 2, 10, 8)
	r.Step(snapshotFrom2(r, 20, 2))
	r.Step(Message{Kind: KindAppendEntries, From: 3, To: 1, Term: 3, LogIndex: 20, LogTerm: 3})
	wantParked(t, r, ParkForked)
	if r.ForkBackupDue() {
		t.Error("ForkBackupDue() = true while a snapshot awaits its Write, want false")
	}
}

func TestMemberSendsHashesOnlyAfterItsCheck(t *testing.T) {
	r := newFollower(t)
	r.config.Chain = indexChain{}
	for _, isChecked := range []bool{false, true} {
		if isChecked {
			replyTo(t, r, heartbeat(1, History{State: HistoryShared}))
		}
		reportHash(r, hashReport{1, 1, 1})
		if got := hasKind(takeMessages(t, r), KindStateHash); got != isChecked {
			t.Errorf("checked %t: hash sent = %t, want %t", isChecked, got, isChecked)
		}
	}
}
