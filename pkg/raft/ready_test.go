package raft

import (
	"errors"
	"math/rand/v2"
	"testing"
)

// newFollower returns member 1 of three, with the first configuration on its disk.
func newFollower(t *testing.T) *Raft {
	t.Helper()
	first := NewMembership(Member{1, "a", "a:1"}, Member{2, "b", "b:1"}, Member{3, "c", "c:1"})
	disk := []Entry{{Index: 1, Kind: EntryMembership, Membership: &first}}
	r, err := New(
		Config{ID: 1, Boot: 1, Random: rand.New(rand.NewPCG(1, 2)), Log: sliceReader{&disk}},
		State{Last: 1, Terms: []TermRun{{}}, Memberships: []MembershipAt{{Index: 1, Membership: first}}},
	)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// appendFrom is an AppendEntries of entries of one term from index 2 on.
func appendFrom(leader MemberID, term Term, count int) Message {
	m := Message{Kind: KindAppendEntries, From: leader, To: 1, Term: term, LogIndex: 1, Session: 1}
	for i := range count {
		m.Entries = append(m.Entries, Entry{Index: Index(2 + i), Term: term, Kind: EntryNoOp})
	}
	return m
}

// acknowledged returns the highest index that a Write's messages acknowledge to each leader, and the number of
// messages.
func acknowledged(w *Write) (indexes map[MemberID]Index, count int) {
	indexes = map[MemberID]Index{}
	for _, m := range w.Messages {
		if m.promisedIndex() > 0 {
			indexes[m.To] = max(indexes[m.To], m.LogIndex)
			count++
		}
	}
	return indexes, count
}

// While the disk is busy a second leader replaces what the first one sent.
func TestTruncationDropsPendingAcks(t *testing.T) {
	r := newFollower(t)
	r.Step(appendFrom(2, 1, 3))
	r.Step(appendFrom(3, 2, 1))
	ready, err := r.Ready(true)
	if err != nil {
		t.Fatal(err)
	}
	if indexes, _ := acknowledged(ready.Write); len(indexes) != 1 || indexes[3] != 2 {
		t.Errorf("acknowledged, by leader: %v; only entry 2 of leader 3 is there", indexes)
	}
}

// While the disk is busy a leader replaces the log by a snapshot.
func TestSnapshotInstallDropsPendingAcks(t *testing.T) {
	r := newFollower(t)
	r.Step(appendFrom(2, 1, 3))
	r.Step(Message{Kind: KindInstallSnapshot, From: 3, To: 1, Term: 3, Session: 1, Snapshot: &SnapshotMeta{
		Index: 3, Term: 2, Membership: *r.membership(), MembershipIndex: 1,
	}})
	ready, err := r.Ready(true)
	if err != nil {
		t.Fatal(err)
	}
	if indexes, _ := acknowledged(ready.Write); len(indexes) != 1 || indexes[3] != 3 {
		t.Errorf("acknowledged, by leader: %v; only the snapshot of leader 3 is there", indexes)
	}
}

// Replies that wait for a stalled disk must not fill the memory.
func TestAHungDiskGathersOneAcknowledgementForEachLeader(t *testing.T) {
	r := newFollower(t)
	for range 10_000 {
		r.Step(appendFrom(2, 1, 3))
	}
	ready, err := r.Ready(true)
	if err != nil {
		t.Fatal(err)
	}
	if indexes, count := acknowledged(ready.Write); count != 1 || indexes[2] != 4 {
		t.Errorf("%d acknowledgements, by leader: %v; want one, for index 4", count, indexes)
	}
	for range 10_000 {
		r.Step(Message{Kind: KindRequestVote, From: 3, To: 1, Term: 1})
	}
	ready, err = r.Ready(true)
	if err != nil || ready.Write == nil {
		t.Fatalf("%v, and a Write: %t", err, ready.Write != nil)
	}
	if n := len(ready.Write.Messages); n > maxMessagesAfterSync {
		t.Errorf("%d answers wait for the disk, at most %d may", n, maxMessagesAfterSync)
	}
}

// A Write of the old log ends after a snapshot has replaced that log in memory.
func TestALateReportOfAReplacedLogDoesNotCountForTheSnapshot(t *testing.T) {
	r := newFollower(t)
	r.Step(appendFrom(2, 1, 3))
	old, err := r.Ready(true)
	if err != nil {
		t.Fatal(err)
	}
	r.Step(Message{Kind: KindInstallSnapshot, From: 3, To: 1, Term: 3, Session: 1, Snapshot: &SnapshotMeta{
		Index: 3, Term: 2, Membership: *r.membership(), MembershipIndex: 1,
	}})
	r.Saved(old.Write.ID)
	if r.Durable() != 0 {
		t.Errorf("durable up to %d, though the snapshot is in no Write yet", r.Durable())
	}
	ready, err := r.Ready(true)
	if err != nil {
		t.Fatal(err)
	}
	r.Saved(ready.Write.ID)
	if r.Durable() != 3 {
		t.Errorf("durable up to %d with the snapshot at 3", r.Durable())
	}
}

// failingReader is a stored log whose reads fail while err is set.
type failingReader struct {
	sliceReader
	err error
}

func (f *failingReader) Entries(lo, hi Index, maxBytes int) ([]Entry, error) {
	if f.err != nil {
		return nil, f.err
	}
	return f.sliceReader.Entries(lo, hi, maxBytes)
}

// restartWithCommand returns member 1 of three after a restart. Its committed entry 2 is only on the disk.
func restartWithCommand(t *testing.T) (*Raft, *failingReader) {
	t.Helper()
	first := *newFollower(t).membership()
	disk := []Entry{{Index: 1, Kind: EntryMembership, Membership: &first}, {Index: 2, Term: 1, Kind: EntryCommand}}
	reader := &failingReader{sliceReader: sliceReader{&disk}}
	r, err := New(Config{ID: 1, Boot: 1, Random: rand.New(rand.NewPCG(1, 2)), Log: reader}, State{
		HardState: HardState{Term: 1, Commit: 2}, Last: 2, Terms: []TermRun{{}, {Term: 1, First: 2}},
		Memberships: []MembershipAt{{Index: 1, Membership: first}},
	})
	if err != nil {
		t.Fatal(err)
	}
	return r, reader
}

func TestReadyFailsIfCommittedEntriesAreUnreadable(t *testing.T) {
	r, reader := restartWithCommand(t)
	corrupt := errors.New("wrong checksum")
	reader.err = corrupt
	if ready, err := r.Ready(true); !errors.Is(err, corrupt) || len(ready.Committed) > 0 {
		t.Errorf("Ready() = %d committed entries, %v; want none and %v", len(ready.Committed), err, corrupt)
	}
	reader.err = nil
	if _, err := r.Ready(true); !errors.Is(err, corrupt) {
		t.Errorf("Ready() once the log is readable again: %v, want still %v", err, corrupt)
	}
}

func TestReadyFailsIfEntriesForFollowerAreUnreadable(t *testing.T) {
	r, reader := restartWithCommand(t)
	timeoutsUntilPreVote(t, r)
	winPreVote(r)
	drain(t, r)
	r.Step(Message{Kind: KindRequestVoteReply, From: 2, To: 1, Term: 2})
	drain(t, r)
	reader.err = errors.New("wrong checksum")
	r.Step(Message{
		Kind: KindAppendEntriesReply, From: 3, To: 1, Term: 2, Session: r.follower(3).session, Boot: 3,
		Reject: true, RejectedIndex: 2, LogIndex: 1,
	})
	if !r.HasReady(true) {
		t.Error("HasReady() = false, want true, so that the driver gets the error")
	}
	if ready, err := r.Ready(true); !errors.Is(err, reader.err) || len(ready.Messages) > 0 {
		t.Errorf("Ready() = messages %+v, %v; want none and %v", ready.Messages, err, reader.err)
	}
}

func TestDurableAfterRestart(t *testing.T) {
	r := newFollower(t)
	r.Step(Message{Kind: KindHeartbeat, From: 2, To: 1, Term: 1})
	if got := r.Durable(); got != 1 {
		t.Errorf("Durable() = %d while a new term is unsaved, want the commit index of the start, 1", got)
	}
	r, err := New(r.config, State{
		HardState: HardState{Term: 1, Commit: 1}, Last: 2, Terms: []TermRun{{}, {Term: 1, First: 2}},
		Memberships: r.memberships,
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := r.Durable(); got != 2 {
		t.Errorf("Durable() = %d in the stored term, want the last index, 2", got)
	}
}
