package badgerlog

import (
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// openWithInodes returns a log on a volume that has plenty of bytes, and reports a number of free inodes.
func openWithInodes(t *testing.T, free *atomic.Uint64) *Log {
	t.Helper()
	return openSmall(t, Options{
		freeBytes:  func(string) (int64, error) { return 1 << 40, nil },
		freeInodes: func(string) (uint64, error) { return free.Load(), nil },
	})
}

func TestSpaceCountsInodes(t *testing.T) {
	var free atomic.Uint64
	free.Store(1000)
	l := openWithInodes(t, &free)
	for _, step := range []struct {
		free uint64
		want raft.Space
	}{
		{64, raft.SpacePlenty}, {63, raft.SpaceFull}, {0, raft.SpaceFull},
		// The level only recovers somewhat above the threshold.
		{67, raft.SpaceFull}, {68, raft.SpacePlenty}, {64, raft.SpacePlenty},
	} {
		free.Store(step.free)
		if got := l.Space(); got != step.want {
			t.Errorf("Space() = %s with %d free inodes, want %s", got, step.free, step.want)
		}
		if got, want := l.ShortOfInodes(), step.want == raft.SpaceFull; got != want {
			t.Errorf("ShortOfInodes() = %t with %d free inodes, want %t", got, step.free, want)
		}
	}
}

func TestSpaceIgnoresFileSystemThatCountsNoInodes(t *testing.T) {
	var none atomic.Uint64
	l := openWithInodes(t, &none)
	if got := l.Space(); got != raft.SpacePlenty {
		t.Errorf("Space() = %s, want plenty", got)
	}
	save(t, l, raft.Write{HardState: raft.HardState{Term: 3}, Entries: commands(3, 1, 10, 10)})
	saveSnapshots(t, l, 5)
}

func TestSnapshotMayUseHalfOfInodeReserve(t *testing.T) {
	var free atomic.Uint64
	free.Store(reserveInodes / 2)
	l := openWithInodes(t, &free)
	save(t, l, raft.Write{HardState: raft.HardState{Term: 3}, Entries: commands(3, 1, 10, 10)})
	saveSnapshots(t, l, 5)
	free.Store(reserveInodes/2 - 1)
	_, err := l.SaveSnapshot(raft.SnapshotMeta{Index: 10, Term: 3}, func(w io.Writer) error {
		_, err := io.WriteString(w, "state")
		return err
	})
	if !errors.Is(err, ErrDiskFull) || !strings.Contains(err.Error(), "31 free inodes") {
		t.Errorf("SaveSnapshot() = %v, want %v for 31 free inodes", err, ErrDiskFull)
	}
}
