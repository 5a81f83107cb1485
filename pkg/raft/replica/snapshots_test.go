package replica_test

import (
	"errors"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/rafttest"
)

// singleMember is the only member of a cluster. Its disk and state machine finish their work at once, one entry
// at a time.
type singleMember struct {
	t       *testing.T
	disk    *rafttest.MemoryDisk
	storage rafttest.OpenedStorage
	loop    *replica.Loop
	boot    uint64
	// sequence is the last proposal's sequence number.
	sequence uint64
	// size is the size of its snapshots. failure, unless nil, makes them fail.
	size         int64
	failure      error
	commandBytes func([]byte) int
	// taken holds the index up to which the state was applied when each snapshot was ordered.
	taken []raft.Index
}

func newSingleMember(t *testing.T) *singleMember {
	t.Helper()
	first := raft.NewMembership(raft.Member{ID: 1, Name: "a", Address: "a:1"})
	s := &singleMember{t: t, disk: rafttest.NewMemoryDisk(), size: 12 * 1000}
	seedDisk(t, s.disk, &first)
	s.start()
	return s
}

// start starts it, again if it ran before, and waits until it leads.
func (s *singleMember) start() {
	s.t.Helper()
	if s.boot++; s.boot > 1 {
		must(s.t, s.disk.Crash())
	}
	var err error
	s.storage, err = s.disk.Open()
	must(s.t, err)
	s.loop, err = replica.NewLoop(replica.LoopOptions{
		Core:  raft.Config{ID: 1, Random: rand.New(rand.NewPCG(1, 1)), Log: s.storage, MaxApplyBytes: 1},
		State: s.storage.State, Boot: s.boot, SnapshotEntries: 12, CommandBytes: s.commandBytes,
	})
	must(s.t, err)
	if s.storage.State.Snapshot.Index > 0 {
		s.loop.Handle(replica.Restored{SizeBytes: s.size})
	}
	s.taken = nil
	s.tick(100)
}

// tick lets time pass, and does what there is to do.
func (s *singleMember) tick(ticks int) {
	s.t.Helper()
	for range ticks {
		s.loop.Handle(replica.Tick{})
		for s.step() {
		}
	}
}

// step performs the loop's effects, and reports whether there were any.
func (s *singleMember) step() bool {
	s.t.Helper()
	e, err := s.loop.Effects()
	must(s.t, err)
	if e.Write != nil {
		must(s.t, s.storage.Save(e.Write))
		s.loop.Handle(replica.Saved{ID: e.Write.ID})
	}
	for _, work := range e.Apply {
		s.loop.Handle(replica.Applied{Work: work, Results: make([]any, len(work.Entries))})
	}
	if e.TakeSnapshot {
		s.loop.Handle(replica.Viewed{Index: s.loop.Applied(), Write: func(io.Writer) error { return nil }})
	}
	if order := e.SaveSnapshot; order != nil {
		s.taken = append(s.taken, s.loop.Applied())
		done := replica.SnapshotSaved{Meta: order.Meta, SizeBytes: s.size, Err: s.failure}
		if s.failure == nil {
			first, err := s.storage.SaveSnapshot(order.Meta, order.Write)
			must(s.t, err)
			done.Base = first - 1
		}
		s.loop.Handle(done)
	}
	return e.Write != nil || len(e.Apply) > 0 || e.TakeSnapshot || e.SaveSnapshot != nil
}

// propose writes entries of 1000 bytes.
func (s *singleMember) propose(entries int) {
	s.t.Helper()
	for range entries {
		s.sequence++
		s.loop.Handle(replica.Proposed{
			ID: raft.RequestID{Boot: s.boot, Sequence: 1<<63 + s.sequence}, Data: make([]byte, 1000),
		})
	}
	s.tick(1)
}

func TestSnapshotThresholdSurvivesRestart(t *testing.T) {
	s := newSingleMember(t)
	s.size = 100 * 1000
	s.propose(12)
	s.start()
	if s.propose(20); len(s.taken) != 0 {
		t.Errorf("a log of 20 KB is followed by a snapshot like the last one of 100 KB")
	}
	if s.propose(12); len(s.taken) != 1 {
		t.Errorf("a log of 32 KB is followed by %d snapshots, want one", len(s.taken))
	}
}

func TestAStartAppliesTheWholeLogBeforeASnapshotIsTaken(t *testing.T) {
	s := newSingleMember(t)
	s.propose(12)
	s.failure = errors.New("the disk has no room for it")
	s.propose(40)
	last := s.loop.Applied()
	s.failure = nil
	if s.start(); len(s.taken) != 1 || s.taken[0] < last {
		t.Errorf("with a log up to %d snapshots were taken at %v", last, s.taken)
	}
}

func TestCompressedCommandsCountWithTheirPlainSize(t *testing.T) {
	s := newSingleMember(t)
	s.commandBytes = func([]byte) int { return 32 << 20 }
	s.start()
	if s.propose(1); len(s.taken) != 0 {
		t.Errorf("32 MiB are followed by %d snapshots", len(s.taken))
	}
	if s.propose(1); len(s.taken) != 1 {
		t.Errorf("64 MiB are followed by %d snapshots, want one", len(s.taken))
	}
}
