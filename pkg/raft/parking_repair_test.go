package raft

import "testing"

// divergedFollower returns a follower with entries up to 10, which has applied 8 of them and is parked since index 4.
func divergedFollower(t *testing.T) *Raft {
	t.Helper()
	r := followerWithLog(t, 1, 10, 8)
	parkAt(t, r, 4)
	drain(t, r)
	return r
}

func TestRepairRequest(t *testing.T) {
	majorityHash := StateHash{Index: 4, Sum: [32]byte{1}}
	for name, test := range map[string]struct {
		change    func(r *Raft)
		wantIndex Index
		wantHash  StateHash
	}{
		"state differs": {func(*Raft) {}, 4, majorityHash},
		"majority's hash lost with the log": {change: func(r *Raft) {
			r.SnapshotSaved(r.SnapshotMeta(6), 6)
			r.park = loadParkState(&HardState{Parked: true})
		}},
		"snapshot awaits adoption": {change: func(r *Raft) { r.Step(snapshotFrom2(r, 6, 1)) }},
	} {
		t.Run(name, func(t *testing.T) {
			r := divergedFollower(t)
			test.change(r)
			r.Step(heartbeat(1, History{}))
			got := takeReady(t, r, false).Messages[0]
			if !got.Parked || got.LogIndex != test.wantIndex || got.State != test.wantHash {
				t.Errorf("reply = %+v, want parked, with index %d and hash %v", got, test.wantIndex, test.wantHash)
			}
		})
	}
}

// The leader's state may have been wrong too, before the index at which a majority agreed.
func TestRepairRefusesSnapshotFromBeforeParking(t *testing.T) {
	r := divergedFollower(t)
	r.Step(snapshotFrom2(r, 3, 1))
	drain(t, r)
	wantParked(t, r, ParkDiffers)
}

func TestAdoptionBeyondCommitIndex(t *testing.T) {
	r := divergedFollower(t)
	r.Step(snapshotFrom2(r, 10, 1))
	takeReady(t, r, true)
	if s := r.Status(); s.Committed != 10 || s.SnapshotIndex != 10 || s.Base != 10 {
		t.Errorf("commit index %d, snapshot at %d, base %d; want 10 for each", s.Committed, s.SnapshotIndex, s.Base)
	}
	r.Applied(8) // A late report about the wrong state.
	wantParked(t, r, ParkRestoring)
	r.Applied(10)
	wantParked(t, r, ParkNone)
}

func TestAdoptionWaitsForItsLastEntry(t *testing.T) {
	r := divergedFollower(t)
	r.Step(Message{
		Kind: KindAppendEntries, From: 2, To: 1, Term: 1, LogIndex: 10, LogTerm: 1,
		Entries: []Entry{{Index: 11, Term: 1, Kind: EntryNoOp}},
	})
	r.Step(snapshotFrom2(r, 11, 1))
	wantEntriesThenAdoption(t, r)
}

func TestAdoptionWaitsForTruncation(t *testing.T) {
	r := divergedFollower(t)
	r.Step(Message{
		Kind: KindAppendEntries, From: 2, To: 1, Term: 2, LogIndex: 9, LogTerm: 1,
		Entries: []Entry{{Index: 10, Term: 2, Kind: EntryNoOp}},
	})
	r.Step(snapshotFrom2(r, 6, 1))
	wantEntriesThenAdoption(t, r)
}

// wantEntriesThenAdoption checks that a Write with one entry precedes the Write that adopts a snapshot.
func wantEntriesThenAdoption(t *testing.T, r *Raft) {
	t.Helper()
	first := takeReady(t, r, true).Write
	if first.Snapshot != nil || len(first.Entries) != 1 {
		t.Fatalf("first Write = %+v, want one entry and no snapshot", first)
	}
	r.Saved(first.ID)
	if second := takeReady(t, r, true).Write; second == nil || !second.KeepLog {
		t.Errorf("second Write = %+v, want an adoption", second)
	}
}

// The driver drops the batches that it had not applied before the adoption, and never reports them.
func TestAdoptionForgetsUnappliedBatches(t *testing.T) {
	r := followerWithLog(t, 1, 10, 4)
	r.config.MaxApplyBytes = 1
	commit := heartbeat(1, History{})
	commit.Commit = 10
	r.Step(commit)
	for range maxApplyBatches {
		takeReady(t, r, true)
	}
	parkAt(t, r, 4)
	r.Step(snapshotFrom2(r, 4, 1))
	if reapplied := drain(t, r); len(reapplied) != 6 {
		t.Errorf("%d entries were applied after the snapshot, want 6", len(reapplied))
	}
}

func TestRestoringMemberStaysQuarantined(t *testing.T) {
	r := divergedFollower(t)
	r.Step(snapshotFrom2(r, 6, 1))
	r.Saved(takeReady(t, r, true).Write.ID)
	wantParked(t, r, ParkRestoring)
	r.Step(Message{Kind: KindTimeoutNow, From: 2, To: 1, Term: 1})
	if reply := replyTo(t, r, heartbeat(1, History{})); !reply.Parked || r.role != Follower {
		t.Errorf("the %v replies %+v, want a follower that says it is parked", r.role, reply)
	}
}

func TestRepairRetractsOldHashes(t *testing.T) {
	r := divergedFollower(t)
	r.Step(snapshotFrom2(r, 6, 1))
	sent := takeMessages(t, r)
	for range hashRepeatTimeouts * r.config.ElectionTicksMax {
		r.Tick()
	}
	sent = append(sent, takeMessages(t, r)...)
	for _, m := range sent {
		if m.Kind == KindStateHash && (m.Replaced != 1 || m.State != StateHash{}) {
			t.Errorf("the repaired member sent %+v, want only retractions with Replaced 1", m)
		}
	}
	if !hasKind(sent, KindStateHash) {
		t.Error("the repaired member sent no retraction")
	}
}

// askForRepair lets member 3 ask the leader for a snapshot.
func askForRepair(r *Raft, minIndex Index, majorityHash StateHash) {
	reply := heartbeatReply(r, 3)
	reply.Parked = true
	reply.LogIndex = minIndex
	reply.State = majorityHash
	r.Step(reply)
}

// The leader has applied entry 6, and has hash 1 at index 4.
func TestSnapshotWanted(t *testing.T) {
	for name, test := range map[string]struct {
		minIndex     Index
		majorityHash StateHash
		leaderStuck  bool
		want         bool
	}{
		"equal hashes":           {4, StateHash{Index: 4, Sum: [32]byte{1}}, false, true},
		"leader lacks the hash":  {4, StateHash{Index: 5, Sum: [32]byte{2}}, false, true},
		"leader contradicts it":  {4, StateHash{Index: 4, Sum: [32]byte{2}}, false, false},
		"leader behind the hash": {4, StateHash{Index: 7, Sum: [32]byte{1}}, false, false},
		"leader behind the base": {7, StateHash{Index: 4, Sum: [32]byte{1}}, false, false},
		"leader parked":          {4, StateHash{Index: 4, Sum: [32]byte{1}}, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := leaderWithLog(t, 6)
			reportHash(r, hashReport{1, 4, 1})
			askForRepair(r, test.minIndex, test.majorityHash)
			if test.leaderStuck {
				r.StateStuck()
			}
			if got := r.SnapshotWanted(); got != test.want || r.role != Leader {
				t.Errorf("SnapshotWanted() = %t on a %v, want %t on the leader", got, r.role, test.want)
			}
		})
	}
}

func TestHealthyMemberGetsNoRepair(t *testing.T) {
	r := leaderWithLog(t, 6)
	reply := heartbeatReply(r, 3)
	reply.LogIndex = 4
	r.Step(reply)
	if r.SnapshotWanted() {
		t.Error("SnapshotWanted() = true, want false")
	}
}

func TestRepairWaitsForSnapshotInFlight(t *testing.T) {
	r := leaderWithLog(t, 6)
	r.SnapshotSaved(r.SnapshotMeta(6), 6)
	r.sendSnapshot(r.follower(3))
	drain(t, r)
	askForRepair(r, 4, StateHash{Index: 4})
	if sent := takeMessages(t, r); hasKind(sent, KindInstallSnapshot) {
		t.Errorf("the leader sent %+v, want no second snapshot", sent)
	}
}

func TestStateStuckCountsOnce(t *testing.T) {
	r := newFollower(t)
	r.StateStuck()
	r.StateStuck()
	if got := r.Status().Counts.Parked; got != 1 {
		t.Errorf("Counts.Parked = %d, want 1", got)
	}
}

func TestMajorityUnparkedCountsParkedLeaderOnce(t *testing.T) {
	r := leaderOf3(t)
	r.StateStuck()
	if r.majorityUnparked([]MemberID{1, 2}) {
		t.Error("majorityUnparked(1, 2) = true with member 1 parked, want false")
	}
	if !r.majorityUnparked([]MemberID{1, 2, 4}) {
		t.Error("majorityUnparked(1, 2, 4) = false with only member 1 parked, want true")
	}
}
