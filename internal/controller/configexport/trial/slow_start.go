package trial

import (
	"cmp"
	"fmt"
	"time"

	store "github.com/conclave-dev/conclave/pkg/client"
)

// A pod that never gets ready normally fails only at the channel's timeout. The rules in this file detect such a
// pod on the stable content sooner, so that a candidate that fixes it doesn't wait that long. They compare the pod
// with a trial pod, or with earlier startup times.

// startingSince returns when an unready pod began to start. A sidecar's restart doesn't reset that time for the
// other containers.
func (p *Pod) startingSince() time.Time { return cmp.Or(p.UnreadyStarted, p.Started) }

// slowerThanTrialFailure returns a failure if a pod of w's current template takes unreadyLimit (30 s) longer to
// get ready than a trial pod did. For example, a new image needs a key that only the candidate has. The trial
// pod gets ready in 5 s and stays ready, so w's own pod fails after 35 s.
func (d *decider) slowerThanTrialFailure(w *Workload) failure {
	for _, trialPod := range d.in.Trials[d.trialName(w)].Pods {
		if !trialPod.isSteady(d.now) {
			continue
		}
		limit := trialPod.startDuration() + unreadyLimit
		for _, p := range d.stablePods(w) {
			// A pod that Kubernetes can't run (Blocked) isn't late.
			if !p.Current || p.Ready || p.Blocked.exists() {
				continue
			}
			// Count from the pod's loss of readiness or from its start, whichever is later.
			unreadyFor := d.now.Sub(latest(p.Since, p.startingSince()))
			if unreadyFor >= limit {
				return p.newFailure(store.ReasonProbe, "doesn't get ready, unlike the trial pod")
			}
		}
	}
	return failure{}
}

// slowRecoveryFailure returns a failure if w has no ready pod, and a pod of its current template has been
// starting for startLimit. It applies only after earlier failures: a confirmed outage, or a rejected candidate.
func (d *decider) slowRecoveryFailure(w *Workload) failure {
	hasFailedBefore := d.state.outage.isConfirmed() || d.state.rejection.failure.exists()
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

// startLimit returns how long slowRecoveryFailure lets a pod take to get ready.
//
// A failure on the stable content makes the channel retry the rejected candidate, so mistaking a slow pod for a
// failing one causes a needless retry. In a trial pod, that is harmless, so the limit is 30 s. Without a trial,
// the retry restarts the workload, so a pod that usually needs 40 s gets 80 s. It gets the full timeout if the
// usual time is unknown, no container has started yet, or the candidate failed too.
func (d *decider) startLimit(w *Workload, p *Pod) time.Duration {
	usual := d.usualStart()
	candidateFailedToo := !d.state.candidate.returnedAt.IsZero()
	switch {
	case d.allowsTrial(w):
		return unreadyLimit
	case usual == 0, !p.hasRun(), candidateFailedToo:
		return d.offer.timeout
	}
	return max(2*usual, unreadyLimit)
}

// usualStart returns the recorded result of slowestStart, or 0 if it is unknown.
func (d *decider) usualStart() time.Duration {
	return time.Duration(d.state.startSeconds) * time.Second
}

// slowestStart returns the longest startup time among the ready pods of workloads without a trial. A restarted
// pod doesn't show its startup time, so the recorded value counts for it. After a failure on the stable content,
// such a pod makes the result 0 (unknown), since a slow start may have been the cause.
func (d *decider) slowestStart() (seconds int64) {
	if len(d.monitored) == 0 {
		return d.state.startSeconds // A scale-up from zero will need it.
	}
	for _, w := range d.monitored {
		if d.allowsTrial(w) {
			continue
		}
		for _, p := range d.stablePods(w) {
			switch {
			case len(p.Exits) > 0 && d.state.outage.isConfirmed():
				return 0
			case len(p.Exits) > 0:
				seconds = max(seconds, d.state.startSeconds)
			case p.Ready:
				// Record at least one second, because 0 means unknown.
				seconds = max(seconds, int64(p.startDuration().Seconds()), 1)
			}
		}
	}
	return seconds
}
