package badgerlog

import (
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// tinyMemtables makes Badger flush after about 256 KiB.
func tinyMemtables(dir string, logger badger.Logger) badger.Options {
	return badgerOptions(dir, logger).WithMemTableSize(256 << 10).WithValueThreshold(32 << 10)
}

func formatted(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	if err := Format(dir, Identity{Member: 1, ClusterID: "cluster", Name: "node-0"}); err != nil {
		t.Fatal(err)
	}
	return dir
}

func openTiny(t *testing.T, dir string, options Options) *Log {
	t.Helper()
	options.Logger = slog.New(slog.DiscardHandler)
	l, err := open(dir, options, tinyMemtables)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	return l
}

// countTables returns the number and the total size of the table files of all segments.
func countTables(t *testing.T, dir string) (count int, size int64) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, logDirectory, "*", "*.sst"))
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			size += info.Size()
		}
	}
	return len(paths), size
}

// expectCommands requires that a log has the entries that commands returns for term 0.
func expectCommands(t *testing.T, l *Log, first, last raft.Index, size int) {
	t.Helper()
	got, err := l.Entries(first, last+1, 1<<30)
	want := commands(0, first, last, size)
	if err != nil || len(got) != len(want) {
		t.Fatalf("Entries(%d, %d) = %d entries, %v; want %d", first, last+1, len(got), err, len(want))
	}
	for i := range want {
		if !bytes.Equal(got[i].Data, want[i].Data) {
			t.Fatalf("entry %d has other data than was saved", want[i].Index)
		}
	}
}

// restartOften opens and closes a log, and saves one more entry each time.
func restartOften(t *testing.T, dir string, options Options, first, last raft.Index) {
	t.Helper()
	for i := first; i <= last; i++ {
		l := openTiny(t, dir, options)
		save(t, l, raft.Write{Entries: commands(0, i, i, 10)})
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOpenLogRunsNoCompactor(t *testing.T) {
	l := reopened(t, formatted(t))
	save(t, l, raft.Write{Entries: commands(0, 1, 1, 10)})
	var stacks strings.Builder
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 2); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(stacks.String(), "badger/v4.") || strings.Contains(stacks.String(), "startCompact") {
		t.Errorf("want goroutines of Badger, but no compactor:\n%s", &stacks)
	}
}

func TestRestartsKeepTablesBounded(t *testing.T) {
	tier.Long(t)
	dir := formatted(t)
	const restarts = 3 * manyTables
	for i := raft.Index(1); i <= restarts; i++ {
		restartOften(t, dir, Options{}, i, i)
		if count, _ := countTables(t, dir); count > manyTables+1 {
			t.Fatalf("the log has %d tables after %d restarts, want at most %d", count, i, manyTables+1)
		}
	}
	l := openTiny(t, dir, Options{})
	if got := segmentsOf(t, l); got != "1" {
		t.Errorf("the segments are %s, want only 1", got)
	}
	expectCommands(t, l, 1, restarts, 10)
}

func TestFullDiskPostponesCompaction(t *testing.T) {
	tier.Long(t)
	dir := formatted(t)
	full := Options{freeBytes: func(string) (int64, error) { return spaceReserveBytes - 1, nil }}
	const restarts = manyTables + 10 // Badger would stall at 32 tables.
	restartOften(t, dir, full, 1, restarts)
	if count, _ := countTables(t, dir); count != restarts {
		t.Errorf("the log has %d tables on a full disk, want %d", count, restarts)
	}
	restartOften(t, dir, Options{}, restarts+1, restarts+1)
	if count, _ := countTables(t, dir); count > 2 {
		t.Errorf("the log has %d tables once the disk has space, want at most 2", count)
	}
	expectCommands(t, openTiny(t, dir, Options{}), 1, restarts+1, 10)
}

func TestCompactionKeepsEntries(t *testing.T) {
	dir := formatted(t)
	// A full disk postpones the compaction, and these memtables are too small to cause a rotation.
	full := silent
	full.freeBytes = func(string) (int64, error) { return spaceReserveBytes - 1, nil }
	l, err := open(dir, full, func(dir string, logger badger.Logger) badger.Options {
		return badgerOptions(dir, logger).WithMemTableSize(64 << 10).WithValueThreshold(9 << 10)
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	// The older tables hold entries of term 1 that were overwritten or truncated. They must not come back.
	const size = 8 << 10
	hard := raft.HardState{Term: 2}
	save(t, l, raft.Write{HardState: hard, Entries: commands(1, 1, 150, size)})
	for i := raft.Index(51); i <= 130; i += 10 {
		save(t, l, raft.Write{HardState: hard, TruncateFrom: i, Entries: commands(2, i, i+9, size)})
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if count, _ := countTables(t, dir); count < manyTables {
		t.Fatalf("the log has %d tables on a full disk, want at least %d", count, manyTables)
	}

	l = reopened(t, dir)
	save(t, l, raft.Write{HardState: hard, Entries: commands(2, 131, 131, size)})
	if count, _ := countTables(t, dir); count > 2 {
		t.Errorf("the log has %d tables once the disk has space, want at most 2", count)
	}
	expectLog(t, l, append(commands(1, 1, 50, size), commands(2, 51, 131, size)...))
}

func TestManyTablesRotateSegment(t *testing.T) {
	l := openTiny(t, formatted(t), Options{})
	// These writes fill more than manyTables memtables, but only a fraction of segmentBytes.
	const count, size = 500, 20 << 10
	for first := raft.Index(1); first <= count; first += 10 {
		save(t, l, raft.Write{Entries: commands(0, first, first+9, size)})
	}
	awaitSegments(t, l, func() bool { return l.active.number == 2 })
	expectCommands(t, l, 1, count, size)
}

func TestFailedRotationsKeepSegmentBounded(t *testing.T) {
	tier.Long(t)
	dir := formatted(t)
	l := openTiny(t, dir, Options{})
	// A file in place of the next segment's directory makes every rotation fail.
	if err := os.WriteFile(filepath.Join(dir, logDirectory, "00000002"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	const count, size, snapshotEntries = 8000, 20 << 10, 100
	var newest atomic.Uint64
	stopReading := readNewest(t, l, &newest)
	defer stopReading()
	for last := raft.Index(10); last <= count; last += 10 {
		save(t, l, raft.Write{Entries: commands(0, last-9, last, size)})
		newest.Store(uint64(last))
		if last%snapshotEntries == 0 {
			if _, err := l.SaveSnapshot(raft.SnapshotMeta{Index: last}, func(io.Writer) error { return nil }); err != nil {
				t.Fatal(err)
			}
		}
		const maxTables, maxBytes = maxLevel0Tables + 16, count * size / 3
		if tables, bytes := countTables(t, dir); tables > maxTables || bytes > maxBytes {
			t.Fatalf("at entry %d, the log has %d tables of %d bytes; want at most %d of %d",
				last, tables, bytes, maxTables, maxBytes)
		}
	}
	if got := l.view.Load().newest().segment.number; got != 1 {
		t.Fatalf("the newest segment is %d, want 1", got)
	}
	expectCommands(t, l, count-snapshotEntries+1, count, size)
}

// readNewest keeps reading the entry at newest until stop is called.
func readNewest(t *testing.T, l *Log, newest *atomic.Uint64) (stop func()) {
	var stopped atomic.Bool
	var reader sync.WaitGroup
	reader.Go(func() {
		for ; !stopped.Load(); time.Sleep(time.Millisecond) {
			index := raft.Index(newest.Load())
			if _, err := l.Entries(index, index+1, 1<<20); err != nil && !errors.Is(err, raft.ErrCompacted) {
				t.Errorf("Entries(%d) = %v, want no error", index, err)
				return
			}
		}
	})
	return func() {
		stopped.Store(true)
		reader.Wait()
	}
}
