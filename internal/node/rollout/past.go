package rollout

import "time"

const (
	// rescueHold is how long a program must run to show that it works after a failure.
	rescueHold = 30 * time.Second
	// maxRestarts is how often a reader may leave and return with the candidate in one step.
	// A rolling restart does that once. A failing liveness probe does it again and again.
	maxRestarts = 2
	// reportDelay is how much later than its true time a report may seem to the leader.
	reportDelay = time.Second
)

// health is how a reader did on the stable release.
type health uint8

const (
	untried health = iota
	works
	fails
)

// past is what a row remembers of a reader's reports. Its times count from the table's start.
type past struct {
	traits
	// stable is about the release that became stable at stableSince. stableThen is what it
	// was at the row's failure on a candidate.
	stable, stableThen health
	// accepts is set from the acceptance of a document, at acceptedAt, until the reader gets
	// another, fails or leaves.
	accepts bool
	// holds is set once the reader has reported on its document, at heldAt.
	holds bool
	// exact is set if the reader's member reports when it sends a candidate. Those of 0.3.0 don't.
	exact bool
	// diedEarly is set if the reader's last death without a report came within rescueHold.
	diedEarly bool
	// restarts counts the orderly restarts with the candidate during step.
	step, restarts uint8
	stableSince    uint32

	// born is the reader's first report, or its return after it left.
	born time.Duration
	// since is when it left, or else when its time to accept began.
	since                      time.Duration
	acceptedAt, heldAt         time.Duration
	failedAt, failedOnStableAt time.Duration
}

// healthOn returns the health on the release that became stable at a revision.
func (p *past) healthOn(stableSince uint64) health {
	if p.stableSince != 0 && stableSince != 0 && p.stableSince != uint32(stableSince) { //nolint:gosec // the low bits suffice
		return untried
	}
	return p.stable
}

// note records a report that is the row's newest.
func (r *row) note(report *Report, seen time.Duration) {
	now, left := report.Facts.traits(), states[r.state] == Leaving
	if since := uint32(report.Stable); since != 0 && since != r.stableSince { //nolint:gosec // the low bits suffice
		r.stable, r.stableSince = r.healthOn(report.Stable), since
	}
	if r.step != report.Step || r.rollout != report.Rollout {
		r.step, r.restarts = report.Step, 0
	}
	switch {
	case left && report.State != Leaving:
		r.returned(seen)
	case r.showsDeath(report, seen):
		r.died(seen)
	}
	switch {
	case now.needsRescue && r.needsRescue && r.stable == untried && report.State == Accepted && report.Rollout == 0:
		// A rescued reader doesn't know yet that its candidate became stable, and means the release before.
	case now.needsRescue:
		if r.stable = fails; !r.needsRescue {
			r.failedOnStableAt = seen
		}
	case report.Facts.Stable != "" && (r.stable == untried || now.kind == kindExport): // An export sees both releases at once.
		r.stable = works
	}
	if r.stable == fails && r.stableThen == untried {
		r.stableThen = fails
	}
	if r.rollout != report.Rollout {
		r.since, r.accepts, r.holds = seen, false, false
	}
	if report.Revision == 0 && report.State != Leaving || now.kind == kindExport && (report.State == Applying || now.trial != r.trial) {
		r.accepts = false // It has another document now, or other pods.
	}
	if !r.holds || report.Revision == 0 {
		r.holds, r.heldAt = report.Revision != 0, seen
	}
	r.traits, r.exact = now, report.Stable != 0
	r.noteVerdict(report, seen, left)
}

func (r *row) noteVerdict(report *Report, seen time.Duration, left bool) {
	switch {
	case report.State == Accepted:
		if r.since = seen; !r.accepts {
			r.accepts, r.acceptedAt = true, seen
		}
		if report.Rollout == 0 && !r.needsRescue && (r.stable == untried || seen-r.acceptedAt >= rescueHold) {
			r.stable = works
		}
	case report.State == Rejected:
		r.fail(report.Rollout, report.Reason, seen)
	case report.State == Leaving && !left, r.waiting != 0:
		r.since = seen
	}
}

// noteLate records a report that a newer one overtook on its way through another member. Its
// verdict is outdated, but a failure or a restart must not be lost.
func (r *row) noteLate(report *Report, seen time.Duration) {
	switch {
	case report.State == Rejected:
		r.fail(report.Rollout, report.Reason, seen)
	case report.State == Leaving && states[r.state] != Leaving && r.holds && seen > r.heldAt:
		r.returned(r.seen)
	case r.showsDeath(report, seen):
		r.died(seen)
		r.accepts, r.holds = false, false
	}
}

// showsDeath reports whether a reader announces a start although it held a document before.
func (r *row) showsDeath(report *Report, seen time.Duration) bool {
	return report.Started && report.Facts.Kind != kinds[kindExport] && r.holds && seen-r.heldAt > reportDelay
}

// died records that a reader started again without a report of its end. On the stable release,
// only two early deaths in a row are a failure: one may be a kill, and a rescue would give a
// healthy reader an untried candidate.
func (r *row) died(seen time.Duration) {
	early := r.seen-r.heldAt < rescueHold
	if r.rollout != 0 || early && r.diedEarly {
		r.fail(r.rollout, ReasonRestarted, seen)
	} else if r.stable == works {
		r.stable = untried
	}
	r.diedEarly = early
}

// returned records that a reader came back after it left. It may run another image now.
func (r *row) returned(seen time.Duration) {
	if r.restarts++; r.rollout != 0 && r.restarts > maxRestarts && r.kind != kindExport {
		r.fail(r.rollout, ReasonRestarted, seen)
	}
	if r.stable == works && !r.exited {
		r.stable = untried
	}
	r.born, r.since, r.accepts, r.holds = seen, seen, false, false
}

// fail records a failure on the stable release, or on the candidate of a rollout. A failure
// that counts against a candidate is never replaced by one that doesn't.
func (r *row) fail(rollout uint64, reason string, seen time.Duration) {
	if rollout == r.rollout {
		r.accepts = false
	}
	switch {
	case rollout == 0:
		if r.stable, r.failedOnStableAt = fails, seen; r.stableThen == untried {
			r.stableThen = fails
		}
	case rollout > r.failed || rollout == r.failed && r.stableThen != works:
		r.failed, r.failure, r.failedAt, r.stableThen = rollout, index(reasons, reason), seen, r.stable
	case rollout == r.failed && r.stable == works:
		r.failedAt = seen
	}
}
