package rollout

import (
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// maxRescueAttempts is how many readers of a document must fail on both releases before
	// the leader stops expecting the candidate to cure the rest.
	maxRescueAttempts = 3
	// haltPause is how long an inconclusive halt lasts once all readers work. One leader ends
	// up to maxHaltRetries of them in a rollout.
	haltPause      = 3 * time.Minute
	maxHaltRetries = 3

	awaitsOldReaders = "the readers that need the stable release to leave; the rollout is halted"
)

// stop withdraws the candidate or, if a reader may need it, halts the rollout. During a halt,
// only readers that fail on the stable release get the candidate.
func (d *decider) stop(f *fault) *config.Channel {
	if f.document != nil {
		d.fleet.HaltedBy = f.document.ID
		d.attempt.Failed = config.FailedDocument{ID: f.document.ID, Name: f.document.Name, InTrial: f.inTrial}
	}
	if !d.candidateIsNeeded() {
		return Withdraw(d.channel, f.reason(), d.causeOf(f))
	}
	d.fleet.Halted = clip(f.reason(), config.MaxRolloutReasonBytes)
	d.attempt.Cause = d.causeOf(f)
	d.timers.troubleAt = d.now
	return d.wait(awaitsOldReaders)
}

// candidateIsNeeded reports whether a withdrawal could take the candidate from a reader that fails without it.
func (d *decider) candidateIsNeeded() bool {
	if !d.can.rescue || d.channel.AwaitsApproval() {
		return false
	}
	return slices.ContainsFunc(d.documents, (*document).mayNeedCandidate)
}

func (doc *document) mayNeedCandidate() bool {
	// A new leader keeps a rescue reader that may be in a back-off; see nextRescueReader.
	unheard := doc.Rescuer != 0 && doc.failing == 0
	attemptsLeft := doc.failBoth < min(doc.failing, maxRescueAttempts)
	return doc.rescued > 0 || attemptsLeft || unheard
}

// planHalted withdraws a halted rollout once nobody needs the candidate, and continues it
// once nobody needs the stable release, or an inconclusive cause has passed.
func (d *decider) planHalted() *config.Channel {
	if d.all.failing > d.all.rescued {
		d.timers.troubleAt = d.now
	}
	switch {
	case !d.candidateIsNeeded():
		return Withdraw(d.channel, d.fleet.Halted, d.attempt.Cause)
	case d.all.rescued == 0:
		return d.wait("a reader that fails on the stable release to accept the candidate; the rollout is halted")
	case d.stableIsNeeded() && !d.causeMayHavePassed(), !d.heardFromAll():
		return d.wait(awaitsOldReaders)
	}
	if check := d.checkWithoutRecentPass(); check != "" {
		return d.wait(checkToPass(check) + "; the rollout is halted")
	}
	return d.resume()
}

// stableIsNeeded reports whether the halt still protects a reader: one of the document that
// caused it or, if there is no such document, of any.
func (d *decider) stableIsNeeded() bool {
	if doc := d.documentByID(d.fleet.HaltedBy); doc != nil {
		return doc.needStable > 0
	}
	return d.all.needStable > 0
}

// causeMayHavePassed reports whether a halt without evidence deserves another try. After an outage,
// the readers that came back on the candidate only seem to need it, and no reader will leave.
func (d *decider) causeMayHavePassed() bool {
	allWork := d.now-d.timers.troubleAt >= haltPause
	mayPass := d.attempt.Cause == config.CauseInconclusive || d.attempt.Cause == config.CauseNeverWorked
	return mayPass && allWork && d.timers.haltRetries < maxHaltRetries
}

// checkWithoutRecentPass returns a check that keeps a halt from ending, or "".
func (d *decider) checkWithoutRecentPass() string {
	if d.rollout.Step == 0 {
		return ""
	}
	for _, check := range d.policy.Checks {
		if d.in.Now.Sub(d.in.Passes[check].At) > d.policy.Silence/2 {
			return check
		}
	}
	return ""
}

// resume ends a halt. The failures so far no longer count, and the step's bake starts again.
func (d *decider) resume() *config.Channel {
	triesAgain := d.stableIsNeeded()
	if triesAgain {
		d.timers.haltRetries++
	}
	d.fleet.Halted = ""
	d.fleet.HaltedBy = 0
	d.fleet.Suspects = nil
	d.attempt.Cause = ""
	for _, doc := range d.documents {
		doc.Exits = 0
		doc.Ended = doc.Ended && triesAgain
	}
	d.timers.resumedAt = d.now
	d.timers.stepSince = d.now
	d.timers.checksSince = d.now
	return d.finishRecord()
}
