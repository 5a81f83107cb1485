package rollout

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/config"
)

// Two lists in the channel's replicated record pin readers to the stable release after they failed on the
// candidate, the release being rolled out. The lists hold hashes of the readers' names:
//
//   - Fleet.Suspects has readers whose health on the stable release was unknown. If they work there, their
//     failure counts against the candidate.
//   - Fleet.Retries has readers that fail on both releases. They test whether the stable release works again, as
//     after an outage.

// pinnedReaders has the hashes of the readers for both lists.
type pinnedReaders struct{ suspects, retries []uint64 }

func (d *decider) isListedSuspect(r *reader) bool { return slices.Contains(d.fleet.Suspects, r.hash) }

func (d *decider) isListedRetry(r *reader) bool { return slices.Contains(d.fleet.Retries, r.hash) }

// pinFailedReaders rebuilds both lists. Their length is limited, and readers that are already listed have
// priority, so that a new reader doesn't interrupt their test of the stable release.
func (d *decider) pinFailedReaders() {
	listed, added := d.readersToPin()
	if d.all.suspects+d.all.failingOnBoth == 0 {
		// No reader is a suspect or currently fails on both releases. So added can hold only readers that failed
		// on both earlier, and are no longer known to fail on the stable release. They need no new test of it.
		added = pinnedReaders{}
	}
	suspects := slices.Concat(listed.suspects, added.suspects)
	if !d.heardFromAll() { // A listed suspect may not have reported to this leader yet.
		suspects = slices.Concat(d.missingSuspects(), suspects)
	}
	d.fleet.Suspects = limitAndSort(suspects)
	d.fleet.Retries = limitAndSort(slices.Concat(listed.retries, added.retries))
}

// readersToPin returns the readers that belong in one of the lists. listed has those that the record already pins,
// and added has the new readers.
func (d *decider) readersToPin() (listed, added pinnedReaders) {
	for i := range d.readers {
		r := &d.readers[i]
		if r.candidateHealth != fails || r.class == left {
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
	return listed, added
}

// missingSuspects returns the listed suspects that the table lacks.
func (d *decider) missingSuspects() []uint64 {
	return slices.DeleteFunc(slices.Clone(d.fleet.Suspects), func(hash uint64) bool {
		return d.anyReader(func(r *reader) bool { return r.hash == hash })
	})
}

// belongsToSuspects reports whether the reader belongs in Fleet.Suspects. It stays there from its failure on the
// candidate until it leaves, or fails on the stable release too.
func (d *decider) belongsToSuspects(r *reader) bool {
	return r.class == suspect || (d.isListedSuspect(r) && r.stableHealth != fails)
}

// belongsToRetries reports whether a reader that fails on both releases should get the stable release now. After
// an outage, either release may be the first to work again, so the reader alternates between them. It is pinned
// if it failed last on the candidate, and hasn't failed on the stable release for alternateAfter. Its next
// failure there ends the pin.
func (d *decider) belongsToRetries(r *reader) bool {
	if r.class != failedOnBoth || !r.failedOnCandidate() {
		return false
	}
	failedLastOnCandidate := d.failedAt(r) > r.failedOnStableAt()
	stableIsDue := d.now-r.failedOnStableAt() > alternateAfter
	// Only a reader that would otherwise get the candidate needs a pin. A pinned reader is never selected, so being
	// listed counts too.
	wouldGetCandidate := r.selected || d.isListedRetry(r)
	return failedLastOnCandidate && stableIsDue && wouldGetCandidate
}

// limitAndSort returns the first config.MaxSparedReaders hashes, sorted and without duplicates. It modifies
// hashes.
func limitAndSort(hashes []uint64) []uint64 {
	first := hashes[:min(len(hashes), config.MaxSparedReaders)]
	slices.Sort(first)
	return slices.Compact(first)
}
