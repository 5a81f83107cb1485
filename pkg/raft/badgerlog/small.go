package badgerlog

import (
	"fmt"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// At a flush, Badger holds two memtables and a table builder in Go's heap. With Options.LowMemory, a new segment is
// therefore small: its memtables have a quarter of the usual size. Their transactions can't hold a large record, so a
// large write first begins a normal segment. A small memtable can't replay a normal one's write-ahead log either, so
// Open treats every segment that it finds as normal. Nothing on disk distinguishes the two kinds.
const (
	smallTableBytes = memTableBytes / 4
	// smallSegmentBytes is the rotation size of a small segment. It gives as many tables as a normal segment
	// has.
	smallSegmentBytes = segmentBytes / 4
	// smallEntryBytes is the largest entry for a small segment. Together with a head record, it fits into one
	// transaction, which is limited to 15 % of a memtable.
	smallEntryBytes = smallTableBytes / 8
	// smallWriteBytes is the largest write for a small segment. It takes at most four transactions, each with a
	// sync.
	smallWriteBytes = smallTableBytes / 2
	// smallSegmentsMax is the segment count from which new segments are normal, because each table is an open
	// file.
	smallSegmentsMax = 16
)

// withSmallTables returns o with the sizes of a small segment.
func withSmallTables(o badger.Options, member raft.MemberID) badger.Options {
	return o.WithMemTableSize(jitteredMemTableBytes(member, smallTableBytes)).WithBaseTableSize(smallTableBytes).
		WithBlockSize(2 * smallEntryBytes).WithValueThreshold(smallTableBytes * 15 / 100)
}

// fitsSmallSegment reports whether a small segment can take the entries as one write.
func fitsSmallSegment(entries []raft.Entry) bool {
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
//
// The log could instead reopen the small segment with larger memtables. But that would block the log's readers during a
// save, and add another mechanism to the code that makes writes durable.
func (l *Log) makeRoomFor(entries []raft.Entry) error {
	if fitsSmallSegment(entries) {
		return nil
	}
	// A concurrent rotation may add another small segment while mu is released. So flag whichever segment is the
	// newest, and check again.
	for {
		l.active.hadLargeWrite = true
		if !l.active.small {
			return nil
		}
		l.mu.Unlock()
		err := l.leaveSmallSegment()
		l.mu.Lock()
		if err != nil {
			return fmt.Errorf("begin a segment for a large write: %w", err)
		}
	}
}

// leaveSmallSegment begins a new segment if the newest is still small.
func (l *Log) leaveSmallSegment() error {
	l.maintenanceMu.Lock()
	defer l.maintenanceMu.Unlock()
	if !l.active.small { // Safe without mu: replacing the newest segment requires maintenanceMu.
		return nil
	}
	defer l.scheduleMaintenance()
	return l.beginSegment()
}
