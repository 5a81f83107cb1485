package badgerlog

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// copyingLogger copies the directory whenever Badger is about to write a transaction,
// for which it prints a line for debugging. Such a copy is what a process leaves that is
// killed there.
type copyingLogger struct {
	badger.Logger
	copies func()
}

func (l copyingLogger) Debugf(format string, _ ...any) {
	if strings.HasPrefix(format, "writeRequests called") {
		l.copies()
	}
}

// largeWrite cuts the log behind entry 10 and appends entries in place of the others
// and beyond them. Most take half a transaction or more, and all fit into one table.
func largeWrite() raft.Write {
	w := raft.Write{HardState: raft.HardState{Term: 2}, HardStateChanged: true, TruncateFrom: 11}
	for i, size := range []int{100, EntryBytesMax, 600 << 10, 100, 900 << 10, 900 << 10, 100, 100} {
		w.Entries = append(w.Entries, commands(2, raft.Index(11+i), raft.Index(11+i), size)...)
	}
	return w
}

// A process that is killed within a large Write has saved the first of its entries, each
// whole, and goes on after them.
func TestAKillWithinALargeWriteLeavesItsFirstEntries(t *testing.T) {
	tier.CI(t)
	dir := filepath.Join(t.TempDir(), "data")
	if err := Format(dir, owner1); err != nil {
		t.Fatal(err)
	}
	var copies []string
	armed := false
	l, err := open(dir, silent, func(dir string, logger badger.Logger) badger.Options {
		return smallTables(dir, copyingLogger{logger, func() {
			if armed {
				copies = append(copies, filepath.Join(t.TempDir(), "data"))
				if err := os.CopyFS(copies[len(copies)-1], os.DirFS(filepath.Dir(filepath.Dir(dir)))); err != nil {
					t.Error(err)
				}
			}
		}})
	})
	if err != nil {
		t.Fatal(err)
	}
	old := append(commands(1, 1, 12, 100), commands(1, 13, 13, 2*partBytesMax)...)
	old = append(old, commands(1, 14, 15, 100)...)
	save(t, l, raft.Write{HardState: raft.HardState{Term: 1}, HardStateChanged: true, Entries: old})
	armed = true
	save(t, l, largeWrite())
	armed = false
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	if len(copies) < 6 {
		t.Fatalf("the Write took %d transactions, where at least 6 were to be interrupted", len(copies))
	}
	last := raft.Index(10)
	for n, dir := range append(copies, dir) {
		t.Run(fmt.Sprint("copy ", n), func(t *testing.T) { last = resumeAfterKill(t, dir, old, last) })
	}
	if last != 18 {
		t.Errorf("the last one ended with entry %d, expected 18", last)
	}
}

// resumeAfterKill opens the directory that a kill left, checks that its log reaches at least index least, and
// completes the write. It returns the last index that it found.
func resumeAfterKill(t *testing.T, dir string, old []raft.Entry, least raft.Index) raft.Index {
	l, err := open(dir, Options{Logger: slog.New(slog.DiscardHandler)}, smallTables)
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	w := largeWrite()
	expected := append(old[:10:10], w.Entries...)
	state := l.State()
	untouched := state.HardState.Term == 1
	if untouched {
		expected = old
	}
	last := state.Last
	if state.Faulty || last < least || int(last) > len(expected) {
		t.Fatalf("the log ends with entry %d, faulty %t; the one before ended with %d", last, state.Faulty, least)
	}
	compare(t, l, expected[:last])
	if !untouched {
		w.TruncateFrom, w.Entries = last+1, w.Entries[last-10:]
		least = last
	}
	save(t, l, w)
	compare(t, l, append(old[:10:10], largeWrite().Entries...))
	if _, err := l.Verify(t.Context()); err != nil {
		t.Error(err)
	}
	parts := 0
	for _, e := range l.mustEntries(t) {
		parts += max(1, (len(e.Data)+partBytesMax-1)/partBytesMax)
	}
	if records, _ := keysOf(t, l); records != parts {
		t.Errorf("%d records lie in Badger, the entries have %d", records, parts)
	}
	return least
}

func compare(t *testing.T, l *Log, expected []raft.Entry) {
	t.Helper()
	entries := l.mustEntries(t)
	if len(entries) != len(expected) {
		t.Fatalf("the log holds %d entries, expected %d", len(entries), len(expected))
	}
	for i := range entries {
		if entries[i].Term != expected[i].Term || !bytes.Equal(entries[i].Data, expected[i].Data) {
			t.Fatalf("entry %d isn't what was saved", entries[i].Index)
		}
	}
}

// mustEntries returns all entries.
func (l *Log) mustEntries(t *testing.T) []raft.Entry {
	t.Helper()
	v := l.view.Load()
	entries, err := l.Entries(v.base+1, v.last+1, 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	return entries
}
