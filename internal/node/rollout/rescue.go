package rollout

import (
	"cmp"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

// A reader that fails on the stable release may need the candidate. The leader names one such
// reader of each document: its rescue reader, which the record calls Rescuer. Once that works
// on the candidate, the document is Rescued, and all its failing readers get the candidate.

// retryTime is how long a reader that fails on both releases stays with one of them.
const retryTime = 2 * time.Minute

// planRescues updates the rescue of each document that has or needs one.
func (d *decider) planRescues() {
	for _, doc := range d.documents {
		if doc.failing == 0 && doc.Rescuer == 0 {
			continue
		}
		doc.Rescued = d.candidateCures(doc)
		next := d.nextRescueReader(doc)
		if next != 0 && next != doc.Rescuer {
			d.timers.rescueSince = d.timers.rescueSince.with(doc.ID, d.now)
		}
		doc.Rescuer = next
	}
}

// candidateCures reports whether all of a document's failing readers should get the candidate.
func (d *decider) candidateCures(doc *document) bool {
	if doc.failBoth > 0 && doc.rescued == 0 {
		return false
	}
	return doc.Rescued || d.anyReader(func(r *reader) bool {
		return r.document == doc && r.standing == rescued && d.now-r.acceptedAt() >= readertable.HoldTime
	})
}

// nextRescueReader returns the hash of a document's rescue reader, or 0 if it needs none.
func (d *decider) nextRescueReader(doc *document) uint64 {
	current := d.rescueReaderOf(doc)
	best := d.bestReader(func(r *reader) bool { return r.document == doc && r.isFailing() }, compareForRescue)
	tableIsNew := d.now-d.clock(d.in.Readers.Since) < readertable.MaxBackOff
	switch {
	case best == nil && current == nil && tableIsNew:
		return doc.Rescuer // It may be in a back-off, so that a new leader hasn't heard from it.
	case best == nil:
		return 0
	case current != nil && d.keepsRescue(current, best):
		return doc.Rescuer
	}
	return best.hash
}

// rescueReaderOf returns the reader that a document's entry names, or nil. Of several
// readers with that name, it is the one that reported last.
func (d *decider) rescueReaderOf(doc *document) (found *reader) {
	for i := range d.readers {
		if r := &d.readers[i]; r.document == doc && r.hash == doc.Rescuer {
			found = r
		}
	}
	return found
}

// keepsRescue reports whether the current rescue reader stays, or gives way to the best failing reader.
func (d *decider) keepsRescue(current, best *reader) bool {
	switch {
	case !current.isFailing():
		return false
	case current.standing != excused && current.hasCandidate:
		return true
	case current.standing != excused:
		// It hasn't fetched the candidate. An agent that starts now waits to be named, but one of 0.3.0 doesn't.
		return !best.sendsFacts() && !best.hasCandidate
	case best.standing == excused:
		return true // All have failed on the candidate.
	case best.standing == rescued:
		return false
	case current.failure == fellSilent:
		return false // It may have been deleted, which says nothing about the candidate.
	}
	return d.now-d.timers.rescueSince[current.document.ID] < retryTime
}

// compareForRescue orders failing readers by how soon they can show that the candidate cures them.
func compareForRescue(a, b *reader) int {
	hasChance := func(r *reader) bool { return r.standing != excused }
	isTrying := func(r *reader) bool { return hasChance(r) && r.hasCandidate }
	return cmp.Or(
		prefer(a.standing == rescued, b.standing == rescued),
		prefer(isTrying(a), isTrying(b)),
		prefer(hasChance(a), hasChance(b)),
		cmp.Compare(a.seen, b.seen),
	)
}
