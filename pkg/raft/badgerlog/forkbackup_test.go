package badgerlog_test

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/trust/diskkey"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

func TestForkBackupsAreLimited(t *testing.T) {
	l := openKeyed(t, formatted(t))
	for _, tag := range []string{"r-1", "r-2", "r-3", "r-4", "r-4"} {
		_, err := l.SaveForkBackup(tag, writing(tag))
		noError(t, err)
	}
	_, err := l.SaveForkBackup("r-5", func(io.Writer) error { return io.ErrShortWrite })
	if !errors.Is(err, io.ErrShortWrite) {
		t.Errorf("SaveForkBackup() = %v, want %v", err, io.ErrShortWrite)
	}
	var got []string
	for _, backup := range l.ForkBackups() {
		got = append(got, backup.Tag)
	}
	if want := []string{"r-2", "r-3", "r-4"}; !slices.Equal(got, want) {
		t.Errorf("tags = %v, want %v", got, want)
	}
	if names, err := l.Leftovers(); len(names) != 3 {
		t.Errorf("Leftovers() = %v, %v; want the three files", names, err)
	}
}

func TestForkBackupFollowsKeys(t *testing.T) {
	dir := formatted(t)
	l := openKeyed(t, dir, oldKey)
	saveMarked(t, l, 1, true)
	path, err := l.SaveForkBackup("tag", writing(string(marker)))
	noError(t, err)
	noError(t, l.SetKeys([]diskkey.Key{newKey, oldKey}))
	rewriteAt(t, l, 2)
	wantKeyUse(t, l, newKey.Fingerprint(), oldKey.Fingerprint())
	noError(t, l.ResealForkBackups())
	wantKeyUse(t, l, newKey.Fingerprint())

	var got strings.Builder
	if err := badgerlog.CopyForkBackup(&got, path, []diskkey.Key{oldKey}); !errors.Is(err, badgerlog.ErrKeyMissing) {
		t.Errorf("CopyForkBackup(old key) = %v, want ErrKeyMissing", err)
	}
	noError(t, badgerlog.CopyForkBackup(&got, path, []diskkey.Key{newKey}))
	if got.String() != string(marker) {
		t.Errorf("content = %q, want %q", got.String(), marker)
	}
}

func TestInstallBelowCompactedLog(t *testing.T) {
	dir := formatted(t)
	l := openKeyed(t, dir)
	for i := raft.Index(1); i <= 5; i++ {
		saveMarked(t, l, i, false)
	}
	rewriteAt(t, l, 6)
	saveMarked(t, l, 7, false)
	saveMarked(t, l, 8, false)

	meta := raft.SnapshotMeta{Index: 2, Term: 1, ChainHash: 42}
	noError(t, l.ReceiveSnapshot(t.Context(), meta, strings.NewReader("leader")))
	noError(t, l.Save(&raft.Write{HardState: raft.HardState{Term: 1, Commit: 2}, Snapshot: &meta}))
	for i := raft.Index(3); i <= 7; i++ {
		saveMarked(t, l, i, false)
	}
	want, _ := l.ChainHash(5)
	noError(t, l.Close())

	l = openKeyed(t, dir)
	if s := l.State(); s.Base != 2 || s.Last != 7 || s.Faulty {
		t.Errorf("base, last, faulty = %d, %d, %t; want 2, 7, false", s.Base, s.Last, s.Faulty)
	}
	for index, want := range map[raft.Index]uint64{1: 0, 2: 42, 5: want, 8: 0} {
		if got, ok := l.ChainHash(index); got != want || ok != (want != 0) {
			t.Errorf("ChainHash(%d) = %x, %t; want %x", index, got, ok, want)
		}
	}
	if got := readSnapshot(t, l); got != "leader" {
		t.Errorf("snapshot = %.20q, want the leader's", got)
	}
}
