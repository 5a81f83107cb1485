package badgerlog

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// indexRange is an inclusive range of log indexes.
type indexRange struct {
	first raft.Index
	last  raft.Index
}

// obsoleteRanges tracks the entries that are no longer in the log but still have records in a segment. They are before
// the log's start after a compaction, or past its end after a truncation. Their values are never read. Each batch
// deletes some of them, so neither a compaction nor a truncation has to wait for deletions.
type obsoleteRanges struct {
	// ranges are disjoint and in ascending order.
	ranges []indexRange
	// parts holds the record count of every entry that has more than one record, whether obsolete or live.
	parts map[raft.Index]int
}

func newObsoleteRanges() *obsoleteRanges { return &obsoleteRanges{parts: make(map[raft.Index]int)} }

// markObsolete adds the entries from first to last. None of them may be obsolete already.
func (o *obsoleteRanges) markObsolete(first, last raft.Index) {
	if first > last {
		return
	}
	at, _ := slices.BinarySearchFunc(o.ranges, first, func(s indexRange, i raft.Index) int {
		if s.first < i {
			return -1
		}
		return 1
	})
	o.ranges = slices.Insert(o.ranges, at, indexRange{first, last})
	// Merge the new range with adjacent ranges.
	if next := at + 1; next < len(o.ranges) && o.ranges[next].first == last+1 {
		o.ranges[at].last = o.ranges[next].last
		o.ranges = slices.Delete(o.ranges, next, next+1)
	}
	if at > 0 && o.ranges[at-1].last+1 == first {
		o.ranges[at-1].last = o.ranges[at].last
		o.ranges = slices.Delete(o.ranges, at, at+1)
	}
}

// replace marks entry i as live, because it is about to be written as the given number of records. It returns
// the entry's previous record count if the count was above 1, and otherwise 0. The caller must delete the surplus
// records.
func (o *obsoleteRanges) replace(i raft.Index, parts int) (old int) {
	old = o.parts[i]
	delete(o.parts, i)
	if parts > 1 {
		o.parts[i] = parts
	}
	for n, s := range o.ranges {
		if i < s.first || i > s.last {
			continue
		}
		before := indexRange{s.first, i - 1}
		after := indexRange{i + 1, s.last}
		rest := slices.DeleteFunc([]indexRange{before, after}, func(s indexRange) bool { return s.first > s.last })
		o.ranges = slices.Replace(o.ranges, n, n+1, rest...)
		break
	}
	return old
}

// peek returns the lowest obsolete index and its record count. ok is false if no entry is obsolete.
func (o *obsoleteRanges) peek() (i raft.Index, parts int, ok bool) {
	if len(o.ranges) == 0 {
		return 0, 0, false
	}
	i = o.ranges[0].first
	return i, max(1, o.parts[i]), true
}

// pop removes the entry that peek returned. The caller deletes its records.
func (o *obsoleteRanges) pop() {
	s := &o.ranges[0]
	delete(o.parts, s.first)
	s.first++
	if s.first > s.last {
		o.ranges = o.ranges[1:]
	}
}

// count returns the number of obsolete entries.
func (o *obsoleteRanges) count() uint64 {
	var n uint64
	for _, s := range o.ranges {
		n += uint64(s.last - s.first + 1)
	}
	return n
}
