package trial

import (
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// An idle export stops polling its pods, and relies on watches. This file finds the cases in which that is
// unsafe, because the mere passing of time would change a decision.

// longRunTime is the run time from which a recurring exit needs no polling. The full reconcile at the end of
// each idle period notices soon enough that such an exit has stopped.
const longRunTime = 30 * time.Minute

// BaselineExitMayExpire reports whether a baseline exit (an exit that also occurs on the stable content) would
// stop counting as recurring if the pods just kept running. An idle export would miss that moment, and then
// ignore the next candidate's crash loop.
func BaselineExitMayExpire(memory *v1.ExportRolloutStatus) bool {
	return slices.ContainsFunc(memory.Habits, func(baseline v1.ExportHabit) bool {
		return baseline.Recurs && baseline.RunSeconds < int64(longRunTime.Seconds())
	})
}

// IsSettled reports whether w's pods need no polling: time alone can't change their states, or confirm a new
// baseline exit.
func (w *Workload) IsSettled(now time.Time) bool {
	mayChange := func(p *Pod) bool {
		recovers := len(p.Exits) > 0 && (p.isDown() || now.Sub(p.readySince()) < 2*confirmTime)
		return !p.Ready || p.Blocked.exists() || recovers
	}
	return !w.hasPod(mayChange)
}
