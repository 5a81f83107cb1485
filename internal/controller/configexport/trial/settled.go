package trial

import (
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// An idle export stops polling its pods, and relies on watches. This file finds the cases in which that is
// unsafe, because the mere passing of time would change a decision.

// BaselineExitMayExpire reports whether an export must keep polling to see a recurring exit stop.
//
// Suppose that pods crashed every 20 s during an incident. That entry expires once a pod has run for over 40 s,
// but no watch event marks that moment. An idle export would keep the entry, and ignore the next change's crash
// loop.
func BaselineExitMayExpire(status *v1.ExportRolloutStatus) bool {
	return slices.ContainsFunc(decode(status).baselineExits, func(baseline v1.ExportHabit) bool {
		return baseline.Recurs && baseline.RunSeconds < int64(longRunTime.Seconds())
	})
}

// IsSettled reports whether w's pods need no polling: time alone can't change their states, or confirm a new
// baseline exit.
func (w *Workload) IsSettled(now time.Time) bool {
	mayChange := func(p *Pod) bool {
		// An exit is learned once its pod has been ready again for steadyTime (10 s). Polling for twice that
		// time lets a decision see it.
		isRecovering := len(p.Exits) > 0 && (p.isDown() || now.Sub(p.readySince()) < 2*steadyTime)
		return !p.Ready || p.Blocked.exists() || isRecovering
	}
	return !w.hasPod(mayChange)
}
