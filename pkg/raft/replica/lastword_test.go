package replica_test

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// parkedNode returns one of three members. It has just parked, and hasn't saved that yet.
func parkedNode(t *testing.T) *member {
	t.Helper()
	n := newWorld(t, 0, 3).nodes[0]
	const at = 2
	entries := []raft.Entry{{Index: at, Term: 5, Kind: raft.EntryCommand}}
	stepAs(n, raft.Message{Kind: raft.KindAppendEntries, From: 2, LogIndex: 1, Entries: entries, Commit: at})
	for range 5 {
		effects, err := n.loop.Effects()
		must(t, err)
		if effects.Write != nil {
			must(t, n.storage.Save(effects.Write))
			n.loop.Handle(replica.Saved{ID: effects.Write.ID})
		}
		for _, work := range effects.Apply {
			n.loop.Handle(replica.Applied{Work: work, Results: make([]any, len(work.Entries)),
				Hashes: []raft.StateHash{{Index: at, Sum: [32]byte{9}}}})
		}
	}
	if last := n.loop.LastWord(); last != nil {
		must(t, n.storage.Save(last))
		n.loop.Handle(replica.Tick{})
	}
	for from := raft.MemberID(2); from <= 3; from++ {
		stepAs(n, raft.Message{Kind: raft.KindStateHash, From: from, State: raft.StateHash{Index: at, Sum: [32]byte{1}}})
	}
	if n.loop.Parked() != raft.ParkDiffers {
		t.Fatalf("parked for %q", n.loop.Parked())
	}
	return n
}

func stepAs(n *member, m raft.Message) {
	m.To, m.Term = n.id, 5
	n.loop.Handle(replica.Received{Message: m})
}

// The test stops a member at each step until HardState.Parked is on disk.
func TestLastWordSavesParkedFlag(t *testing.T) {
	n := parkedNode(t)
	if w := n.loop.LastWord(); w == nil || !w.HardState.Parked {
		t.Errorf("before the mark is written the last word is %+v", w)
	}
	effects, err := n.loop.Effects()
	must(t, err)
	if effects.Write == nil || !effects.Write.HardState.Parked {
		t.Fatalf("a parked member writes %+v", effects.Write)
	}
	if w := n.loop.LastWord(); w == nil || !w.HardState.Parked {
		t.Errorf("while the mark is being written the last word is %+v", w)
	}
	n.loop.Handle(replica.Saved{ID: effects.Write.ID})
	if w := n.loop.LastWord(); w != nil && !w.HardState.Parked {
		t.Errorf("once the mark is written the last word is %+v", w)
	}
}

// The test stops a parked member that has received a snapshot but not installed it, so its disk still holds the
// wrong state.
func TestLastWordKeepsParkedFlagUntilInstall(t *testing.T) {
	n := parkedNode(t)
	effects, err := n.loop.Effects()
	must(t, err)
	at := n.loop.Membership()
	stepAs(n, raft.Message{Kind: raft.KindInstallSnapshot, From: 2, Snapshot: &raft.SnapshotMeta{
		Index: 50, Term: 5, Membership: at.Membership, MembershipIndex: at.Index}})
	for _, when := range []string{"while the disk writes the mark", "once it has"} {
		if w := n.loop.LastWord(); w != nil && !w.HardState.Parked {
			t.Errorf("%s the last word is %+v", when, w)
		}
		n.loop.Handle(replica.Saved{ID: effects.Write.ID})
	}
	effects, err = n.loop.Effects()
	must(t, err)
	if effects.Write == nil || effects.Write.Snapshot == nil || effects.Write.HardState.Parked {
		t.Fatalf("the snapshot is followed by %+v", effects.Write)
	}
}
