package badgerlog

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// writtenBytes returns what this process has given the kernel to write to disks.
func writtenBytes(t *testing.T) int64 {
	t.Helper()
	data, err := os.ReadFile("/proc/self/io")
	if err != nil {
		tier.Missing(t, "the kernel doesn't count what is written: %v", err)
	}
	var read, written int64
	var ignored string
	if _, err := fmt.Sscanf(string(data), "rchar: %d\nwchar: %d\nsyscr: %d\nsyscw: %d\nread_bytes: %d\nwrite_bytes: %d\n%s",
		&read, &read, &read, &read, &read, &written, &ignored); err != nil {
		t.Fatal(err)
	}
	return written
}

func TestSmallWritesAreSmallOnTheDiskToo(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	if err := Format(dir, Identity{Member: 1, ClusterID: "cluster", Name: "node-0"}); err != nil {
		t.Fatal(err)
	}
	l, err := Open(dir, Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	const writes, size = 1000, 2 << 10
	before := writtenBytes(t)
	for i := range raft.Index(writes) {
		entry := raft.Entry{Index: i + 1, Term: 1, Kind: raft.EntryCommand, Data: make([]byte, size)}
		if err := l.Save(&raft.Write{HardState: raft.HardState{Term: 1}, Entries: []raft.Entry{entry}}); err != nil {
			t.Fatal(err)
		}
	}
	// Each may touch two pages of 4 KiB, or one of 16.
	if written := writtenBytes(t) - before; written > writes*10*size {
		t.Errorf("%d writes of %d bytes wrote %d to the disk, %d each", writes, size, written, written/writes)
	}
}

// residentBytes returns the resident memory of this process's mappings of the files that match.
func residentBytes(t *testing.T, pattern string) (total int) {
	t.Helper()
	smaps, err := os.ReadFile("/proc/self/smaps")
	if err != nil {
		tier.Missing(t, "the kernel doesn't list mappings: %v", err)
	}
	for _, m := range regexp.MustCompile(pattern+`\n(?s:.*?)\nRss: +(\d+) kB`).FindAllSubmatch(smaps, -1) {
		kib, _ := strconv.Atoi(string(m[1]))
		total += kib << 10
	}
	return total
}

// needPageOut skips the test if the kernel can't page out a file in dir, as on tmpfs.
func needPageOut(t *testing.T, dir string) {
	t.Helper()
	f, err := os.Create(filepath.Join(dir, "control"))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	const size = 4 << 20
	if err := f.Truncate(size); err != nil {
		t.Fatal(err)
	}
	mapped, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(mapped) }()
	clear(mapped)
	if unix.Msync(mapped, unix.MS_SYNC) != nil || unix.Madvise(mapped, unix.MADV_PAGEOUT) != nil ||
		residentBytes(t, regexp.QuoteMeta(f.Name())) > size/2 {
		tier.Missing(t, "the kernel doesn't page out files in %v", dir)
	}
}

func TestWrittenTablesLeaveMemoryAndStayReadable(t *testing.T) {
	tier.Long(t)
	parent := t.TempDir()
	needPageOut(t, parent)
	dir := filepath.Join(parent, "my data")
	if err := Format(dir, Identity{Member: 1, ClusterID: "cluster", Name: "node-0"}); err != nil {
		t.Fatal(err)
	}
	l, err := Open(dir, Options{Logger: slog.New(slog.DiscardHandler), LowMemory: true})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	const writes, size = 192, 256 << 10 // less than a segment
	entries := make([]raft.Entry, writes)
	for i := range entries {
		entries[i] = raft.Entry{
			Index: raft.Index(i + 1),
			Term:  1,
			Kind:  raft.EntryCommand,
			Data:  bytes.Repeat([]byte{byte(i)}, size),
		}
		if err := l.Save(&raft.Write{HardState: raft.HardState{Term: 1}, Entries: entries[i : i+1]}); err != nil {
			t.Fatal(err)
		}
	}
	awaitSegments(t, l, func() bool { return residentBytes(t, regexp.QuoteMeta(dir)+`/.*\.sst`) < writes*size/2 })
	// A restart reads every table, and so does a replay. No write follows either.
	l = restarted(t, l)
	for range 2 {
		awaitSegments(t, l, func() bool { return residentBytes(t, regexp.QuoteMeta(dir)+`/.*\.sst`) < writes*size/2 })
		compare(t, l, entries)
	}
	expectLog(t, l, entries)
}
