package fleet

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/config"
)

// The simulator fails a run that breaks one of Conclave's promises. This file has the documented exceptions to
// two of them ("Limits of the promises" in docs/reference/rollouts.md):
//
//   - Floor: a workload that Conclave protects doesn't stay below both its minimum of working pods and the
//     baseline workload, a copy that runs without Conclave.
//   - Arrival: if the baseline workload ends healthy on a change, so does the protected workload.
//
// For example, a good change needn't arrive if an external cause, such as an outage, made it fail in every retry.

// scheduledRetries is the default of the ConfigChannel's spec.retries.
const scheduledRetries = 3

// mayStayStopped reports whether a good change may stay withdrawn or halted, as an exception to Arrival.
func (w *world) mayStayStopped() bool {
	last := w.lastAttempt()
	switch {
	case last.externalCause == person:
		return true // The operator never retries a change that a person withdrew.
	case last.withdrawn && w.keysBreakAnotherReader():
		return true // The change does harm another reader of the channel.
	case last.externalCause == noExternalCause:
		return false // Nothing excuses the withdrawal.
	case w.anyApp((*app).needsChange):
		return false // An app is down without the change, which must cause a retry.
	case last.looksLikeEvidence && w.channel.Attempt.Cause == config.CauseEvidence:
		return true // A chance failure counted as evidence against the change, so no retry is scheduled.
	}
	return w.retries() >= scheduledRetries // The external cause has outlasted all retries.
}

// needsChange reports whether the stable version has stopped working for an app, because its password was
// revoked or its new image needs the change. Scenarios do that only to the first app.
func (a *app) needsChange() bool {
	w := a.w
	if a != w.apps[0] || w.stable() != oldVersion {
		return false
	}
	passwordIsRevoked := w.now >= w.revokedAt
	return passwordIsRevoked || a.image == needsNewVersion
}

// retries returns the number of consecutive retries, up to and including the last rollout.
func (w *world) retries() (n int) {
	for _, attempt := range slices.Backward(w.attempts) {
		if !attempt.retry {
			break
		}
		n++
	}
	return n
}

// personBlocksChange reports whether a person has withdrawn the change that git holds, or requires a trial for
// which capacity is lacking. Neither Floor nor Arrival applies then.
func (w *world) personBlocksChange() bool {
	if !w.rolloutIsRunning() {
		return w.lastAttempt().externalCause == person && w.lastAttempt().version == w.gitVersion
	}
	return w.anyApp(func(a *app) bool { return a.requireTrial && a.trialPods > 0 && a.secondsWithoutCapacity > 0 })
}

// serviceIsDown reports whether the store, the operator or Prometheus is down. Changes may wait meanwhile, so
// Floor doesn't apply.
func (w *world) serviceIsDown() bool {
	return !w.storeServes() || w.now < w.operatorDownUntil || w.now < w.prometheusDownUntil
}

// blocksRetry reports whether the retry of a good change waits for the app's replicas, or for capacity for its
// trial pod. That wait is allowed. Run then calls allowRetry, after which the change must arrive.
func (a *app) blocksRetry() bool {
	w := a.w
	awaitsRetry := w.lastAttempt().withdrawn || (w.lastAttempt().retry && w.rolloutIsRunning())
	if a.kind != export || w.isBad(w.gitVersion) || !awaitsRetry {
		return false
	}
	return a.replicas == 0 || a.lacksCapacityToRepeatTrial()
}

// lacksCapacityToRepeatTrial reports whether the change has failed in an export's extra trial pod, so that a retry
// needs such a pod too, and that pod finds no node or quota.
func (a *app) lacksCapacityToRepeatTrial() bool {
	return a.failedTrial && a.protectedWorkload.lacksCapacity(a.protectedWorkload.trials)
}

// allowRetry gives replicas and capacity to each app that blocks a retry.
func (w *world) allowRetry() {
	for _, a := range w.apps {
		if a.blocksRetry() {
			a.scale(max(a.replicas, 1))
			// The extra place is for the trial pod.
			a.capacity = a.replicas + 1
		}
	}
}

// isDownRegardlessOfContent reports whether the pod is down for a reason that the baseline workload's
// configuration wouldn't fix. The two workloads restart at different moments, and by luck a restart can
// replace an unhealthy pod or end a back-off. So such a pod doesn't count against Floor.
func (p *pod) isDownRegardlessOfContent() bool {
	if p.isTrial() || p.works() {
		return false
	}
	if p.unhealthy || p.set.image == brokenImage {
		return true // The pod fails on every version.
	}
	if !p.main.up && p.lastCause == outage {
		return true // The outage crashed the pod, and the kubelet hasn't restarted it yet.
	}
	baselineVersion := p.app.baselineWorkload.configMapVersion
	hasBaselineVersion := p.version == baselineVersion && p.workload.configMapVersion == baselineVersion
	return p.failing && hasBaselineVersion && p.faultOn(baselineVersion).symptom != healthy
}

// missedItsDependency reports whether the change needs something external that was still missing at its last
// scheduled retry. While the workload as a whole works on the stable version, Conclave owes no further retry, so
// Floor doesn't apply.
func (a *app) missedItsDependency() bool {
	last := a.w.lastAttempt()
	if !last.withdrawn || last.externalCause != missingDependency {
		return false
	}
	retriesAreUsedUp := a.w.retries() >= scheduledRetries
	return retriesAreUsedUp && !a.protectedWorkload.fails()
}

// keysBreakAnotherReader reports whether the change renames a key, while pods with the old image (plainImage)
// still work and need the old name.
func (w *world) keysBreakAnotherReader() bool {
	if w.change != renamed {
		return false
	}
	a := w.apps[0] // Only the first app reads the renamed key.
	if a.kind == export {
		return false // A ConfigExport is the single reader for both old and new pods.
	}
	needsOldName := func(p *pod) bool { return p.works() && p.set.image == plainImage }
	return a.protectedWorkload.count(needsOldName) > 0
}
