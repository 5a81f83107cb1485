package rollout

import (
	"cmp"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config"
)

// maxExits is the highest count of exits on the candidate that a document tolerates.
// In step 1, both updateDocuments and countExit count the first exit, so the second is too many.
const maxExits = 2

// fault is evidence against the candidate that the policy doesn't tolerate.
type fault struct {
	// text says what happened.
	text  string
	cause config.WithdrawalCause
	// document is the one whose reader failed, or nil for a check.
	document *document
	// inTrial is set if an export's trial pod failed.
	inTrial bool
	// mayBeChance is set if a kill, or an outage that has just ended, would look the same.
	mayBeChance bool
}

// causeOf returns the cause to record. What may be chance is evidence only the second time.
func (d *decider) causeOf(f *fault) config.WithdrawalCause {
	firstTry := !d.isRetry() && d.timers.haltRetries == 0
	if f.cause == config.CauseEvidence && f.mayBeChance && firstTry {
		return config.CauseInconclusive
	}
	return f.cause
}

// reason returns the fault as the record has it.
func (f *fault) reason() string {
	if f.cause == config.CauseInconclusive {
		return "inconclusive: " + f.text
	}
	return f.text
}

// findFault returns the first reason to stop the rollout, or nil.
func (d *decider) findFault() *fault {
	if f := d.brokenRender(); f != nil {
		return f
	}
	if f := d.tooManyFailures(); f != nil {
		return f
	}
	for _, doc := range d.documents {
		if f := d.documentFault(doc); f != nil {
			return f
		}
	}
	return d.abandonedCheck()
}

// brokenRender finds a reporting reader for which the candidate doesn't render.
func (d *decider) brokenRender() *fault {
	anyBroken := false
	for _, effect := range d.in.Effects {
		anyBroken = anyBroken || effect == Broken
	}
	if !anyBroken {
		return nil // This saves a pass over all readers.
	}
	r := d.firstReader(func(r *reader) bool { return r.reports() && d.in.Effects[r.row.Request] == Broken })
	if r == nil {
		return nil
	}
	text := fmt.Sprintf("the candidate doesn't render for reader %s, or breaks a schema once merged; "+
		"to see why, run conclave render with --release %s and that reader's options", r.name(), d.rollout.Release.Name)
	if failure := d.in.RenderFailures[r.row.Request]; failure != "" {
		text = fmt.Sprintf("the candidate doesn't render for reader %s: %s", r.name(), failure)
	}
	return &fault{text: text, cause: config.CauseEvidence, document: r.document}
}

// tooManyFailures applies the tolerance. It doesn't cover an export, which stands for many pods.
func (d *decider) tooManyFailures() *fault {
	failures, tolerated := d.failures(), d.tolerated()
	exportIsBlamed := d.all.blamed > 0 && d.all.blamedExample.isExport()
	if failures <= tolerated && !exportIsBlamed {
		return nil
	}
	f := d.faultOf(cmp.Or(d.all.blamedExample, d.all.lostExample))
	if failures > 1 {
		f.text += fmt.Sprintf("; %d readers failed, and the policy tolerates %d", failures, tolerated)
	}
	return f
}

// failures returns how many readers count against the candidate.
func (d *decider) failures() int {
	failures := d.all.blamed
	if d.all.failing == 0 { // Otherwise the lost readers probably fail on both releases too.
		failures += d.all.lost
	}
	if failures > 0 && len(d.fleet.Suspects) == config.MaxSparedReaders {
		// The suspects beyond the full list can't show how they do on the stable release.
		failures += max(0, d.all.suspects-config.MaxSparedReaders)
	}
	return failures
}

// tolerated returns how many of the step's readers may fail.
func (d *decider) tolerated() int { return int(d.rollout.Expected * d.policy.TolerancePercent / 100) }

// documentFault finds what stops the rollout whatever the tolerance is.
func (d *decider) documentFault(doc *document) *fault {
	allFailed := doc.blamed > 0 && doc.trying == 0
	switch {
	case allFailed && doc.ID != otherDocuments:
		f := d.faultOf(doc.blamedExample)
		f.text += fmt.Sprintf("; no reader of %s accepts the candidate", doc.Name)
		return f
	case doc.Exits <= maxExits:
		return nil
	case doc.exited > 0:
		// Exits is no number of readers here: the first trier's exit counts twice, and one reader may exit again.
		text := fmt.Sprintf("readers of %s repeatedly exited with status 0 right after they got the candidate; see their logs", doc.Name)
		return &fault{text: text, cause: config.CauseEvidence, document: doc}
	}
	text := fmt.Sprintf("%d readers in a row left %s after they got the candidate; see their logs", doc.Exits, doc.Name)
	return &fault{text: text, cause: config.CauseInconclusive, document: doc}
}

// abandonedCheck finds a check that nobody runs.
func (d *decider) abandonedCheck() *fault {
	check := d.silentCheck()
	if check == "" || !d.checksCanTimeOut() {
		return nil
	}
	text := fmt.Sprintf("check %s didn't pass for %v; make sure that something runs it", check, d.policy.Silence)
	return &fault{text: text, cause: config.CauseInconclusive}
}

// faultOf describes the failure of a blamed or lost reader.
func (d *decider) faultOf(r *reader) *fault {
	// The console finds the failed reader by these first words.
	f := &fault{text: "reader " + r.name() + " " + d.describeFailure(r), cause: config.CauseEvidence, document: r.document}
	if r.failure == rejected {
		f.cause = cmp.Or(r.row.Cause(), config.CauseEvidence)
		f.inTrial = r.row.FailedInTrial || f.cause == config.CauseNeverWorked
	}
	wasSuspect := d.can.spare && r.wasNewAtFailure() && !r.hasCandidate
	f.mayBeChance = wasSuspect || r.failure == restarted
	switch {
	case f.cause == config.CausePerson:
		f.text += ", because somebody rolled its workload back"
	case r.failure == fellSilent:
		f.text += "; see whether it or its machine died"
		f.cause = config.CauseInconclusive
	case wasSuspect && r.standing == blamed:
		f.text += ", and works on the stable release"
	case r.stable == unknown && r.wasNewAtFailure():
		f.text += ", and wasn't seen on the stable release"
		f.cause = config.CauseInconclusive
	case r.document.failing > r.document.rescued:
		f.text += ", while readers of its document fail on the stable release too"
		f.cause = config.CauseInconclusive
	}
	return f
}

func (d *decider) describeFailure(r *reader) string {
	switch r.failure {
	case rejected:
		if r.row.Failure == "" {
			return "rejected the candidate"
		}
		return "rejected the candidate (" + r.row.Failure + ")"
	case restarted:
		return "restarted with the candidate"
	case fellSilent:
		return fmt.Sprintf("was silent for %v after it got the candidate", d.policy.Silence)
	case timedOut:
		return fmt.Sprintf("timed out: it didn't accept the candidate within %v", d.policy.Timeout)
	default: // Only the list of suspects remembers it.
		return "failed on the candidate"
	}
}
