package trial

import (
	"cmp"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// Content that comes with a new pod template skips its trial. It still gets the last bake of an update, but only as a
// verdict: the new template has no other content to return to.

// unknownPolicy ends no bake, and counts only the failures that any policy would count.
var unknownPolicy = policy{bake: 365 * 24 * time.Hour, timeout: 365 * 24 * time.Hour, tolerancePercent: 100}

// BakeInput is everything that BakeUntried depends on.
type BakeInput struct {
	Workloads []*Workload
	// Rollout has the known baseline exits. It may be nil.
	Rollout *v1.ExportRolloutStatus
	// Policy is nil while the store is down.
	Policy *store.ChannelAdvice
	// PodsRun is set once the workloads have replaced their pods. Failures count before that too.
	PodsRun bool
	Now     time.Time
}

// BakeUntried returns the next state of a bake, and whether the pods have now worked for the whole bake time. Each
// failure beyond the tolerance restarts that time, and the second sets Failure.
func BakeUntried(bake v1.ExportBake, in BakeInput) (_ v1.ExportBake, hasPassed bool) {
	d := &decider{group: &group{now: in.Now}, offer: offer{policy: unknownPolicy}}
	if in.Policy != nil {
		d.offer.policy = policyOf(in.Policy)
	}
	d.state.attempt.histories = bake.Pods
	if in.Rollout != nil {
		d.state.baselineExits = in.Rollout.Habits
	}
	var summary updateSummary
	for _, w := range in.Workloads {
		d.state.baselineExits = d.state.baselineExits.merge(harmlessExits(w, in.Now))
		d.evaluateWorkload(&summary, w)
	}
	histories := d.state.attempt.histories
	bake.Pods = histories[:min(len(histories), maxHistories)]
	hasNewFailure := summary.failureCount > bake.Failures
	bake.Failures = summary.failureCount
	if bake.Failures > maxSurvivedFailures {
		bake.Failure = summary.exampleFailure.text
	}
	if !in.PodsRun || hasNewFailure || summary.recovering > 0 || summary.excusedExit.exists() {
		bake.StartTime = nil
		return bake, false
	}
	bake.StartTime = cmp.Or(bake.StartTime, statusTime(in.Now))
	podsWork := !summary.belowMinimum && summary.starting == 0 && summary.flapping*2 <= summary.replicas
	return bake, podsWork && in.Now.Sub(bake.StartTime.Time) > d.offer.bake
}

// harmlessExits returns the exits of w's new pods that a new image may have by design: those with code 0, and
// crashes at the start from which the pod has recovered, or may be about to.
func harmlessExits(w *Workload, now time.Time) (harmless baselineExits) {
	for i := range w.Pods {
		p := &w.Pods[i]
		if !p.Current || p.lastingCrash(now) != nil {
			continue
		}
		for _, e := range p.Exits {
			exit := v1.ExportHabit{
				Workload:   w.String(),
				Container:  e.Container,
				ExitCode:   e.Code,
				RunSeconds: int64(e.runTime().Seconds()),
				Exits:      e.Count,
				Recurs:     e.Code == 0,
			}
			if !isLateCrash(exit) {
				harmless = append(harmless, exit)
			}
		}
	}
	return harmless
}
