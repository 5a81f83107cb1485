package rollout

import "cmp"

// A trier is a reader that the record names to try the candidate, whatever its hash.
// The step has one, Rollout.First, if no other reader tries. Each due document has one,
// RolloutDocument.Trier, if none of its readers tries.

// updateTriers frees the places of triers that can give no evidence any more. If there are
// none, it fills the empty places. It reports whether it changed the record.
func (d *decider) updateTriers() (changed bool) {
	if first := d.rollout.First; first != "" && d.trierIsGone(d.rollout.Hash(first)) {
		d.countExit(d.rollout.Hash(first))
		d.rollout.First = ""
		d.rollout.Replaced++
		changed = true
	}
	for _, doc := range d.documents {
		if doc.Trier != 0 && d.trierIsGone(doc.Trier) {
			d.countExit(doc.Trier)
			doc.Trier = 0
			changed = true
		}
	}
	if changed {
		return true // The next decision fills the places, from a tally without these triers.
	}
	named := d.nameTriers()
	return named > 0
}

// trierIsGone reports whether no reader of that name can give evidence any more.
func (d *decider) trierIsGone(hash uint64) bool {
	return !d.anyReader(func(r *reader) bool { return r.hash == hash && d.keepsTrying(r) })
}

func (d *decider) keepsTrying(r *reader) bool {
	switch {
	case r.isMissing():
		return r.isExport() // Its trial goes on without the operator.
	case r.standing == left:
		return d.mayReturn(r)
	case r.stable == fails:
		return !d.can.rescue && d.all.available == 0 // It stands in for a rescue reader.
	case r.standing == blamed, r.standing == excused:
		return false
	}
	return r.allowsTrial()
}

// countExit adds a trier that is gone to its document's exits, if the candidate may have ended it.
// A name counts once, for the document on which it reported last.
func (d *decider) countExit(hash uint64) {
	var doc *document
	for i := range d.readers {
		if r := &d.readers[i]; r.hash == hash && r.standing == left && r.mayHaveEndedOnCandidate() {
			doc = r.document
		}
	}
	if doc != nil && !doc.Passed {
		doc.Exits++
	}
}

// nameTriers names a trier for the step, and for each document that lacks one. It returns their number.
func (d *decider) nameTriers() int {
	named := map[string]bool{}
	if d.rollout.First == "" && d.all.trying == 0 {
		if r := d.bestTrier(nil, named); r != nil {
			d.rollout.First = r.selectedAs()
			named[r.selectedAs()] = true
		}
	}
	for _, doc := range d.documents {
		if !d.lacksTrier(doc) {
			continue
		}
		// A reader with two requests that was just named tries both documents.
		if r := d.bestTrier(doc, named); !named[r.selectedAs()] {
			doc.Trier = r.hash
			named[r.selectedAs()] = true
		}
	}
	return len(named)
}

// lacksTrier reports whether a document needs a trier, and has a reader that can be one.
func (d *decider) lacksTrier(doc *document) bool {
	switch {
	case !d.can.tryEachDocument, doc.phase(d.scope()) != due:
		return false
	case doc.Trier != 0, doc.trying > 0, doc.available == 0:
		return false
	}
	// The step's trier may be a reader of this document that was just named, or that may return.
	return !d.anyReader(func(r *reader) bool { return r.document == doc && r.selectedAs() == d.rollout.First })
}

// bestTrier returns the reader that should try the candidate for a document or, with nil, for
// the step. It returns nil if there is none. named has the readers that this decision has named.
func (d *decider) bestTrier(doc *document, named map[string]bool) *reader {
	eligible := func(r *reader) bool {
		if doc != nil && r.document != doc {
			return false
		}
		if r.document.Trier != 0 {
			return false // Its document's trier has left, and may return with the candidate.
		}
		// Without rescues, this is a failing reader's only way to the candidate.
		standsIn := !d.can.rescue && r.isFailing() && !r.selected
		return r.isAvailable() || standsIn
	}
	worksNow := func(r *reader) bool { return r.stable == works && r.acceptsItsDocument() }
	return d.bestReader(eligible, func(a, b *reader) int {
		return cmp.Or(
			prefer(named[a.selectedAs()], named[b.selectedAs()]), // It gets the candidate anyway.
			prefer(a.stable != fails, b.stable != fails),
			prefer(a.document.ID == d.attempt.Failed.ID, b.document.ID == d.attempt.Failed.ID),
			prefer(worksNow(a), worksNow(b)),
			prefer(a.document.ID != otherDocuments, b.document.ID != otherDocuments),
			prefer(!a.isExport(), !b.isExport()),
			cmp.Compare(a.seen, b.seen),
		)
	})
}
