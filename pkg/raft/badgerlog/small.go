package badgerlog

import (
	"fmt"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// At a flush, Badger holds two memtables and a table builder in Go's heap. With
// Options.LowMemory, a new segment is therefore small: its memtables have a quarter of the
// usual size. Their transactions can't hold a large record, so a large write first begins a
// normal segment. A small memtable can't replay a normal one's write-ahead log either, so Open
// treats every segment that it finds as normal. Nothing on disk tells the two kinds apart.
const (
	smallTableBytes = memTableBytes / 4
	// smallSegmentBytes gives as many tables as a normal segment has.
	smallSegmentBytes = segmentBytes / 4
	// smallEntryBytes fits a transaction, which takes 15 % of a memtable, beside a head record.
	smallEntryBytes = smallTableBytes / 8
	// smallWriteBytes takes at most four transactions, each with a sync.
	smallWriteBytes = smallTableBytes / 2
	// smallSegmentsMax ends small segments in a long log, because each table is an open file.
	smallSegmentsMax = 16
)

func withSmallTables(o badger.Options, member raft.MemberID) badger.Options {
	return o.WithMemTableSize(memTableBytesOf(member, smallTableBytes)).WithBaseTableSize(smallTableBytes).
		WithBlockSize(2 * smallEntryBytes).WithValueThreshold(smallTableBytes * 15 / 100)
}

func fitSmallSegment(entries []raft.Entry) bool {
	total := 0
	for i := range entries {
		size := entries[i].SizeBytes()
		total += size
		if size > smallEntryBytes || total > smallWriteBytes {
			return false
		}
	}
	return true
}

// makeRoomFor begins a normal segment if the newest is too small for the entries. The caller
// holds mu, which is released meanwhile.
func (l *Log) makeRoomFor(entries []raft.Entry) error {
	if fitSmallSegment(entries) {
		return nil
	}
	for l.hadLargeWrite = true; l.small; l.hadLargeWrite = true {
		l.mu.Unlock()
		err := l.leaveSmallSegment()
		l.mu.Lock()
		if err != nil {
			return fmt.Errorf("begin a segment for a large write: %w", err)
		}
	}
	return nil
}

func (l *Log) leaveSmallSegment() error {
	l.tending.Lock()
	defer l.tending.Unlock()
	if !l.small { // Only a holder of tending replaces the newest segment.
		return nil
	}
	defer l.tendSoon()
	return l.beginSegment()
}
