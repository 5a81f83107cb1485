package fleet

import "cmp"

// Report is the result of one seed.
type Report struct {
	// Failure names the first broken promise, or is empty.
	Failure string
	Outcome Outcome
	// LuckyBaseline is set if the baseline workload, which runs without Conclave, did better only because it
	// restarted at another moment.
	LuckyBaseline bool
}

// Family is a kind of scenario. Each gets half of the seeds.
type Family string

const (
	// MixedFleet has ordinary programs with readers of all kinds, under pod churn, outages, elections and
	// restores.
	MixedFleet Family = "mixed fleet"
	// DemandingWorkload has an export. It adds programs that exit on every version, scarce capacity, late
	// dependencies, revoked passwords, second exports and commits, slow faults, and outages of the operator or
	// Prometheus.
	DemandingWorkload Family = "demanding workload"
)

// Keys classifies the configuration in git at the end of a run.
type Keys string

const (
	// GoodKeys work for all readers in the end.
	GoodKeys Keys = "good"
	// BadKeys harm a reader within a bake, the time for which a rollout's step watches its readers.
	BadKeys Keys = "bad"
	// SlowlyBadKeys harm a reader only after minutes.
	SlowlyBadKeys Keys = "bad after minutes"
)

// End is the state of the keys' rollout at the end of a run.
type End string

// The ends of a run.
const (
	Completed End = "completed"
	Withdrawn End = "withdrawn"
	Waits     End = "waits"
)

// Outcome says how a run ended, and why.
type Outcome struct {
	Family Family
	Keys   Keys
	End    End
	// Cause explains an unusual end, such as "a database outage" for a good change that was withdrawn. It is empty
	// if a change completed normally in its first rollout, or a bad change was withdrawn.
	Cause string
}

// outcome classifies the run's current state, for the statistics over all seeds.
func (w *world) outcome() Outcome {
	o := Outcome{Family: w.family, Keys: GoodKeys}
	if w.changeFailsWithinBake() {
		o.Keys = BadKeys
	} else if w.change == badLater {
		o.Keys = SlowlyBadKeys
	}
	switch {
	case w.rolloutIsRunning():
		o.End = Waits
		o.Cause = cmp.Or(w.causeOfWait(), "unexplained")
	case w.stable() == w.gitVersion:
		o.End = Completed
		o.Cause = w.causeOfCompletion()
	default:
		o.End = Withdrawn
		o.Cause = w.causeOfWithdrawal()
	}
	return o
}

// causeOfCompletion explains a rollout that completed untested, with a bad change, or only in a retry. It
// returns "" for a normal completion. A document is the configuration that one app reads.
func (w *world) causeOfCompletion() string {
	result := w.result()
	switch {
	case result.droppedGroup:
		return "a document was dropped"
	case result.untried:
		return "no replicas"
	// The next two cases explain a bad change that completed. With too many documents, a rollout
	// doesn't try each document.
	case w.changeFailsWithinBake() && !w.coversEachGroup():
		return "documents weren't told apart"
	case w.changeFailsWithinBake():
		return "the readers that it harms were away"
	case w.lastAttempt().retry:
		return "a retry"
	}
	return ""
}

// causeOfWithdrawal explains why a good change was withdrawn. It returns "" for a bad change.
func (w *world) causeOfWithdrawal() string {
	last := w.lastAttempt()
	switch {
	case w.isBad(w.gitVersion):
		return ""
	case last.externalCause != noExternalCause:
		return string(last.externalCause)
	// A renamed key is good for the app's new image, but breaks the pods that still run the old one.
	case w.change == renamed:
		return "the old image failed first"
	}
	return "unexplained"
}
