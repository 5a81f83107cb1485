package badgerlog

import "fmt"

// Badger flushes each memtable into a new level-0 table, which is an open file. Its compactors would merge those
// tables, but each polls 20 times a second, and a segment is normally replaced before it needs one. So segments
// have no compactors, and Save limits the tables itself. Three things leave many tables in a segment:
//
//   - Tiny writes fill memtables with Badger's overhead, which segment.bytes omits. The segment is rotated early.
//   - Each restart flushes a nearly empty memtable. The segment is compacted, which is quick while it is small.
//     Rotating it would replace many tables by many segments.
//   - Rotations fail. The segment is compacted, which also drops its obsolete records.

const (
	// manyTables is the number of level-0 tables at which a segment is rotated or compacted.
	manyTables = 24
	// A segment that is waiting for its rotation is compacted at maxLevel0Tables or maxLevel0Bytes. Both leave a
	// working rotation ample time. spaceReserveBytes depends on maxLevel0Bytes.
	maxLevel0Tables = 128
	maxLevel0Bytes  = 2 * segmentBytes
)

// limitTables requests a rotation of the newest segment, or compacts it, if it has too many level-0 tables. It
// looks only once for each memtable. The caller holds mu, so writes wait for a compaction, but reads don't.
func (l *Log) limitTables() error {
	s := l.active
	memtable := s.wal.position()
	if memtable == s.checkedMemtable {
		return nil
	}
	s.checkedMemtable = memtable
	levels := s.db.Levels()
	level0 := levels[0]
	if level0.NumTables < manyTables && level0.Size < maxLevel0Bytes {
		return nil
	}
	var totalBytes int64
	for _, level := range levels {
		totalBytes += level.Size
	}
	if totalBytes >= memTableBytes {
		l.needsRotation = true
		if level0.NumTables < maxLevel0Tables && level0.Size < maxLevel0Bytes {
			return nil
		}
	}
	// Badger crashes if the disk fills up during a compaction. The tables can wait, because a member with a full
	// disk accepts no entries.
	free, err := l.options.freeBytes(l.dir)
	isDiskFull := err == nil && free < l.options.SpaceReserveBytes
	if isDiskFull || l.freeInodes() < reserveInodes {
		return nil
	}
	const workers = 1
	if err := s.db.Flatten(workers); err != nil {
		return fmt.Errorf("compact the %d tables of segment %d: %w", level0.NumTables, s.number, err)
	}
	return nil
}
