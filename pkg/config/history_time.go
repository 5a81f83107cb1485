package config

import (
	"fmt"
	"sort"
	"time"
)

// wrongClockRevisions is the longest run of revisions with wrong times that a search looks past.
const wrongClockRevisions = 256

// RevisionAtTime returns the revision that was current at t, by the leaders' clocks. A revision
// whose time contradicts its neighbors' counts by its position. It returns ErrPruned if history
// starts after t.
func (v *View) RevisionAtTime(t time.Time) (uint64, error) {
	revision := v.lastRevisionBy(t)
	if floor := v.Oldest(); revision < floor {
		return 0, fmt.Errorf("%w: history doesn't reach %s; name a later time, or a revision from %d on",
			ErrPruned, t.UTC().Format(time.RFC3339), floor)
	}
	return revision, nil
}

// RevisionAtTimeIn is RevisionAtTime for one namespace, and the same as RevisionIn.
func (v *View) RevisionAtTimeIn(namespace string, t time.Time) (uint64, error) {
	return v.RevisionIn(namespace, t)
}

// lastRevisionBy returns the journal's last revision up to a time, or 0. Every lookup by time uses it.
//
// A wrong clock leaves times out of order. The result splits the journal so that the fewest
// revisions are on the wrong side. In a tie, the time that is further from t counts as wrong.
func (v *View) lastRevisionBy(t time.Time) uint64 {
	millis := t.UnixMilli()
	best := v.scanStart(millis)
	// Among the revisions after best, surplus counts those later than t minus the others.
	// firstOffset is by how much the first of them is later.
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
		// Move the split to r if most revisions since best are not later than t.
		if surplus < 0 || (surplus == 0 && -offset < firstOffset) {
			best = r.Number
			surplus, firstOffset = 0, 0
		}
		if surplus > wrongClockRevisions {
			break
		}
	}
	return best
}

// scanStart returns a revision that is safely before a time, or 0. A wrong time can mislead its
// binary search, so it then walks back until earlier times clearly prevail.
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
