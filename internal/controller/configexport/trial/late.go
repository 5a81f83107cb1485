package trial

import (
	"cmp"
	"fmt"
	"time"

	store "github.com/conclave-dev/conclave/pkg/client"
)

// A pod that never gets ready fails only at the policy's timeout. These rules notice sooner that
// it is late on the stable content, so that a cure doesn't wait that long.

// startingSince returns when an unready pod began its start. A sidecar's restart gives the other containers no more time.
func (p *Pod) startingSince() time.Time { return cmp.Or(p.UnreadyStarted, p.Started) }

// outrunByTrial finds a pod of the current template that has had unreadyLimit more than a trial
// pod needed to get ready. A new image that lacks its key then doesn't wait for the timeout.
func (d *decider) outrunByTrial(w *Workload) fault {
	for _, tried := range d.in.Trials[d.trialName(w)].Pods {
		needed := tried.startDuration()
		for _, p := range d.stablePods(w) {
			isLate := p.Current && !p.Ready && !p.Blocked.exists() && d.now.Sub(latest(p.Since, p.startingSince())) >= needed+unreadyLimit
			if isLate && tried.isSteady(d.now) {
				return p.fault(store.ReasonProbe, "doesn't get ready, unlike the trial pod")
			}
		}
	}
	return fault{}
}

// downAfterReturn finds a workload that stays down after a rejection or an outage has replaced its ready pods.
func (d *decider) downAfterReturn(w *Workload) fault {
	returned := d.memory.FailsOnStable || d.memory.Failure != ""
	if !returned || w.hasReadyPod() {
		return fault{}
	}
	for _, p := range d.stablePods(w) {
		limit := d.startLimit(w, p)
		if p.Current && !p.Blocked.exists() && d.now.Sub(p.startingSince()) >= limit {
			return p.fault(store.ReasonProbe, fmt.Sprintf("isn't ready after %v, and no other pod is", limit))
		}
	}
	return fault{}
}

// startLimit returns how long a pod of such a workload may take to get ready. It may only be slow.
// A trial makes a needless retry harmless. Without one, the pod must be far slower than its predecessors.
func (d *decider) startLimit(w *Workload, p *Pod) time.Duration {
	usual := d.usualStart()
	candidateFailedToo := d.memory.ReturnTime != nil
	switch {
	case d.allowsTrial(w):
		return unreadyLimit
	case usual == 0, !p.hasRun(), candidateFailedToo:
		return d.advice.Timeout
	}
	return max(2*usual, unreadyLimit)
}

// usualStart returns the recorded slowestStart, or 0.
func (d *decider) usualStart() time.Duration {
	return time.Duration(d.memory.StartSeconds) * time.Second
}

// slowestStart returns the seconds that the ready pods of workloads without a trial needed at most.
// If a restart hides that time, the recorded one stands. An outage voids it, since a slow start may have been its cause.
func (d *decider) slowestStart() (seconds int64) {
	if len(d.judges) == 0 {
		return d.memory.StartSeconds // A scale-up from zero will need it.
	}
	for _, w := range d.judges {
		for _, p := range d.stablePods(w) {
			switch {
			case d.allowsTrial(w):
			case len(p.Exits) > 0 && d.memory.FailsOnStable:
				return 0
			case len(p.Exits) > 0:
				seconds = max(seconds, d.memory.StartSeconds)
			case p.Ready:
				seconds = max(seconds, int64(p.startDuration().Seconds()), 1)
			}
		}
	}
	return seconds
}
