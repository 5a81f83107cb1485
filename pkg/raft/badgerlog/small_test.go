package badgerlog

import (
	"errors"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/diskkey"
	"github.com/conclave-dev/conclave/pkg/raft"
)

func newestIsSmall(l *Log) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.active.small
}

func TestOnlyALargeWriteEndsASmallSegment(t *testing.T) {
	overhead := new(raft.Entry).SizeBytes()
	for name, c := range map[string]struct {
		count, size int
		small       bool
	}{
		"the largest small entries": {4, smallEntryBytes - overhead, true},
		"the most small entries":    {smallWriteBytes / (overhead + 1), 1, true},
		"one byte more":             {1, smallEntryBytes - overhead + 1, false},
		"one entry more":            {5, smallEntryBytes - overhead, false},
		"several records":           {1, 2 << 20, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			// Member 1 has the smallest memtables, and sealed records are the largest.
			l := openSmall(t, Options{LowMemory: true, Keys: []diskkey.Key{{1}}})
			entries := append(commands(0, 1, 1, 100), commands(0, 2, raft.Index(1+c.count), c.size)...)
			save(t, l, raft.Write{Entries: entries[:1]})
			began := time.Now()
			save(t, l, raft.Write{Entries: entries[1:]})
			t.Log("the write took", time.Since(began))
			if newestIsSmall(l) != c.small {
				t.Errorf("the newest segment is small: %t", !c.small)
			}
			compare(t, l, entries)
			compare(t, restarted(t, l), entries)
		})
	}
}

func TestSegmentsAreSmallAgainAfterOneWithoutALargeWrite(t *testing.T) {
	l := openSmall(t, Options{LowMemory: true})
	save(t, l, raft.Write{Entries: commands(0, 1, 1, 1<<20)})
	for i, small := range []bool{false, true, true} {
		beginSegment(t, l)
		if save(t, l, raft.Write{Entries: commands(0, raft.Index(i+2), raft.Index(i+2), 100)}); newestIsSmall(l) != small {
			t.Errorf("segment %d after the large write is small: %t", i+1, !small)
		}
	}
	if newestIsSmall(restarted(t, l)) {
		t.Error("a segment that was found on disk is small")
	}
}

func TestALargeWriteWithoutASegmentStopsTheLogAndLosesNothing(t *testing.T) {
	l := openSmall(t, Options{LowMemory: true})
	entries := commands(0, 1, 3, 100)
	save(t, l, raft.Write{Entries: entries})
	obstacle := filepath.Join(l.dir, logDirectory, "00000002")
	if err := os.WriteFile(obstacle, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	first := l.Save(&raft.Write{Entries: commands(0, 4, 4, 1<<20)})
	if later := l.Save(&raft.Write{Entries: commands(0, 4, 4, 1)}); first == nil || !errors.Is(later, first) {
		t.Fatalf("the large write got %v, and the next one %v", first, later)
	}
	_ = l.Close()
	if err := os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
	l, _ = reopenSmall(t, l.dir)
	expectLog(t, l, entries)
}

func TestLargeWritesTruncateDuringReadsAndMaintenance(t *testing.T) {
	l := openSmall(t, Options{LowMemory: true})
	entries := commands(0, 1, 1, 100)
	save(t, l, raft.Write{Entries: entries})
	var others sync.WaitGroup
	done := make(chan struct{})
	for _, work := range []func() error{
		l.BeginSmallSegment,
		func() error { _, err := l.Entries(1, 2, 1); l.Space(); return err },
	} {
		others.Go(func() {
			for {
				select {
				case <-done:
					return
				case <-time.After(50 * time.Millisecond):
				}
				if err := work(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	for term := raft.Term(1); term <= 8; term++ {
		next, hard := raft.Index(len(entries)+1), raft.HardState{Term: term}
		save(t, l, raft.Write{HardState: hard, Entries: commands(term, next, next+1, 100)})
		entries = append(entries, commands(term, next, next, 600<<10)...)
		save(t, l, raft.Write{HardState: hard, TruncateFrom: next, Entries: entries[next-1:]})
	}
	close(done)
	others.Wait()
	expectLog(t, l, entries)
}
