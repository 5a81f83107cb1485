package readertable

import "time"

const (
	// HoldTime is how long a program must run to show that it works after a failure.
	HoldTime = 30 * time.Second
	// MaxBackOff is how long a crashed reader may stay away. The kubelet waits up to 5 minutes.
	MaxBackOff = 6 * time.Minute
	// MaxReturns is how often a reader may leave and return with the candidate in one step.
	// A rolling restart does that once. A failing liveness probe does it again and again.
	MaxReturns = 2
	// reportDelay is how much later than its true time a report may seem to the leader.
	reportDelay = time.Second
)

// Health is how a reader does on one release.
type Health uint8

const (
	// Unknown means that the reader hasn't shown whether it works on the release.
	Unknown Health = iota
	// Works means that the reader has accepted the release.
	Works
	// Fails means that the reader has rejected the release, or has died with it.
	Fails
)

// History is what a row remembers of a reader's reports. Its times count from Readers.Start.
type History struct {
	// Traits are those of the newest report.
	Traits
	// stable is the health on the release that became stable at stableSince; see HealthOn.
	stable Health
	// StableAtFailure is the health on the stable release at the time of Row.Failed. If that
	// was Unknown, a later failure on the stable release makes it Fails.
	StableAtFailure Health
	// Accepts is set from the acceptance of a document, at AcceptedAt, until the reader gets
	// another, fails or returns.
	Accepts bool
	// holds is set once the reader has reported on its document, at heldAt.
	holds bool
	// switches is set from when a reader that held a document is sent the candidate, at heldAt,
	// until it reports on that.
	switches bool
	// MemberReportsSending is set if the reader's member reports when it sends a candidate.
	// Members of 0.3.0 don't.
	MemberReportsSending bool
	// diedEarly is set if the reader's last death without a report came within HoldTime, on the stable release.
	diedEarly bool
	// Returns counts how often the reader left and returned with the candidate during one step of
	// one rollout. Times on the stable release in between don't reset it.
	Returns, step uint8
	// returnsIn has the low bits of that rollout.
	returnsIn uint16
	// stableSince has the low bits of the channel's StableSince, or 0 if the member sent none.
	stableSince uint32

	// JoinedAt is the time of the reader's first report, or of its return after it left.
	JoinedAt time.Duration
	// Since is when the reader left, or else when its time to accept began.
	Since              time.Duration
	AcceptedAt, heldAt time.Duration
	// FailedAt is the time of Row.Failed. FailedOnStableAt is that of the last failure on the stable release.
	FailedAt, FailedOnStableAt time.Duration
}

// HealthOn returns the reader's health on the release that became stable at a revision.
func (h *History) HealthOn(stableSince uint64) Health {
	bothKnown := h.stableSince != 0 && stableSince != 0
	if bothKnown && h.stableSince != uint32(stableSince) {
		return Unknown // The history is about an earlier stable release.
	}
	return h.stable
}

func (r *row) hasLeft() bool { return states[r.state] == Leaving }

// note adds the row's newest report to its history. The row's other fields still describe the report before.
func (r *row) note(report *Report, seen time.Duration) {
	traits := report.Facts.Traits()
	r.noteChannel(report)
	switch {
	case r.hasLeft() && report.State != Leaving:
		r.noteReturn(seen)
	case r.showsDeath(report, seen):
		r.noteDeath(seen)
	case r.startsAgain(report, seen):
		r.countReturn(seen)
	}
	r.noteClaimAboutStable(report, traits, seen)
	r.noteDocument(report, traits, seen)
	r.Traits = traits
	r.MemberReportsSending = report.Stable != 0
	r.noteVerdict(report, seen)
}

// noteLate records a report that a newer one overtook on its way through another member. Its
// verdict is outdated, but a failure or a restart must not be lost.
func (r *row) noteLate(report *Report, seen time.Duration) {
	leftWithDocument := report.State == Leaving && r.holds && seen > r.heldAt
	switch {
	case report.State == Rejected:
		r.noteFailure(rejectionIn(report), seen)
	case leftWithDocument && !r.hasLeft():
		r.noteReturn(r.seen)
	case r.showsDeath(report, seen):
		r.noteDeath(seen)
		r.forgetDocument()
	}
}

// noteChannel forgets what belongs to an earlier stable release, or to an earlier step.
func (r *row) noteChannel(report *Report) {
	if since := uint32(report.Stable); since != 0 && since != r.stableSince {
		r.stable = r.HealthOn(report.Stable)
		r.stableSince = since
	}
	anotherStep := r.step != report.Step || r.returnsIn != uint16(report.Rollout)
	if report.Rollout != 0 && anotherStep {
		r.returnsIn = uint16(report.Rollout)
		r.step = report.Step
		r.Returns = 0
	}
}

// noteClaimAboutStable records what the reader's facts say about the stable release.
func (r *row) noteClaimAboutStable(report *Report, traits Traits, seen time.Duration) {
	acceptsNewStable := r.stable == Unknown && report.State == Accepted && report.Rollout == 0
	switch {
	case traits.NeedsRescue && r.NeedsRescue && acceptsNewStable:
		// A rescued reader doesn't know yet that its candidate became stable, and means the release before.
	case traits.NeedsRescue:
		r.stable = Fails
		if !r.NeedsRescue {
			r.FailedOnStableAt = seen
		}
	case report.Facts.Stable == "":
		// The reader says nothing about it.
	case r.stable == Unknown, traits.Kind == Export: // An export sees both releases at once.
		r.stable = Works
	}
	if r.stable == Fails && r.StableAtFailure == Unknown {
		r.StableAtFailure = Fails
	}
}

// noteDocument records since when the reader has its document. An acceptance ends with its document.
func (r *row) noteDocument(report *Report, traits Traits, seen time.Duration) {
	hadDocument := (r.holds || r.switches) && !report.Started
	if r.rollout != report.Rollout {
		r.Since = seen
		r.forgetDocument()
	}
	if r.endsAcceptance(report, traits) {
		r.Accepts = false
	}
	outdated := report.Revision == 0
	r.switches = hadDocument && outdated && report.Rollout != 0
	if outdated || !r.holds {
		r.holds = !outdated
		r.heldAt = seen
	}
}

// endsAcceptance reports whether the reader has another document now or, as an export, other pods.
func (r *row) endsAcceptance(report *Report, traits Traits) bool {
	hasAnotherDocument := report.Revision == 0 && report.State != Leaving
	switch {
	case traits.Kind != Export:
		return hasAnotherDocument
	case traits.Trial != r.Trial:
		return true
	case report.Started:
		return false // The operator has restarted or was slow, and hasn't looked at the pods yet.
	}
	return hasAnotherDocument || report.State == Applying && traits.Waits != WaitPods
}

func (r *row) forgetDocument() {
	r.Accepts = false
	r.holds = false
	r.switches = false
}

func (r *row) noteVerdict(report *Report, seen time.Duration) {
	switch {
	case report.State == Accepted:
		r.noteAcceptance(report.Rollout, seen)
	case report.State == Rejected:
		r.noteFailure(rejectionIn(report), seen)
	case report.State == Leaving && !r.hasLeft():
		r.Since = seen
	case r.Waits != NoWait: // A wait doesn't use up the time to accept.
		r.Since = seen
	}
}

// noteAcceptance records an acceptance of a rollout's candidate or, for 0, of the stable release.
func (r *row) noteAcceptance(rollout uint64, seen time.Duration) {
	r.Since = seen
	if !r.Accepts {
		r.Accepts = true
		r.AcceptedAt = seen
	}
	if rollout != 0 || r.NeedsRescue {
		return
	}
	// After a failure, one acceptance is not enough: the program may crash again.
	if r.stable == Unknown || seen-r.AcceptedAt >= HoldTime {
		r.stable = Works
	}
}

// showsDeath reports whether a reader announces a start although it held a document before.
func (r *row) showsDeath(report *Report, seen time.Duration) bool {
	heldBefore := (r.holds || r.switches) && seen-r.heldAt > reportDelay
	return report.Started && heldBefore && report.Facts.Kind != kinds[Export]
}

// startsAgain reports whether a script or program announces a start, although its last start got
// the candidate. It died before it could report on that, or the reply was lost.
func (r *row) startsAgain(report *Report, seen time.Duration) bool {
	diesWithItsProgram := r.Kind == NoFacts || r.Kind == Program
	return report.Started && diesWithItsProgram && r.rollout != 0 && seen-r.seen > reportDelay
}

// noteDeath records that a reader started again without a report of its end. On the stable release,
// only two early deaths in a row are a failure: one may be a kill, and a rescue would give a
// healthy reader an untried candidate.
func (r *row) noteDeath(seen time.Duration) {
	hadCandidate := r.rollout != 0
	early := r.seen-r.heldAt < HoldTime
	switch {
	case hadCandidate, early && r.diedEarly:
		r.noteFailure(failure{rollout: r.rollout, reason: ReasonRestarted}, seen)
	case r.stable == Works:
		r.stable = Unknown
	}
	r.diedEarly = early && !hadCandidate
}

// noteReturn records that a reader came back after it left.
func (r *row) noteReturn(seen time.Duration) {
	hadCandidate := r.rollout != 0
	if hadCandidate && r.Kind != Export {
		r.countReturn(seen)
	}
	if r.stable == Works && !r.Exited {
		r.stable = Unknown // It may run another image now.
	}
	r.JoinedAt, r.Since = seen, seen
	r.forgetDocument()
}

// countReturn counts a start after a run with the candidate. One too many is a failure.
func (r *row) countReturn(seen time.Duration) {
	if r.Returns < MaxReturns {
		r.Returns++
		return
	}
	r.noteFailure(failure{rollout: r.rollout, reason: ReasonRestarted}, seen)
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

// noteFailure records a failure. One that counts against a candidate is never replaced by one that doesn't.
func (r *row) noteFailure(f failure, seen time.Duration) {
	if f.rollout == r.rollout {
		r.Accepts = false
	}
	repeated := f.rollout == r.failed
	switch {
	case f.rollout == 0:
		r.stable = Fails
		r.FailedOnStableAt = seen
		if r.StableAtFailure == Unknown {
			r.StableAtFailure = Fails
		}
	case f.rollout > r.failed, repeated && r.StableAtFailure != Works:
		r.failed = f.rollout
		r.failure = index(reasons, f.reason)
		r.cause = index(causes, f.cause)
		r.failedInTrial = f.inTrial
		r.FailedAt = seen
		r.StableAtFailure = r.stable
	case repeated && r.stable == Works:
		r.FailedAt = seen
	}
}
