package rollout

import (
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
)

// maxSuspectWait limits how long the leader expects a suspect back after it fell silent.
const maxSuspectWait = readertable.ForgetAfter - readertable.MaxBackOff

// observation is what the table of readers says about a rollout.
type observation struct {
	// readers has the rows whose documents the candidate changes, oldest report first.
	readers []reader
	// documents has those of the record, and then those that are new.
	documents []*document
	// unaffected counts the reporting rows whose documents stay the same.
	unaffected int
	// pooledRequests counts the requests that share the entry otherDocuments.
	pooledRequests int
}

// observe turns the rows into readers, and sorts them into documents.
func (d *decider) observe() {
	rows := d.in.Readers.Rows
	d.observation = observation{readers: make([]reader, 0, len(rows)), documents: recordedDocuments(d.fleet)}
	d.enterFailedDocument()
	named := namedReadersOf(d.fleet)
	exports := presentExports(rows)
	documents := map[*readertable.Request]*document{}
	for i := range rows {
		row := &rows[i]
		doc, known := documents[row.Request]
		if !known {
			doc = d.enterDocument(row.Request)
			documents[row.Request] = doc
		}
		switch {
		case doc == nil:
			if d.isReporting(row) {
				d.unaffected++
			}
		case exports.hasMoved(row):
			doc.vacated = true
		default:
			d.readers = append(d.readers, d.observeReader(row, doc, named))
		}
	}
}

func (d *decider) isReporting(row *readertable.Row) bool {
	return row.State != readertable.Leaving && d.now-d.clock(row.Seen) <= d.policy.Silence
}

// exportSet has the name and identity of some exports.
type exportSet map[[2]string]bool

// presentExports returns the exports that haven't left.
func presentExports(rows []readertable.Row) exportSet {
	exports := exportSet{}
	for i := range rows {
		row := &rows[i]
		if row.History.Kind == readertable.Export && row.State != readertable.Leaving {
			exports[[2]string{row.Name, row.Identity}] = true
		}
	}
	return exports
}

// hasMoved reports whether a row is what remains of an export that has another request now,
// as after an edit of its format.
func (present exportSet) hasMoved(row *readertable.Row) bool {
	left := row.History.Kind == readertable.Export && row.State == readertable.Leaving
	return left && present[[2]string{row.Name, row.Identity}]
}

// observeReader reduces a row to a reader. Each line may use the results of those before it.
func (d *decider) observeReader(row *readertable.Row, doc *document, named namedReaders) reader {
	r := reader{row: row, document: doc, seen: d.clock(row.Seen)}
	r.hash = d.rollout.Hash(r.selectedAs())
	who := applicant{name: r.selectedAs(), hash: r.hash, traits: row.History.Traits, roles: named[r.hash]}
	who.documentRescued = doc.Rescued || groupIsRescued(d.fleet, row.Group)
	r.selected = who.isSelected(d.channel)
	r.hasCandidate = row.Rollout == d.rollout.Start
	r.stable = row.History.HealthOn(d.channel.StableSince)
	r.failure = d.failureOf(&r)
	r.candidate = d.healthOnCandidate(&r)
	r.presence = d.presenceOf(&r)
	r.baseline = d.baselineOf(&r)
	return r
}

func (d *decider) isSilent(r *reader) bool { return d.now-r.seen > d.policy.Silence }

// failureOf returns how a reader failed on the candidate.
func (d *decider) failureOf(r *reader) failure {
	reported := r.row.Failed == d.rollout.Start && !d.failureIsOutdated(r)
	switch {
	case reported && r.row.Failure == readertable.ReasonRestarted:
		return restarted
	case reported:
		return rejected
	case r.row.State == readertable.Leaving:
		return noFailure // Its silence has a reason.
	case r.isExport():
		return noFailure // It keeps its pods' deadlines itself, and its silence is the operator's.
	case r.seen < d.timers.resumedAt:
		return noFailure // It has said nothing since the halt.
	case d.isSilent(r) && d.mayHaveGotCandidate(r):
		return fellSilent // The candidate may have killed it before it could report.
	case r.hasCandidate && d.isOverdue(r) && !r.explainsDelay():
		return timedOut
	}
	return noFailure
}

// failureIsOutdated reports whether a failure in the reader's row says nothing about the candidate any more.
func (d *decider) failureIsOutdated(r *reader) bool {
	h := &r.row.History
	beforeHaltEnded := h.FailedAt < d.timers.resumedAt
	// It failed on both releases, as in an outage, and now works on one of them.
	worksAgain := r.stable == works || r.hasCandidate && h.Accepts
	recoveredFromOutage := h.StableAtFailure == fails && worksAgain
	// It left after its failure, and what returned under its name fails on the stable release.
	replacedByAnotherImage := r.stable == fails && h.JoinedAt > h.FailedAt
	// An outage struck it first on the candidate and then on the stable release, and it has held the candidate since.
	failedOnStableLater := r.stable == fails && h.FailedOnStableAt > h.FailedAt
	holdsCandidate := r.hasCandidate && h.Accepts && r.seen-h.AcceptedAt >= d.policy.Bake
	return beforeHaltEnded || recoveredFromOutage || replacedByAnotherImage || failedOnStableLater && holdsCandidate
}

// mayHaveGotCandidate reports whether a silent reader may have the candidate.
func (d *decider) mayHaveGotCandidate(r *reader) bool {
	if r.hasCandidate || r.row.History.MemberReportsSending {
		return r.hasCandidate
	}
	// A member of 0.3.0 doesn't say what it sends. Assume so if the reader was there when the step began.
	return r.selected && d.timers.stepSince-r.seen <= d.policy.Silence
}

// isOverdue reports whether a reader is still applying its document after the policy's timeout.
func (d *decider) isOverdue(r *reader) bool {
	return r.row.State == readertable.Applying && d.now-r.row.History.Since > d.policy.Timeout
}

func (d *decider) healthOnCandidate(r *reader) health {
	switch {
	case r.failed():
		return fails
	case d.isListedSuspect(r) && r.stable != fails:
		return fails // The record remembers a failure that a new leader's table lacks.
	case !r.selected, !r.hasCandidate, !r.acceptsItsDocument(), d.isSilent(r):
		return unknown
	case r.row.History.Trial && inLastStep(d.channel):
		return unknown // The last step needs an export's real pods, not its trial.
	}
	return works
}

func (d *decider) presenceOf(r *reader) presence {
	leaving := r.row.State == readertable.Leaving
	switch {
	case leaving && (d.can.spare || !r.failed()):
		// A leader that can't spare readers never learns more about a failed one, and keeps counting it.
		return departed
	case !leaving && !d.isSilent(r):
		return reporting
	case d.now-r.seen <= d.backOffOf(r):
		return backingOff
	}
	return vanished
}

// backOffOf returns for how long after its last report a reader is expected back.
func (d *decider) backOffOf(r *reader) time.Duration {
	switch {
	case r.stable == fails:
		return readertable.MaxBackOff
	case r.candidate == fails:
		return d.policy.Silence + min(d.policy.Timeout, maxSuspectWait)
	}
	return 0
}

// baselineOf returns the health on the stable release that explains a failure on the candidate,
// or doesn't. That is the health before the failure, if it was known. A reader that worked then
// counts against the candidate, even if it fails on the stable release later.
func (d *decider) baselineOf(r *reader) health {
	if r.candidate != fails {
		return r.stable
	}
	before := r.stable
	if r.failure == rejected || r.failure == restarted {
		before = r.row.History.StableAtFailure
	}
	switch {
	case before == works && r.failed() && !d.isListedSuspect(r):
		return works
	case before == fails, r.stable == fails:
		return fails
	case !d.can.spare:
		return unknown
	}
	return d.healthOfSuspect(r)
}

// healthOfSuspect returns how a reader does on the stable release that it got after its
// failure on the candidate. One acceptance isn't enough: its image may crash on both releases.
func (d *decider) healthOfSuspect(r *reader) health {
	h := &r.row.History
	switch {
	case r.hasCandidate, r.presence == departed, r.presence == vanished:
		return unknown
	case h.Accepts && r.seen-h.AcceptedAt >= d.holdTime():
		return works
	case r.reports() && d.isOverdue(r):
		return fails
	}
	return unknown
}

// holdTime is how long an acceptance must last to show that a reader works.
func (d *decider) holdTime() time.Duration { return min(readertable.HoldTime, d.policy.Bake) }
