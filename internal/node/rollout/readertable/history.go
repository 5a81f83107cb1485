package readertable

import "time"

// A single report can't show that a reader has crashed and restarted, or how long it has worked. This file
// derives that from the sequence of its reports. For example, while rollout 42 offers a new release, the
// candidate:
//
//	Accepted, Rollout 0, Revision 7     the reader works on the stable release
//	Applying, Rollout 42, Revision 0    it is given the candidate, but doesn't have that document yet
//	Accepted, Rollout 42, Revision 45   it works on the candidate
//	Applying, Started                   it starts without having reported Leaving, so it died on the candidate
//
// seen is a report's time. An export is a ConfigExport, for whose pods the operator reports.
//
// A first poll announces a start. A killed reader sends no last report, and could accept the candidate again after
// each restart. So the leader counts a failure when a reader that had the candidate starts again.

const (
	// MinHealthyTime is how long a program must run after a failure to count as working again.
	MinHealthyTime = 30 * time.Second
	// MaxBackOff is how long a crashed reader may stay away. The kubelet waits up to 5 minutes.
	MaxBackOff = 6 * time.Minute
	// MaxReturns is how often a reader may leave and return with the candidate in one step.
	// A rolling restart does that once. A failing liveness probe does it again and again.
	MaxReturns = 2
	// reportDelay is how much transmission may add to the time that the leader computes for a report.
	reportDelay = time.Second
)

// Health says whether a reader works on one release.
type Health uint8

const (
	// Unknown means that the reader hasn't shown whether it works on the release.
	Unknown Health = iota
	// Works means that the reader has accepted the release.
	Works
	// Fails means that the reader has rejected the release, or has died with it.
	Fails
)

// History is the state that a row accumulates from a reader's reports. Its times are durations since
// Readers.Start.
type History struct {
	// PackedFacts has the facts of the newest report.
	PackedFacts
	// stable is the health on the release that became stable at stableSince; see HealthOn.
	stable Health
	// StableAtFailure is the health on the stable release when the reader last failed on a candidate. If that
	// health was Unknown, a later failure on the stable release makes it Fails.
	StableAtFailure Health
	// Accepts is set from the acceptance of a document, at AcceptedAt, until the reader gets
	// another, fails or returns.
	Accepts bool
	// hasDocument is set once the reader has reported on its current document, at documentSince.
	hasDocument bool
	// switching is set when a reader that had a document is sent the candidate, at documentSince. It stays set
	// until the reader reports on the candidate.
	switching bool
	// diedEarly is set if the reader's last unreported death came within MinHealthyTime, on the stable release.
	diedEarly bool
	// Returns counts how often the reader left and returned with the candidate during one step of one rollout.
	// Running the stable release in between doesn't reset it. step is the number of that step.
	Returns, step uint8
	// returnsRollout has the low bits of that rollout's ID.
	returnsRollout uint16
	// stableSince has the low bits of the channel's StableSince, which is 0 before its first release.
	stableSince uint32

	// JoinedAt is the time of the reader's first report, or of its return after it left.
	JoinedAt time.Duration
	// Since is when the reader left or, if it hasn't, when its timeout for accepting began.
	Since                     time.Duration
	AcceptedAt, documentSince time.Duration
	// FailedAt is the time of the failure in Row.Failed.
	// FailedOnStableAt is the time of the last failure on the stable release.
	FailedAt, FailedOnStableAt time.Duration
}

// HealthOn returns the reader's health on the release that became stable at a revision.
func (h *History) HealthOn(stableSince uint64) Health {
	if h.Kind == Importer {
		// An importer takes a candidate only once it has rolled out the stable release, and needs no rescue.
		return Works
	}
	bothKnown := h.stableSince != 0 && stableSince != 0
	if bothKnown && h.stableSince != uint32(stableSince) {
		return Unknown // The history is about an earlier stable release.
	}
	return h.stable
}

func (r *row) hasLeft() bool { return states[r.state] == Leaving }

// isAbandonedPoll reports whether a report comes from the poll that a reader canceled in order to leave. The two
// requests use separate connections, so a member may handle the poll last. The reader would then seem to return,
// and to die. An agent or program that really returns first announces its start.
func (r *row) isAbandonedPoll(report *Report, seen time.Duration) bool {
	announcesStarts := r.Kind == Agent || r.Kind == Program
	hasJustLeft := r.hasLeft() && seen-r.Since <= reportDelay
	keepsRunning := !report.Started && (report.State == Accepted || report.State == Applying)
	return announcesStarts && hasJustLeft && keepsRunning
}

// record adds the newest report to the row's history. Call it while the row's other fields, such as r.rollout
// and r.seen, still describe the previous report. A row embeds its History.
func (r *row) record(report *Report, seen time.Duration) {
	facts := report.Facts.Pack()
	r.resetOutdated(report)
	// A restart shows in one of three ways. Only the first match counts, so that no restart is counted twice.
	switch {
	case r.hasLeft() && report.State != Leaving:
		r.recordReturn(seen)
	case r.showsDeath(report, seen):
		r.recordDeath(seen)
	case r.startsAgain(report, seen):
		r.countReturn(seen)
	}
	r.recordStableFact(report, facts, seen)
	r.recordDocument(report, facts, seen)
	r.PackedFacts = facts
	r.recordVerdict(report, seen)
}

// recordLate handles a report that arrives after a newer report, because it went through another member. Its
// verdict is outdated, but a failure or a restart must not be lost.
func (r *row) recordLate(report *Report, seen time.Duration) {
	leftWithDocument := report.State == Leaving && r.hasDocument && seen > r.documentSince
	switch {
	case report.State == Rejected:
		r.recordFailure(rejectionIn(report), seen)
	case leftWithDocument && !r.hasLeft():
		// The reader left, and the newer report at r.seen shows that it has come back.
		r.recordReturn(r.seen)
	case r.showsDeath(report, seen):
		r.recordDeath(seen)
		r.forgetDocument()
	}
}

// resetOutdated resets the health on an earlier stable release, and the count of returns in an earlier step.
func (r *row) resetOutdated(report *Report) {
	if since := uint32(report.Stable); since != 0 && since != r.stableSince {
		r.stable = r.HealthOn(report.Stable)
		r.stableSince = since
	}
	anotherStep := r.step != report.Step || r.returnsRollout != uint16(report.Rollout)
	if report.Rollout != 0 && anotherStep {
		r.returnsRollout = uint16(report.Rollout)
		r.step = report.Step
		r.Returns = 0
	}
}

// recordStableFact records the health on the stable release that the reader itself reports. facts comes from
// the new report, and r still has the facts of the previous report.
func (r *row) recordStableFact(report *Report, facts PackedFacts, seen time.Duration) {
	saysItFails := facts.NeedsRescue
	saidSoBefore := r.NeedsRescue
	acceptsNewStable := r.stable == Unknown && report.State == Accepted && report.Rollout == 0
	switch {
	case facts.Kind == Importer:
		r.stable = Works // See HealthOn. A failure on the candidate saves this field.
	case saysItFails && saidSoBefore && acceptsNewStable:
		// The candidate that fixed this reader has just become stable. The reader doesn't know that yet, so its
		// "failed" refers to the previous release.
	case saysItFails:
		r.stable = Fails
		if !saidSoBefore {
			r.FailedOnStableAt = seen
		}
	case report.Facts.Stable == "":
		// The reader says nothing about it.
	case r.stable == Unknown, facts.Kind == Export:
		// The reader reports "worked". That may be about an earlier time, so it doesn't override a known
		// failure. An export compares both releases itself, so its statement does override one.
		r.stable = Works
	}
	if r.stable == Fails && r.StableAtFailure == Unknown {
		r.StableAtFailure = Fails
	}
}

// recordDocument tracks since when the reader has had its document. A change of document ends an acceptance.
func (r *row) recordDocument(report *Report, facts PackedFacts, seen time.Duration) {
	hadDocument := (r.hasDocument || r.switching) && !report.Started
	getsAnotherRelease := r.rollout != report.Rollout
	if getsAnotherRelease {
		r.Since = seen
		r.forgetDocument()
	}
	if r.endsAcceptance(report, facts) {
		r.Accepts = false
	}

	if hasCurrentDocument := report.Revision != 0; hasCurrentDocument {
		r.switching = false
		if !r.hasDocument {
			r.hasDocument = true
			r.documentSince = seen
		}
		return
	}
	// The reader has yet to get its document. If the document is the candidate, the reader may die before it reports on
	// it. switching lets showsDeath notice that.
	getsCandidate := report.Rollout != 0
	r.switching = hadDocument && getsCandidate
	r.hasDocument = false
	r.documentSince = seen
}

// endsAcceptance reports whether the reader has another document now or, as an export, other pods.
func (r *row) endsAcceptance(report *Report, facts PackedFacts) bool {
	hasAnotherDocument := report.Revision == 0 && report.State != Leaving
	switch {
	case facts.Kind != Export:
		return hasAnotherDocument
	case facts.Trial != r.Trial:
		// The export's verdict has moved between its extra trial pods and its real pods.
		return true
	case report.Started:
		return false // The operator has restarted or was slow, and hasn't looked at the pods yet.
	}
	// An export that is applying again has taken back its acceptance, unless it only waits for some pods to
	// start.
	return hasAnotherDocument || (report.State == Applying && facts.Waits != WaitPods)
}

func (r *row) forgetDocument() {
	r.Accepts = false
	r.hasDocument = false
	r.switching = false
}

func (r *row) recordVerdict(report *Report, seen time.Duration) {
	switch {
	case report.State == Accepted:
		r.recordAcceptance(report.Rollout, seen)
	case report.State == Rejected:
		r.recordFailure(rejectionIn(report), seen)
	case report.State == Leaving && !r.hasLeft():
		r.Since = seen
	case r.Waits != NoWait: // A wait with a reason restarts the timeout for accepting.
		r.Since = seen
	}
}

// recordAcceptance records an acceptance of a rollout's candidate or, for 0, of the stable release.
func (r *row) recordAcceptance(rollout uint64, seen time.Duration) {
	r.Since = seen
	if !r.Accepts {
		r.Accepts = true
		r.AcceptedAt = seen
	}
	// The stable release gets no credit for an acceptance of the candidate, or while the reader says that it
	// fails there.
	if rollout != 0 || r.NeedsRescue {
		return
	}
	// After a failure, one acceptance is not enough: the program may crash again.
	if r.stable == Unknown || seen-r.AcceptedAt >= MinHealthyTime {
		r.stable = Works
	}
}

// showsDeath reports whether the reader died without a report: it announces a start, although it had a document.
// For an export or importer, it is the operator that starts, which says nothing about the pods.
func (r *row) showsDeath(report *Report, seen time.Duration) bool {
	// The times of reports are inexact, so a start within reportDelay may really have preceded the document.
	hadDocument := (r.hasDocument || r.switching) && seen-r.documentSince > reportDelay
	return report.Started && hadDocument && !report.Facts.Pack().Kind.IsOperator()
}

// startsAgain reports whether a script or program announces another start after its last start got the
// candidate. Either it died before it could report, or the response was lost.
func (r *row) startsAgain(report *Report, seen time.Duration) bool {
	diesWithItsProgram := r.Kind == NoFacts || r.Kind == Program
	return report.Started && diesWithItsProgram && r.rollout != 0 && seen-r.seen > reportDelay
}

// recordDeath records that a reader restarted without reporting its end. On the candidate, that is a failure.
//
// A reader that fails on the stable release may get an untested candidate, and a single death may be an
// unrelated kill. So on the stable release, only two early deaths in a row are a failure.
func (r *row) recordDeath(seen time.Duration) {
	hadCandidate := r.rollout != 0
	early := r.seen-r.documentSince < MinHealthyTime
	switch {
	case hadCandidate, early && r.diedEarly:
		r.recordFailure(failure{rollout: r.rollout, reason: ReasonRestarted}, seen)
	case r.stable == Works:
		r.stable = Unknown
	}
	r.diedEarly = early && !hadCandidate
}

// recordReturn records that a reader came back after it left. Repeated returns with the candidate suggest a
// failing liveness probe. That doesn't hold for the operator's readers, which leave when deleted or scaled to zero.
func (r *row) recordReturn(seen time.Duration) {
	hadCandidate := r.rollout != 0
	if hadCandidate && !r.Kind.IsOperator() {
		r.countReturn(seen)
	}
	if r.stable == Works && !r.Exited {
		// The program didn't end by itself, so its pod may have been replaced with another image.
		r.stable = Unknown
	}
	r.JoinedAt = seen
	r.Since = seen
	r.forgetDocument()
}

// countReturn counts a start after a run with the candidate. More than MaxReturns are a failure.
func (r *row) countReturn(seen time.Duration) {
	if r.Returns < MaxReturns {
		r.Returns++
		return
	}
	r.recordFailure(failure{rollout: r.rollout, reason: ReasonRestarted}, seen)
}

// failure is a failure on a rollout's candidate or, for the rollout 0, on the stable release.
type failure struct {
	rollout       uint64
	reason, cause string
	inTrial       bool
}

func rejectionIn(report *Report) failure {
	return failure{rollout: report.Rollout, reason: report.Reason, cause: report.Facts.Cause, inTrial: report.Facts.Trial}
}

// recordFailure records a failure. If the reader worked on the stable release when it first failed on a
// candidate, that failure counts against the candidate. A repetition then updates at most its time.
func (r *row) recordFailure(f failure, seen time.Duration) {
	// A late report may be about another release than the reader has now, and then doesn't end its acceptance.
	if f.rollout == r.rollout {
		r.Accepts = false
	}
	if onStable := f.rollout == 0; onStable {
		r.stable = Fails
		r.FailedOnStableAt = seen
		if r.StableAtFailure == Unknown {
			r.StableAtFailure = Fails
		}
		return
	}

	// r.failed is the ID of the last rollout in which the reader failed. Later rollouts have higher IDs.
	firstInRollout := f.rollout > r.failed
	repeated := f.rollout == r.failed
	earlierFailureCounts := r.StableAtFailure == Works
	switch {
	case firstInRollout, repeated && !earlierFailureCounts:
		r.failed = f.rollout
		r.failure = indexOrZero(reasons, f.reason)
		r.cause = indexOrZero(causes, f.cause)
		r.failedInTrial = f.inTrial
		r.FailedAt = seen
		r.StableAtFailure = r.stable
	case repeated && r.stable == Works:
		r.FailedAt = seen
	}
}
