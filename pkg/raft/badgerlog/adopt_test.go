package badgerlog

import (
	"io"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// receiveRepair receives a snapshot with the content "repaired", and returns the write that adopts it.
func receiveRepair(t *testing.T, l *Log, meta raft.SnapshotMeta) raft.Write {
	t.Helper()
	if err := l.ReceiveSnapshot(t.Context(), meta, strings.NewReader("repaired")); err != nil {
		t.Fatal(err)
	}
	return raft.Write{HardState: survivorState, HardStateChanged: true, Snapshot: &meta, KeepLog: true}
}

// metaAt describes a snapshot at an entry of the log that survivor makes.
func metaAt(l *Log, index raft.Index) raft.SnapshotMeta {
	meta := l.State().Snapshot
	meta.Index = index
	meta.ChainHash, _ = l.ChainHash(index)
	return meta
}

// A parked member's own snapshots hold a wrong state, so none may remain, not even a newer one. The member has
// acknowledged the entries after the adopted snapshot, so they must stay.
func TestAdoptKeepsLaterEntries(t *testing.T) {
	for name, index := range map[string]raft.Index{
		"at the base": 10, "before the newest snapshot": 15, "at the newest snapshot": 20, "at the last entry": 30,
	} {
		t.Run(name, func(t *testing.T) {
			l := reopened(t, survivor(t))
			parked := survivorState
			parked.Parked = true
			save(t, l, raft.Write{HardState: parked, HardStateChanged: true})
			w := receiveRepair(t, l, metaAt(l, index))
			w.HardState.Commit = max(w.HardState.Commit, index)
			save(t, l, w)
			if files, err := globNames(l.dir, "snapshots/*"); err != nil || len(files) != 1 {
				t.Errorf("snapshot files = %v, %v; want only the adopted one", files, err)
			}

			l = restarted(t, l)
			if s := l.State(); s.Base != index || s.Last != 30 || s.Faulty || s.HardState != w.HardState {
				t.Fatalf("State() = %+v, want the log (%d,30] with %+v", s, index, w.HardState)
			}
			wantSnapshot(t, l, index, "repaired")
			save(t, l, raft.Write{HardState: w.HardState, Entries: commands(3, 31, 31, 50)})
			compare(t, l, commands(3, index+1, 31, 50))
		})
	}
}

func TestAdoptRefusesSnapshotOfAnotherLog(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*raft.SnapshotMeta)
		want   string
	}{
		{"other chain hash", func(m *raft.SnapshotMeta) { m.ChainHash++ }, "the chain hash differs"},
		{"other term", func(m *raft.SnapshotMeta) { m.Term++ }, "can't be adopted"},
		{"before the base", func(m *raft.SnapshotMeta) { m.Index = 9 }, "can't be adopted"},
		{"after the end", func(m *raft.SnapshotMeta) { m.Index = 31 }, "can't be adopted"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := reopened(t, survivor(t))
			// At this index, the received file would overwrite the member's newest snapshot.
			meta := metaAt(l, 20)
			c.change(&meta)
			w := receiveRepair(t, l, meta)
			wantError(t, "Save()", l.Save(&w), c.want)
			wantSurvivorUnchanged(t, l)
		})
	}
}

// A snapshot that began before the repair holds the wrong state, and would undo the repair at the next start.
func TestAdoptDropsRunningSnapshot(t *testing.T) {
	l := reopened(t, survivor(t))
	w := receiveRepair(t, l, metaAt(l, 20))
	if _, err := l.SaveSnapshot(metaAt(l, 25), func(io.Writer) error { return l.Save(&w) }); err != nil {
		t.Fatal(err)
	}
	l = restarted(t, l)
	wantSnapshot(t, l, 20, "repaired")
	compare(t, l, commands(3, 21, 30, 50))
}
