package badgerlog

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// The full threshold is 1000 bytes. The low threshold is 1500 bytes plus the size of a snapshot.
func TestSpaceThresholds(t *testing.T) {
	var free int64
	var failed error
	l := openSmall(t, Options{SpaceReserveBytes: 1000, SpaceMarginBytes: 500,
		freeBytes: func(string) (int64, error) { return free, failed }})
	for _, step := range []struct {
		free int64
		want raft.Space
	}{
		{1500, raft.SpacePlenty}, {1499, raft.SpaceLow},
		// The level only recovers somewhat above the threshold.
		{1500, raft.SpaceLow}, {1593, raft.SpacePlenty}, {1500, raft.SpacePlenty},
		{999, raft.SpaceFull}, {1000, raft.SpaceFull}, {1061, raft.SpaceFull}, {1062, raft.SpaceLow},
		{0, raft.SpaceFull}, {1 << 40, raft.SpacePlenty},
	} {
		free = step.free
		if got := l.Space(); got != step.want {
			t.Errorf("with %d bytes free the space is %s, expected %s", free, got, step.want)
		}
	}
	free = 1400
	if got := l.Space(); got != raft.SpaceLow {
		t.Errorf("the space is %s", got)
	}
	free, failed = 1<<40, errors.New("no such device")
	if got := l.Space(); got != raft.SpaceLow {
		t.Errorf("where the free space can't be told the space is %s", got)
	}
}

func TestSnapshotRaisesLowThreshold(t *testing.T) {
	free := int64(1 << 40)
	l := openSmall(t, Options{SpaceReserveBytes: 1000, SpaceMarginBytes: 500,
		freeBytes: func(string) (int64, error) { return free, nil }})
	save(t, l, raft.Write{Entries: commands(0, 1, 10, 10)})
	if _, err := l.SaveSnapshot(raft.SnapshotMeta{Index: 5}, func(w io.Writer) error {
		_, err := w.Write(make([]byte, 10_000))
		return err
	}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if free = 11_000; l.Space() != raft.SpaceLow {
			t.Errorf("with %d bytes free the space is %s", free, l.Space())
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
		var err error
		if l, err = open(l.dir, l.options, smallTables); err != nil {
			t.Fatal(err)
		}
	}
	_ = l.Close()
}

func TestASnapshotIsGivenUpWhenTheDiskIsFull(t *testing.T) {
	free := int64(1 << 40)
	l := openSmall(t, Options{freeBytes: func(string) (int64, error) { return free, nil }})
	save(t, l, raft.Write{Entries: commands(0, 1, 10, 10)})
	_, err := l.SaveSnapshot(raft.SnapshotMeta{Index: 5}, func(w io.Writer) error {
		// It fills up while the snapshot is written.
		_, err := w.Write(make([]byte, 8<<20))
		free = 0
		_, err2 := w.Write(make([]byte, 8<<20))
		return errors.Join(err, err2)
	})
	if !errors.Is(err, ErrDiskFull) {
		t.Errorf("the snapshot gave %v", err)
	}
	err = l.ReceiveSnapshot(t.Context(), raft.SnapshotMeta{Index: 50, Term: 1}, io.LimitReader(zeros{}, 100))
	if !errors.Is(err, ErrDiskFull) {
		t.Errorf("receiving a snapshot gave %v", err)
	}
	left, err := os.ReadDir(filepath.Join(l.dir, snapshotDirectory))
	if err != nil || len(left) != 0 {
		t.Errorf("%d files are left, error %v", len(left), err)
	}
	free = 1 << 40
	if _, err := l.SaveSnapshot(raft.SnapshotMeta{Index: 5}, func(io.Writer) error { return nil }); err != nil {
		t.Errorf("with room again the snapshot gave %v", err)
	}
}
