package badgerlog

import (
	"fmt"
	"math"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file maps log indexes to segments, the Badger databases that the log is split into. Only the newest
// segment is written. For example, let two segments begin at 1 and 100. A truncation from 80 leaves the older
// segment untouched: the newer one now begins at 80, which makes the older one's entries 80 to 99 obsolete.

// segmentRange is a segment with the indexes that it covers: from first until the next segmentRange begins. The
// segment's records outside that range are obsolete.
type segmentRange struct {
	first   raft.Index
	segment *segment
}

// rangeAt returns the segment range that covers index i, and the last index of that range.
func (v *view) rangeAt(i raft.Index) (span segmentRange, last raft.Index) {
	n := len(v.ranges) - 1
	last = v.last
	for ; n > 0 && v.ranges[n].first > i; n-- {
		last = v.ranges[n].first - 1
	}
	return v.ranges[n], last
}

// markObsolete marks the entries from first to last as obsolete in the segments that cover them. None of them
// may be obsolete already.
func (v *view) markObsolete(first, last raft.Index) {
	for n, span := range v.ranges {
		end := last
		if n+1 < len(v.ranges) {
			end = min(last, v.ranges[n+1].first-1)
		}
		span.segment.obsolete.markObsolete(max(first, span.first), end)
	}
}

// liveRanges returns the ranges that cover at least one index after base, and always the newest range. A range
// ends where any newer range begins. For example, if ranges begin at 1, 100 and (after a truncation) 80, the
// second covers nothing.
func liveRanges(ranges []segmentRange, base raft.Index) []segmentRange {
	var live []segmentRange
	newerFirst := raft.Index(math.MaxUint64) // The lowest index that a newer range covers.
	for n, span := range slices.Backward(ranges) {
		isNewest := n == len(ranges)-1
		firstAfterBase := max(span.first, base+1)
		if isNewest || firstAfterBase < newerFirst {
			live = append(live, span)
		}
		newerFirst = min(newerFirst, span.first)
	}
	slices.Reverse(live)
	return live
}

// liveRangesFrom is like liveRanges, but first extends the newest range to cover all indexes from i on.
func liveRangesFrom(i raft.Index, ranges []segmentRange, base raft.Index) []segmentRange {
	ranges = slices.Clone(ranges)
	newest := &ranges[len(ranges)-1]
	newest.first = min(newest.first, i)
	return liveRanges(ranges, base)
}

// readRanges reads each segment's first index, and returns the live ranges.
func (l *Log) readRanges() ([]segmentRange, error) {
	ranges := make([]segmentRange, len(l.segments))
	for n, s := range l.segments {
		ranges[n].segment = s
		if err := s.db.View(func(txn *badger.Txn) (err error) {
			ranges[n].first, err = readFirstIndex(txn, s)
			return err
		}); err != nil {
			return nil, fmt.Errorf("segment %d: %w", s.number, err)
		}
	}
	return liveRanges(ranges, l.base.at.Index), nil
}
