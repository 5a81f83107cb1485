package trial

import (
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// decideWithoutCandidate is the step of phaseIdle, and of phaseRejected once the candidate isn't offered. It reports
// the workloads' health on the stable content, and completes any rollback.
func (d *decider) decideWithoutCandidate() {
	d.evaluateStable()
	d.refreshBaselineExits()
	d.planRollback()
	failure := d.stableFailure(d.monitored)
	updating := slices.ContainsFunc(d.monitored, func(w *Workload) bool { return w.hasOutdatedPod(d.now) })
	switch {
	case len(d.monitored) == 0:
		// There are no pods to check. verdictOf reports that.
	case failure.exists():
		d.verdict.State = store.ReaderRejected
		d.verdict.Reason = failure.reason
		d.setReady(v1.ReasonWorkloadFailing, "%s. Correct its template or the keys.", failure.text)
	case d.state.podsMayRunCandidate():
		// That candidate is no longer offered.
		d.setReady(v1.ReasonProgressing, "The workloads are returning to their previous content.%s", d.rollbackBlockedNote())
	case d.state.outage.isConfirmed():
		// No failure is confirmed right now, but the workloads haven't worked since the last one.
		d.setReady(v1.ReasonWorkloadFailing, "The workloads failed on their current content, and their pods don't work yet. See why with kubectl describe pod.")
	case d.state.candidate.missingKey != "":
		d.setReady(v1.ReasonProgressing, "The export waits for the channel to offer the candidate.")
	case d.verdict.Facts.Stable == store.StableWorked && !updating:
		d.verdict.State = store.ReaderAccepted
	}
	hasSeenCandidate := d.state.rejection.setAside || slices.ContainsFunc(d.exports, (*decodedExport).gotCandidate)
	if d.state.outage.isConfirmed() && hasSeenCandidate {
		// The group has rejected the running rollout's candidate, or that changes nothing for the failing workloads, as
		// when it came with their template. Newer keys may be their fix, and must not wait for a rollout that waits for them.
		d.verdict.Facts.Update = store.UpdateBlocked
	}
	if d.plan.Reason == "" {
		d.warnOfNoReadyPod()
	}
	d.recordSetupChange()
}

// recordSetupChange sets setupChanged, which asks for a retry of a rejected candidate, if the pod templates or
// trial settings have changed since the rejection. For example, a new image may understand a value that crashed
// the old image.
//
// The user may have deployed corrected keys along with that image. So it waits until the workloads have worked
// for steadyTime (10 s), which lets those keys replace the rejected keys before the retry.
func (d *decider) recordSetupChange() {
	rejected := &d.state.rejection
	setupDiffers := rejected.setup != "" && rejected.setup != d.in.setupHash()
	accepted := d.verdict.State == store.ReaderAccepted
	rejected.setupChanged = false
	if !setupDiffers || !accepted {
		return
	}
	for _, w := range d.monitored {
		if d.now.Sub(d.healthOnStable[w].workingSince) < steadyTime {
			d.plan.Busy = true // No event marks the end of this wait.
			return
		}
	}
	rejected.setupChanged = true
}

// warnOfNoReadyPod sets Ready's reason if a workload has no ready pod, because its pods are blocked or keep
// crashing. The export then isn't Synced, but its verdict on the stable content doesn't change.
func (d *decider) warnOfNoReadyPod() {
	for _, w := range d.monitored {
		if w.hasReadyPod() {
			continue
		}
		if blocker := w.blocker(d.now); blocker.exists() {
			d.setReady(v1.ReasonProgressing, "%s has no ready pod: %s. If that lasts, remove the cause.", w, blocker.Text)
			return
		}
		for _, p := range d.stablePods(w) {
			if crash := p.lastingCrash(d.now); crash != nil {
				d.setReady(v1.ReasonWorkloadFailing, "%s has no ready pod, and %s. See why with kubectl logs.",
					w, p.exitFailure(crash).text)
				return
			}
		}
	}
}
