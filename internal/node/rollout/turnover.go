package rollout

// A step passes only if one reader runs the candidate for a whole bake. If every reader shuts down sooner, as the
// recycled workers of a server may, the step never passes. This file explains that in the status. The status must
// not advise promoting then: the readers exist, and the candidate may be why they leave. The bakes of short-lived
// workers don't add up, because a fault may need a whole bake in one process.

const (
	oneLeftHint  = "; a canary left before its bake ended, and is replaced unless it returns within the channel's silence"
	turnoverHint = "; readers keep leaving before their bake ends: see their logs, and if they are only recycled, let them run longer or set a shorter bake"
)

// leftDuringBake reports whether a reader shut down with the candidate before its bake in this step ended.
func (d *decider) leftDuringBake(r *reader) bool {
	if r.class != left || !r.hasCandidate || r.isOperator() {
		return false
	}
	history := &r.row.History
	leftAt := history.Since
	baked := history.Accepts && leftAt-d.bakeStartOf(r) >= d.bakeTime()
	return leftAt >= d.timers.stepSince && !baked
}

// missingReaderHint explains why no reader of a tally runs the candidate. It returns adviceIfGone unless departures
// are the cause.
func (t *tally) missingReaderHint(adviceIfGone string) string {
	// No reader is present between a worker's end and its successor's start, so a recent departure counts too.
	mayHaveReaders := t.presentAllowingTrial > 0 || t.hasRecentDeparture
	switch {
	case t.leftDuringBake > 1:
		return turnoverHint
	case t.leftDuringBake == 1 && mayHaveReaders:
		return oneLeftHint
	case t.skippedImporter != nil:
		return t.skippedImporter.skippedHint()
	}
	return adviceIfGone
}

// skippedHint returns the suffix for a wait that only a skipped importer could end.
func (r *reader) skippedHint() string {
	return "; " + r.name() + " can't try it now" + r.diagnosisHint() + "; if that lasts, promote the rollout"
}

// awaitedReader returns the status text for a step in which no reader accepts the candidate.
func (d *decider) awaitedReader() string {
	return "a reader that works" + d.all.missingReaderHint("; if there is none, promote or withdraw the rollout")
}

// awaitedReader returns the status text for a wait on a group without a working reader.
func (group *readerGroup) awaitedReader() string {
	hint := group.missingReaderHint("; if it has none any more, promote the rollout")
	return "a reader of " + group.Name + " that works" + hint
}

// prolongedBakeHint returns turnoverHint if departures keep restarting the bake, and otherwise "". One rolling
// restart can double a step's time, so only a longer step gets the hint.
func (d *decider) prolongedBakeHint() string {
	if d.now-d.timers.stepSince <= 2*d.bakeTime() {
		return ""
	}
	for _, group := range d.groups {
		if group.leftDuringBake > 1 && !group.evidence().baked {
			return turnoverHint
		}
	}
	return ""
}
