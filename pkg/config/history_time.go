package config

import (
	"sort"
	"time"
)

// wrongClockRevisions is the longest run of revisions with wrong times that a search looks past.
const wrongClockRevisions = 256

// lastRevisionBy returns the last revision in history that was made at or before t, or 0. Every lookup by time
// uses it.
//
// A leader with a wrong clock leaves times out of order, so there may be no point with only earlier times before
// it and only later times after it. The result is the point that leaves the fewest revisions on the wrong side.
// For the times 1, 2, 90, 4, 5, 7 and t = 6, that is the revision with time 5.
func (v *View) lastRevisionBy(t time.Time) uint64 {
	millis := t.UnixMilli()
	best := v.scanStart(millis)
	// Of the revisions scanned after best, surplus is the number that are later than t, minus the number that
	// aren't. firstOffset is how many milliseconds after t the first of those revisions lies.
	var surplus, firstOffset int64
	for r := range v.journal.From(best + 1) {
		offset := int64(r.TimeMillis) - millis
		if offset > 0 {
			surplus++
			if firstOffset == 0 {
				firstOffset = offset
			}
		} else {
			surplus--
		}
		// r is the better result if most revisions since best are not later than t. In a tie, either r or the
		// first revision after best has a wrong time. The time that is further from t counts as wrong.
		if surplus < 0 || (surplus == 0 && -offset < firstOffset) {
			best = r.Number
			surplus, firstOffset = 0, 0
		}
		// So many later times are no accident of a clock: the scan has passed t.
		if surplus > wrongClockRevisions {
			break
		}
	}
	return best
}

// scanStart returns a revision that is safely before a time, or 0. It estimates the position by binary search,
// which a wrong time can mislead. So it then walks back until more than wrongClockRevisions revisions in a row
// are not later than the time.
func (v *View) scanStart(millis int64) uint64 {
	estimate := sort.Search(int(v.Revision), func(n int) bool { // at most model.MaxRevision
		// The loop only fetches the first revision after n. The journal may lack n+1 itself.
		for r := range v.journal.From(uint64(n) + 1) {
			return int64(r.TimeMillis) > millis
		}
		return true
	})
	// earlier counts the consecutive revisions that are not later than the time.
	earlier := 0
	for r := range v.journal.Between(0, uint64(estimate)+1) {
		earlier++
		if int64(r.TimeMillis) > millis {
			earlier = 0
		}
		if earlier > wrongClockRevisions {
			return r.Number
		}
	}
	return 0
}
