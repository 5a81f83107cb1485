package rollout

import (
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

// tally counts the readers of one document, or of all.
type tally struct {
	// readers counts all. Of those, recent have reported within the policy's silence, or are failing.
	readers, recent int
	// allowTrial readers may get the candidate before the last step. Of those, triable aren't away.
	allowTrial, triable int
	// owing readers owe a verdict.
	owing int
	// working readers work on the stable release, or have shown that they work on the candidate.
	working int

	// These count readers that don't fail on the stable release.
	//
	// needStable counts those that still report, even if they accept the candidate.
	// A halt waits until they have left.
	needStable int
	// available readers could be named to try the candidate.
	available int
	// trying readers are pending, accepted or suspect: they are evidence, or may become so.
	trying int

	// failing readers fail on the stable release. Of those, rescued work on the candidate,
	// and failBoth have failed on it too.
	failing, rescued, failBoth int

	// These count the readers of one standing.
	blamed, suspects, lost int
	// blamedExample and lostExample are the readers that a reason names.
	blamedExample, lostExample *reader

	// exited readers ended by themselves as soon as they had the candidate.
	exited int
	// restarting readers have left and returned with the candidate more than once.
	restarting int

	// withoutReplicas counts the exports that have recently said so, and updates all by their update.
	withoutReplicas int
	updates         [readertable.UpdateBlocked + 1]int
	// deleted counts the exports that have left for good.
	deleted int
	// silentExport is an export that has stopped reporting, or nil.
	silentExport *reader

	// fromAccepted and fromRescued are the evidence of the readers of these standings.
	fromAccepted, fromRescued evidence
}

// evidence is the best that some readers have shown for the candidate in this step.
type evidence struct {
	// begun is set if one of them accepts it. since is when the first began its bake.
	begun bool
	since time.Duration
	// baked is set once one of them has reported after a whole bake.
	baked bool
	// verified is set if such a reader knows that its program read the document.
	verified bool
}

// evidence returns what speaks for the candidate. Rescued readers may run another image,
// so they speak only where no other reader could.
func (t *tally) evidence() evidence {
	if t.trying+t.available > 0 {
		return t.fromAccepted
	}
	return t.fromRescued
}

// count adds a judged reader to a tally.
func (d *decider) count(r *reader, t *tally) {
	t.readers++
	if !d.isSilent(r) || r.isFailing() {
		t.recent++
	}
	if r.exitedEarly() {
		t.exited++
	}
	if r.keepsRestarting() {
		t.restarting++
	}
	if r.allowsTrial() {
		t.allowTrial++
	}
	if r.owesVerdict() {
		t.owing++
	}
	if r.isExport() {
		d.countExport(r, t)
	}
	d.countStanding(r, t)
	if r.isAway() {
		return
	}
	if r.allowsTrial() {
		t.triable++
	}
	if d.isWorking(r) {
		t.working++
	}
	switch {
	case r.stable == fails:
		t.failing++
	case r.reports():
		t.needStable++
	}
}

func (d *decider) countExport(r *reader, t *tally) {
	t.updates[r.update()]++
	switch {
	case r.row.History.Deleted:
		t.deleted++
	case d.isSilent(r) && r.presence != departed:
		t.silentExport = r
	case d.staysWithoutReplicas(r):
		t.withoutReplicas++
	}
}

// nobodyAllowsTrial reports whether there are readers, and all are exports that allow no trial.
func (t *tally) nobodyAllowsTrial() bool { return t.needStable+t.failing > 0 && t.allowTrial == 0 }

func (d *decider) countStanding(r *reader, t *tally) {
	switch r.standing {
	case untried:
		if r.selected {
			t.trying++
		}
		if r.isAvailable() {
			t.available++
		}
	case accepted:
		t.trying++
		d.addEvidence(r, &t.fromAccepted)
	case blamed:
		t.blamed++
		if t.blamedExample == nil || r.isExport() { // No tolerance excuses an export, so it goes first.
			t.blamedExample = r
		}
	case suspect:
		t.trying++
		t.suspects++
	case rescued:
		t.rescued++
		d.addEvidence(r, &t.fromRescued)
	case excused:
		if r.stable == fails {
			t.failBoth++
		}
	case lost:
		t.lost++
		if t.lostExample == nil {
			t.lostExample = r
		}
	case needsRescue, left, silent:
	}
}

// addEvidence adds a reader that accepts the candidate.
func (d *decider) addEvidence(r *reader, e *evidence) {
	start := d.bakeStartOf(r)
	if !e.begun || start < e.since {
		e.begun = true
		e.since = start
	}
	if r.seen-start >= d.bake() {
		e.baked = true
		e.verified = e.verified || r.verifies()
	}
}

// isWorking reports whether a reader keeps its document from being dropped.
func (d *decider) isWorking(r *reader) bool {
	switch {
	case r.acceptsCandidate() && d.now-r.acceptedAt() >= d.holdTime():
		return true
	case !r.reports(), r.stable == fails:
		return false
	}
	return r.stable == works || r.explainsDelay()
}

// stableIsBroken reports whether some reader fails on the stable release, and none works on it.
func (d *decider) stableIsBroken() bool {
	worksOnStable := func(r *reader) bool { return r.reports() && r.stable == works }
	return d.all.failing > 0 && !d.anyReader(worksOnStable)
}

// anyReader reports whether a condition holds for some reader.
func (d *decider) anyReader(holds func(*reader) bool) bool {
	return d.firstReader(holds) != nil
}

// firstReader returns the first reader for which a condition holds, or nil.
func (d *decider) firstReader(holds func(*reader) bool) *reader {
	for i := range d.readers {
		if holds(&d.readers[i]) {
			return &d.readers[i]
		}
	}
	return nil
}

// bestReader returns the greatest of the eligible readers, or nil. Of equal ones, it returns the first.
func (d *decider) bestReader(eligible func(*reader) bool, compare func(a, b *reader) int) (best *reader) {
	for i := range d.readers {
		r := &d.readers[i]
		if eligible(r) && (best == nil || compare(r, best) > 0) {
			best = r
		}
	}
	return best
}

// prefer compares two readers by a condition. The one that meets it is the greater.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
