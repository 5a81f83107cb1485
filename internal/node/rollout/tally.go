package rollout

import (
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

// The rules of a rollout read these counts instead of single readers. The candidate is the release being rolled
// out, and a bake is the time for which a step's readers must work on it. A reader group is all readers of one
// document. An export is a ConfigExport: one reader for all pods of its workloads.

// tally counts the readers of one reader group, or of all groups.
type tally struct {
	// readers counts all readers.
	// recent counts the readers that have reported within the policy's silence, or are failing.
	readers, recent int
	// allowingTrial counts the readers that may get the candidate before the last step. That excludes only
	// exports that have left, or can't run an extra trial pod.
	// presentAllowingTrial counts the subset that still reports, or is expected back.
	allowingTrial, presentAllowingTrial int
	// owingVerdict counts the readers that the rollout must wait for; see reader.owesVerdict.
	owingVerdict int
	// departed counts the readers that have announced their shutdown.
	departed int
	// hasRecentDeparture is set if one of them did so within the policy's silence.
	hasRecentDeparture bool
	// working readers work on the stable release, or have shown that they work on the candidate.
	working int

	// needStable counts the reporting readers that don't fail on the stable release, even if they accept the
	// candidate. A rollout that has halted after a failure waits until they have left.
	needStable int
	// available counts the readers that don't get the candidate yet, and could be picked to try it.
	available int
	// trying counts the readers that are testing the candidate: accepted, suspect, or selected and untried.
	trying int

	// failingOnStable counts the readers that fail on the stable release.
	// rescued counts the subset that works on the candidate. failingOnBoth counts the subset that has failed on it too.
	failingOnStable, rescued, failingOnBoth int

	// These count readers that failed on the candidate. A regressed reader works on the stable release, a
	// suspect has yet to show whether it does, and a lost reader never came back to show it.
	regressed, suspects, lost int
	// regressedExample and lostExample are the readers that a withdrawal's reason names.
	regressedExample, lostExample *reader

	// exitedEarly counts the readers that ended by themselves as soon as they had the candidate.
	exitedEarly int
	// leftDuringBake counts the readers that shut down with the candidate before their bake in this step ended.
	leftDuringBake int
	// restarting readers have left and returned with the candidate more than once.
	restarting int

	// withoutReplicas counts the exports that have recently reported zero replicas.
	withoutReplicas int
	// updates counts the exports by the state of their workloads' update.
	updates [readertable.UpdateBlocked + 1]int
	// deleted counts the deleted exports.
	deleted int
	// silentOperator is an export or importer that has stopped reporting, or nil.
	silentOperator *reader
	// skippedImporter is an importer without which the rollout continues, or nil. It is the first by name, so that the
	// status doesn't change with each report.
	skippedImporter *reader

	// fromRescued is the evidence from readers that work only on the candidate. fromAccepted is the evidence
	// from the other readers that accept it.
	fromAccepted, fromRescued evidence
}

// evidence summarizes how far a set of readers has got with the current step's bake.
type evidence struct {
	// begun is set if one of the readers accepts the candidate.
	begun bool
	// since is when the first of them began its bake.
	since time.Duration
	// baked is set once one of them has reported after a whole bake.
	baked bool
	// verified is set if such a reader knows that its program read the document.
	verified bool
}

// evidence returns the evidence for the candidate. A rescued reader may run a new image that needs the candidate,
// which doesn't show that the old image works with it. So rescued readers count only if no other reader is trying
// the candidate, or could try it.
func (t *tally) evidence() evidence {
	if t.trying+t.available > 0 {
		return t.fromAccepted
	}
	return t.fromRescued
}

// count adds a classified reader to a tally.
func (d *decider) count(r *reader, t *tally) {
	t.readers++
	if !d.isSilent(r) || r.failsOnStable() {
		t.recent++
	}
	if r.exitedEarly() {
		t.exitedEarly++
	}
	if d.leftDuringBake(r) {
		t.leftDuringBake++
	}
	if r.keepsRestarting() {
		t.restarting++
	}
	if r.allowsTrial() {
		t.allowingTrial++
	}
	if r.owesVerdict() {
		t.owingVerdict++
	}
	if r.presence == departed {
		t.departed++
		t.hasRecentDeparture = t.hasRecentDeparture || !d.isSilent(r)
	}
	if r.isOperator() && d.isSilent(r) && r.presence != departed {
		t.silentOperator = r
	}
	if r.isImporter() && r.class == left && (t.skippedImporter == nil || r.name() < t.skippedImporter.name()) {
		t.skippedImporter = r
	}
	if r.isExport() {
		d.countExport(r, t)
	}
	d.countClass(r, t)
	if r.isAway() {
		return
	}
	if r.allowsTrial() {
		t.presentAllowingTrial++
	}
	if d.isWorking(r) {
		t.working++
	}
	switch {
	case r.stableHealth == fails:
		t.failingOnStable++
	case r.isReporting():
		t.needStable++
	}
}

func (d *decider) countExport(r *reader, t *tally) {
	t.updates[r.workloadUpdate()]++
	switch {
	case r.row.History.Deleted:
		t.deleted++
	case d.staysWithoutReplicas(r):
		t.withoutReplicas++
	}
}

// noReaderAllowsTrial reports whether readers are present, and all are exports that can't run a trial pod.
func (t *tally) noReaderAllowsTrial() bool {
	// The sum counts the present readers, whether or not they fail on the stable release.
	return t.needStable+t.failingOnStable > 0 && t.allowingTrial == 0
}

func (d *decider) countClass(r *reader, t *tally) {
	switch r.class {
	case untried:
		if r.selected {
			t.trying++
		}
		if r.canBecomeCanary() {
			t.available++
		}
	case accepted:
		t.trying++
		d.addEvidence(r, &t.fromAccepted)
	case regressed:
		t.regressed++
		// Prefer an export or importer: tooManyFailures checks the example, and tolerates no failure of those.
		if t.regressedExample == nil || r.isOperator() {
			t.regressedExample = r
		}
	case suspect:
		t.trying++
		t.suspects++
	case rescued:
		t.rescued++
		d.addEvidence(r, &t.fromRescued)
	case failedOnBoth:
		// The class can rest on an earlier failure on the stable release. Count only readers that still fail
		// there.
		if r.stableHealth == fails {
			t.failingOnBoth++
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
	if r.lastSeen-start >= d.bakeTime() {
		e.baked = true
		e.verified = e.verified || r.verifies()
	}
}

// isWorking reports whether a reader works on either release, or has a reason to be still applying. The rollout
// never gives up on a group that has such a reader.
func (d *decider) isWorking(r *reader) bool {
	switch {
	case r.acceptsCandidate() && d.now-r.acceptedAt() >= d.minHealthyTime():
		return true
	case !r.isReporting(), r.stableHealth == fails:
		return false
	}
	return r.stableHealth == works || r.explainsDelay()
}

// stableIsBroken reports whether some reader fails on the stable release, and none works on it.
func (d *decider) stableIsBroken() bool {
	worksOnStable := func(r *reader) bool { return r.isReporting() && r.stableHealth == works }
	return d.all.failingOnStable > 0 && !d.anyReader(worksOnStable)
}

// anyReader reports whether a condition holds for some reader.
func (d *decider) anyReader(matches func(*reader) bool) bool {
	return d.firstReader(matches) != nil
}

// firstReader returns the first reader for which a condition holds, or nil.
func (d *decider) firstReader(matches func(*reader) bool) *reader {
	for i := range d.readers {
		if matches(&d.readers[i]) {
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

// prefer compares two booleans like cmp.Compare, with true greater than false.
func prefer(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
