package rollout

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/config"
)

// Two lists in the record give the stable release to readers that failed on the candidate.
// Suspects show there whether they count against it. Retries fail on both releases, and see
// whether the stable one works again, as after an outage.

// sparedReaders has the hashes of the readers for both lists.
type sparedReaders struct{ suspects, retries []uint64 }

func (d *decider) isListedSuspect(r *reader) bool { return slices.Contains(d.fleet.Suspects, r.hash) }

func (d *decider) isListedRetry(r *reader) bool { return slices.Contains(d.fleet.Retries, r.hash) }

// spareReaders writes both lists. They have a limit, and those on them keep their places.
func (d *decider) spareReaders() {
	var listed, added sparedReaders
	for i := range d.readers {
		r := &d.readers[i]
		if r.candidate != fails || r.standing == left {
			continue
		}
		into := &added
		if d.isListedSuspect(r) || d.isListedRetry(r) {
			into = &listed
		}
		switch {
		case d.belongsToSuspects(r):
			into.suspects = append(into.suspects, r.hash)
		case d.belongsToRetries(r):
			into.retries = append(into.retries, r.hash)
		}
	}
	if d.all.suspects+d.all.failBoth == 0 {
		added = sparedReaders{} // Nobody is known to fail on both releases now, so no retry begins.
	}
	suspects := slices.Concat(listed.suspects, added.suspects)
	if !d.heardFromAll() { // A suspect that the table lacks may still be there.
		suspects = slices.Concat(d.unheardSuspects(), suspects)
	}
	d.fleet.Suspects = recordedList(suspects)
	d.fleet.Retries = recordedList(slices.Concat(listed.retries, added.retries))
}

// unheardSuspects returns the listed suspects that the table lacks.
func (d *decider) unheardSuspects() []uint64 {
	return slices.DeleteFunc(slices.Clone(d.fleet.Suspects), func(hash uint64) bool {
		return d.anyReader(func(r *reader) bool { return r.hash == hash })
	})
}

// belongsToSuspects holds from a new reader's failure until it leaves, or fails on the stable release.
func (d *decider) belongsToSuspects(r *reader) bool {
	return r.standing == suspect || d.isListedSuspect(r) && r.stable != fails
}

// belongsToRetries reports whether a reader that fails on both releases should have the stable one again.
func (d *decider) belongsToRetries(r *reader) bool {
	if r.standing != excused || !r.failed() {
		return false
	}
	failedLastOnCandidate := d.failedAt(r) > r.failedOnStableAt()
	stableIsDue := d.now-r.failedOnStableAt() > retryTime
	wouldGetCandidate := r.selected || d.isListedRetry(r)
	return failedLastOnCandidate && stableIsDue && wouldGetCandidate
}

// recordedList returns as many of the first hashes as the record takes, in its order.
func recordedList(hashes []uint64) []uint64 {
	first := hashes[:min(len(hashes), config.MaxSparedReaders)]
	slices.Sort(first)
	return slices.Compact(first)
}
