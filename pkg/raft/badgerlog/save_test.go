package badgerlog

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// survivorState is the hard state in the directory that survivor makes.
var survivorState = raft.HardState{Term: 4, Vote: 2, Commit: 25}

// wantError requires that a call has failed with an error that contains text.
func wantError(t *testing.T, call string, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("%s = %v, want an error with %q", call, err, text)
	}
}

// wantSnapshot requires that the newest snapshot has the given index and content.
func wantSnapshot(t *testing.T, l *Log, index raft.Index, content string) {
	t.Helper()
	meta, r, err := l.OpenSnapshot()
	if err != nil {
		t.Fatalf("OpenSnapshot() = %v, want the snapshot at %d", err, index)
	}
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || meta.Index != index || string(got) != content {
		t.Errorf("the snapshot at %d holds %q, %v; want %q at %d", meta.Index, got, err, content, index)
	}
}

// wantSurvivorUnchanged restarts a log, and requires that it still holds what survivor saved.
func wantSurvivorUnchanged(t *testing.T, l *Log) {
	t.Helper()
	_ = l.Close() // After a refused write, Close returns the same error.
	l = reopened(t, l.dir)
	if s := l.State(); l.Identity() != lostIdentity || s.HardState != survivorState || s.Base != 10 || s.Faulty {
		t.Errorf("after a restart, %v has %+v; want %v with %+v and base 10", l.Identity(), s, lostIdentity, survivorState)
	}
	compare(t, l, commands(3, 11, 30, 50))
	wantSnapshot(t, l, 20, "state")
}

func TestSaveRefusesInvalidWrite(t *testing.T) {
	for _, c := range []struct {
		name  string
		write raft.Write
		want  string
	}{
		{"lower term", raft.Write{HardState: raft.HardState{Term: 3, Vote: 2}}, "can't follow term 4"},
		{"second vote", raft.Write{HardState: raft.HardState{Term: 4, Vote: 1}}, "can't follow term 4"},
		{"withdrawn vote", raft.Write{HardState: raft.HardState{Term: 4}}, "can't follow term 4"},
		{"truncation of a compacted entry", raft.Write{HardState: survivorState, TruncateFrom: 10},
			"truncation after entry 9"},
		{"truncation after the end", raft.Write{HardState: survivorState, TruncateFrom: 32},
			"truncation after entry 31"},
	} {
		t.Run(c.name, func(t *testing.T) {
			l := reopened(t, survivor(t))
			c.write.HardStateChanged = true
			wantError(t, "Save()", l.Save(&c.write), c.want)
			wantSurvivorUnchanged(t, l)
		})
	}
}

func TestSaveSnapshotRefusesWrongPosition(t *testing.T) {
	l := reopened(t, survivor(t))
	for _, c := range []struct {
		meta raft.SnapshotMeta
		want string
	}{
		{raft.SnapshotMeta{Index: 5, Term: 3}, "doesn't lie between"},
		{raft.SnapshotMeta{Index: 19, Term: 3}, "doesn't lie between"},
		{raft.SnapshotMeta{Index: 20, Term: 3}, "its file is intact"},
		{raft.SnapshotMeta{Index: 31, Term: 3}, "doesn't lie between"},
		{raft.SnapshotMeta{Index: 25, Term: 4}, "where the log has term 3"},
	} {
		_, err := l.SaveSnapshot(c.meta, func(io.Writer) error { return nil })
		wantError(t, fmt.Sprintf("SaveSnapshot(index %d, term %d)", c.meta.Index, c.meta.Term), err, c.want)
	}
	// A refused snapshot doesn't stop the log.
	save(t, l, raft.Write{HardState: survivorState, HardStateChanged: true})
	wantSurvivorUnchanged(t, l)
}
