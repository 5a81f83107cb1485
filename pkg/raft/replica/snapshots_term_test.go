package replica_test

import (
	"io"
	"math/rand/v2"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/rafttest"
)

// slowFollower is member 1 of three. It applies entries at once, but finishes a Write only when the test says so.
type slowFollower struct {
	t       *testing.T
	storage rafttest.OpenedStorage
	loop    *replica.Loop
	// writing is the Write in flight, or nil.
	writing *raft.Write
	// snapshot is the last snapshot that the loop has ordered, or nil.
	snapshot *replica.SaveSnapshot
}

// newSlowFollower returns a follower whose disk has term 1, and the uncommitted entry 2 of that term.
func newSlowFollower(t *testing.T) *slowFollower {
	t.Helper()
	first := raft.NewMembership(
		raft.Member{ID: 1, Name: "a", Address: "a:1"},
		raft.Member{ID: 2, Name: "b", Address: "b:1"},
		raft.Member{ID: 3, Name: "c", Address: "c:1"},
	)
	disk := rafttest.NewMemoryDisk()
	seedDisk(t, disk, &first)
	storage, err := disk.Open()
	must(t, err)
	loop, err := replica.NewLoop(replica.LoopOptions{
		Core: raft.Config{ID: 1, Random: rand.New(rand.NewPCG(1, 1)), Log: storage}, State: storage.State, Boot: 1,
	})
	must(t, err)
	f := &slowFollower{t: t, storage: storage, loop: loop}
	f.handle(replica.Received{Message: raft.Message{
		Kind: raft.KindAppendEntries, From: 2, To: 1, Term: 1, LogIndex: 1,
		Entries: []raft.Entry{{Index: 2, Term: 1, Kind: raft.EntryNoOp}},
	}})
	f.finishWrite()
	return f
}

func (f *slowFollower) handle(event replica.Event) {
	f.t.Helper()
	f.loop.Handle(event)
	effects, err := f.loop.Effects()
	must(f.t, err)
	if effects.Write != nil {
		f.writing = effects.Write
	}
	if effects.SaveSnapshot != nil {
		f.snapshot = effects.SaveSnapshot
	}
	for _, work := range effects.Apply {
		f.handle(replica.Applied{Work: work, Results: make([]any, len(work.Entries))})
	}
	if effects.TakeSnapshot {
		f.handle(replica.Viewed{Index: f.loop.Applied(), Write: func(io.Writer) error { return nil }})
	}
}

func (f *slowFollower) finishWrite() {
	f.t.Helper()
	write := f.writing
	f.writing = nil
	must(f.t, f.storage.Save(write))
	f.handle(replica.Saved{ID: write.ID})
}

// hearOfCommit delivers a message in which the leader of a term says that entry 2 is committed.
func (f *slowFollower) hearOfCommit(term raft.Term) {
	f.t.Helper()
	f.handle(replica.Received{Message: raft.Message{
		Kind: raft.KindAppendEntries, From: 2, To: 1, Term: term, LogIndex: 2, LogTerm: 1, Commit: 2,
	}})
}

func (f *slowFollower) askForSnapshot() {
	f.t.Helper()
	f.handle(replica.SnapshotAsked{ID: raft.RequestID{Boot: 1, Sequence: 1 << 63}})
}

func (f *slowFollower) wantSnapshot(want bool, when string) {
	f.t.Helper()
	if got := f.snapshot != nil; got != want {
		f.t.Fatalf("%s: snapshot ordered = %t, want %t", when, got, want)
	}
}

func TestSnapshotWaitsForTerm(t *testing.T) {
	f := newSlowFollower(t)
	f.hearOfCommit(3)
	f.askForSnapshot()
	f.wantSnapshot(false, "before term 3 is durable")
	f.finishWrite()
	f.wantSnapshot(true, "once term 3 is durable")
}

func TestSnapshotWaitsBeyondWriteOfEarlierTerm(t *testing.T) {
	f := newSlowFollower(t)
	f.handle(replica.Received{Message: raft.Message{Kind: raft.KindHeartbeat, From: 3, To: 1, Term: 2}})
	f.hearOfCommit(3)
	f.askForSnapshot()
	f.finishWrite()
	f.wantSnapshot(false, "with term 2 durable")
	f.finishWrite()
	f.wantSnapshot(true, "once term 3 is durable")
}

// The term rises during every Write, so the current term is never durable.
func TestSnapshotProceedsWhileTermKeepsRising(t *testing.T) {
	f := newSlowFollower(t)
	f.hearOfCommit(3)
	f.askForSnapshot()
	f.hearOfCommit(4)
	f.finishWrite()
	f.wantSnapshot(true, "with term 3 durable, and term 4 on its way")
}

func TestSnapshotOnFullDiskWaitsForTerm(t *testing.T) {
	f := newSlowFollower(t)
	f.hearOfCommit(3)
	f.loop.Handle(replica.HeadroomMeasured{})
	f.handle(replica.SpaceMeasured{Space: raft.SpaceFull})
	f.wantSnapshot(false, "before term 3 is durable")
	f.finishWrite()
	f.wantSnapshot(true, "once term 3 is durable")
}

// The last Write carries the term itself, so its commit index need not wait for that term.
func TestLastWordSavesCommitWithItsTerm(t *testing.T) {
	f := newSlowFollower(t)
	f.hearOfCommit(3)
	want := raft.HardState{Term: 3, Commit: 2}
	if last := f.loop.LastWord(); last == nil || last.HardState != want {
		t.Errorf("LastWord() = %+v, want the hard state %+v", last, want)
	}
}
