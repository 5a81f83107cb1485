package trial

import (
	"cmp"
	"fmt"
	"time"

	store "github.com/conclave-dev/conclave/pkg/client"
)

// A pod that never gets ready normally fails only at the channel's timeout. The rules in this file detect such a
// pod on the stable (current) content sooner, so that a candidate (new content) that fixes it doesn't wait that
// long. They compare the pod with a trial pod, an extra pod that runs the candidate, or with earlier startup
// times.

// startingSince returns when an unready pod began to start. A sidecar's restart doesn't reset that time for the
// other containers.
func (p *Pod) startingSince() time.Time { return cmp.Or(p.UnreadyStarted, p.Started) }

// slowerThanTrial returns a failure if a pod of the current template has been unready for unreadyLimit longer
// than a steady trial pod needed to get ready. This catches a new image that needs a key of the candidate.
func (d *decider) slowerThanTrial(w *Workload) failure {
	for _, trialPod := range d.in.Trials[d.trialName(w)].Pods {
		needed := trialPod.startDuration()
		for _, p := range d.stablePods(w) {
			isLate := p.Current && !p.Ready && !p.Blocked.exists() &&
				d.now.Sub(latest(p.Since, p.startingSince())) >= needed+unreadyLimit
			if isLate && trialPod.isSteady(d.now) {
				return p.newFailure(store.ReasonProbe, "doesn't get ready, unlike the trial pod")
			}
		}
	}
	return failure{}
}

// downAfterRollback returns a failure if, after a rejection or a failure on the stable content, w has no ready
// pod and a pod has exceeded startLimit.
func (d *decider) downAfterRollback(w *Workload) failure {
	hasFailedBefore := d.memory.FailsOnStable || d.memory.Failure != ""
	if !hasFailedBefore || w.hasReadyPod() {
		return failure{}
	}
	for _, p := range d.stablePods(w) {
		limit := d.startLimit(w, p)
		if p.Current && !p.Blocked.exists() && d.now.Sub(p.startingSince()) >= limit {
			return p.newFailure(store.ReasonProbe, fmt.Sprintf("isn't ready after %v, and no other pod is", limit))
		}
	}
	return failure{}
}

// startLimit returns how long downAfterRollback lets a pod take to get ready. A failure on the stable content
// makes the channel retry the rejected candidate, so mistaking a slow pod for a failing one causes a needless
// retry. If the retry begins in a trial pod, that is harmless, and the limit is short. Otherwise it restarts the
// workload, so the pod gets twice the usual time, or the full timeout if that time is no guide.
func (d *decider) startLimit(w *Workload, p *Pod) time.Duration {
	usual := d.usualStart()
	// ReturnTime is set if the workload was rolled back after failing on both contents.
	candidateFailedToo := d.memory.ReturnTime != nil
	switch {
	case d.allowsTrial(w):
		return unreadyLimit
	case usual == 0, !p.hasRun(), candidateFailedToo:
		return d.channel.Timeout
	}
	return max(2*usual, unreadyLimit)
}

// usualStart returns the recorded result of slowestStart, or 0 if it is unknown.
func (d *decider) usualStart() time.Duration {
	return time.Duration(d.memory.StartSeconds) * time.Second
}

// slowestStart returns the longest startup time among the ready pods of workloads without a trial. A restarted
// pod doesn't show its startup time, so the recorded value counts for it. After a failure on the stable content,
// such a pod makes the result 0 (unknown), since a slow start may have been the cause.
func (d *decider) slowestStart() (seconds int64) {
	if len(d.monitored) == 0 {
		return d.memory.StartSeconds // A scale-up from zero will need it.
	}
	for _, w := range d.monitored {
		for _, p := range d.stablePods(w) {
			switch {
			case d.allowsTrial(w):
			case len(p.Exits) > 0 && d.memory.FailsOnStable:
				return 0
			case len(p.Exits) > 0:
				seconds = max(seconds, d.memory.StartSeconds)
			case p.Ready:
				// Record at least one second, because 0 means unknown.
				seconds = max(seconds, int64(p.startDuration().Seconds()), 1)
			}
		}
	}
	return seconds
}
