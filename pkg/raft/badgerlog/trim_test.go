package badgerlog

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
)

func snapshotOfZeros(t *testing.T, l *Log, at raft.Index, size int64) {
	t.Helper()
	if _, err := l.SaveSnapshot(raft.SnapshotMeta{Index: at}, func(w io.Writer) error {
		_, err := io.CopyN(w, zeros{}, size)
		return err
	}); err != nil {
		t.Fatal(err)
	}
}

func restarted(t *testing.T, l *Log) *Log {
	t.Helper()
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	l, err := open(l.dir, l.options, smallTables)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestTrimFreesAFullDisk(t *testing.T) {
	l := openSmall(t, Options{freeBytes: func(string) (int64, error) { return spaceReserveBytes - 1, nil }})
	save(t, l, raft.Write{Entries: commands(0, 1, 10, 1<<20)})
	if err := l.ReceiveSnapshot(t.Context(), raft.SnapshotMeta{Index: 7}, io.LimitReader(zeros{}, 100)); err != nil {
		t.Fatal(err)
	}
	snapshotOfZeros(t, l, 5, 100)
	snapshotOfZeros(t, l, 10, 100)
	if base, err := l.Trim(); base != 10 || err != nil {
		t.Fatalf("Trim = %d, %v; want 10", base, err)
	}
	snapshots, _ := globNames(l.dir, "snapshots/*")
	segments, _ := globNames(l.dir, "log/*")
	if len(snapshots) != 1 || len(segments) != 1 || segments[0] != "log/00000002" {
		t.Errorf("%v and %v remain, want one snapshot and a new segment", snapshots, segments)
	}
	save(t, l, raft.Write{Entries: commands(0, 11, 12, 10)})
	if s := restarted(t, l).State(); s.Faulty || s.Base != 10 || s.Snapshot.Index != 10 || s.Last != 12 {
		t.Errorf("state after a restart: %+v", s)
	}
}

func TestTrimKeepsTheFallbackOfADamagedSnapshot(t *testing.T) {
	l := openSmall(t, Options{})
	save(t, l, raft.Write{Entries: commands(0, 1, 10, 10)})
	snapshotOfZeros(t, l, 5, 1000)
	snapshotOfZeros(t, l, 10, 1000)
	if err := os.Truncate(l.snapshotPath(raft.SnapshotMeta{Index: 10}, snapshotSuffix), 900); err != nil {
		t.Fatal(err)
	}
	if base, err := l.Trim(); base != 5 || !errors.Is(err, ErrDamaged) {
		t.Errorf("Trim = %d, %v; want 5 and ErrDamaged", base, err)
	}
	if s := restarted(t, l).State(); s.Faulty || s.Snapshot.Index != 5 || s.Last != 10 {
		t.Errorf("state after a restart: %+v", s)
	}
}

func TestSnapshotRoomIsReservedOnce(t *testing.T) {
	const size = 4 * chunkBytes
	var free atomic.Int64
	free.Store(spaceReserveBytes + spaceMarginBytes + size + 1000)
	l := openSmall(t, Options{freeBytes: func(string) (int64, error) { return free.Load(), nil }})
	save(t, l, raft.Write{Entries: commands(0, 1, 10, 10)})
	snapshotOfZeros(t, l, 5, size)
	var during raft.Space
	_, err := l.SaveSnapshot(raft.SnapshotMeta{Index: 10}, func(w io.Writer) error {
		n, err := io.CopyN(w, zeros{}, size)
		free.Add(-n)
		during = l.Space()
		return err
	})
	if after := l.Space(); err != nil || during != raft.SpacePlenty || after != raft.SpacePlenty {
		t.Errorf("space is %s during the snapshot and %s after it, error %v; want plenty", during, after, err)
	}
	if _, err := l.Trim(); err != nil || l.Space() != raft.SpaceLow {
		t.Errorf("space is %s after a trim that freed nothing, error %v; want low", l.Space(), err)
	}
}

func TestLowMemoryKeepsMemtablesOnlyInTheNewestSegment(t *testing.T) {
	l := openSmall(t, Options{LowMemory: true, segmentBytes: 1000})
	for i := raft.Index(1); i <= 4; i++ {
		save(t, l, raft.Write{Entries: commands(0, i, i, 2000)})
		if err := l.maintainSegments(); err != nil {
			t.Fatal(err)
		}
	}
	check := func(want int) {
		t.Helper()
		if older, _ := globNames(l.dir, "log/0000000[1-4]/*.mem"); len(older) != 0 {
			t.Errorf("older segments have memtables: %v", older)
		}
		if entries, err := l.Entries(1, raft.Index(want+1), 1<<20); err != nil || len(entries) != want {
			t.Errorf("read %d entries, error %v; want %d", len(entries), err, want)
		}
		if _, err := l.Verify(t.Context()); err != nil {
			t.Error(err)
		}
	}
	check(4)
	// A crash can leave an empty segment. The one before it must then be writable.
	if err := os.Mkdir(filepath.Join(l.dir, logDirectory, "00000006"), 0o700); err != nil {
		t.Fatal(err)
	}
	l = restarted(t, l)
	save(t, l, raft.Write{TruncateFrom: 3, Entries: commands(1, 3, 5, 10)})
	check(5)
}

func TestAVolumeWithSystemDirectoriesIsEmpty(t *testing.T) {
	dir := t.TempDir()
	for _, name := range []string{".snapshot", ".snapshots", ".zfs", "#recycle", "lost+found"} {
		if err := os.Mkdir(filepath.Join(dir, name), 0o500); err != nil {
			t.Fatal(err)
		}
	}
	if err := Format(dir, owner1); err != nil {
		t.Fatal(err)
	}
	l, err := Open(dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
}
