package fleet

import (
	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file fails a simulated run in which the operator starts a rollout that it shouldn't, such as a retry of a
// version that a person withdrew. The candidate is the version being rolled out, and times are seconds since the
// run's start.

// maxAttempts is more rollouts than any correct run needs.
const maxAttempts = 16

// checkStart checks a rollout that is about to follow or replace the last one. A retry, which rolls a withdrawn
// version out again, needs a reason: the schedule, a failing stable release, or an edited workload. A second
// commit (nextVersion) must wait while real pods are updating to the candidate.
func (w *world) checkStart(next *attempt) {
	retryIsJustified := w.retryIsDue() || w.anyApp((*app).mayHaveFailedOnStable) || w.anyApp((*app).hasNewSetup)
	switch {
	case next.retry && w.lastAttempt().externalCause == person:
		w.fail("retry: the operator retried what a person withdrew")
	// A restore rewinds the store's count of retries, so the schedule can't be checked after one.
	case next.retry && !w.restored && !retryIsJustified:
		// The try's number counts the first try, the earlier retries, and this one.
		w.fail("retry: try %d came %d s after the withdrawal, although the stable release works",
			w.retries()+2, w.now-w.lastAttempt().endedAt)
	case len(w.attempts) >= maxAttempts:
		w.fail("retry: the channel has had %d rollouts", len(w.attempts))
	case next.version == nextVersion && w.newKeysMustWait():
		w.fail("next commit: new keys replaced a rollout whose candidate works in real pods")
	}
}

// retryIsDue reports whether the schedule allows a retry now. It allows none after a withdrawal that blamed the
// candidate (CauseEvidence).
func (w *world) retryIsDue() bool {
	// The three retries come 1, 3 and 9 minutes after the preceding withdrawal.
	delays := [scheduledRetries]int{60, 180, 540}
	done := w.retries()
	if w.channel.Attempt.Cause == config.CauseEvidence || done >= len(delays) {
		return false
	}
	sinceWithdrawal := w.now - w.lastAttempt().endedAt
	return sinceWithdrawal >= delays[done]
}

// hasNewSetup reports whether, since the last rollout began, the export has rejected the candidate and has got
// another image or trialPods. The candidate may work with the new setup, which justifies a retry.
func (a *app) hasNewSetup() bool {
	startedAt := a.w.lastAttempt().startedAt
	return a.rejectedAt > startedAt && a.setupChangedAt > startedAt
}

// mayHaveFailedOnStable reports whether the app failed on the stable release, or may have seemed to because of an
// unhealthy or vanished pod, or an exit that it has on every version. That justifies a retry outside the schedule.
func (a *app) mayHaveFailedOnStable() bool {
	return a.failedOnStable || a.w.hadMisleadingPod || a.exitPattern != noExitPattern
}

// newKeysMustWait reports whether real pods are updating to the running rollout's candidate, unhindered.
func (w *world) newKeysMustWait() bool {
	return w.rolloutIsRunning() && w.anyApp((*app).sharesCandidate) && !w.anyApp((*app).updateMayBeBlocked)
}

// sharesCandidate reports whether an export's real pods get the candidate, and the operator has had time to say so.
func (a *app) sharesCandidate() bool {
	w := a.w
	if a.kind != export || a.replicas == 0 {
		return false
	}
	configMapHasCandidate := a.protectedWorkload.configMapVersion == w.lastAttempt().version
	return configMapHasCandidate && w.now-a.sharedAt > reactionTime
}

// updateMayBeBlocked reports whether the app updates to the candidate, and its pods have lacked capacity or
// failed. New keys don't wait for a blocked update.
func (a *app) updateMayBeBlocked() bool {
	return a.sharesCandidate() && (a.secondsWithoutCapacity > 0 || a.failedAt >= a.w.lastAttempt().startedAt)
}

// checkRetryStatus checks that the ConfigChannel's condition Ready keeps the reason Withdrawn during a retry,
// until a reader works on the candidate. Otherwise the condition would flap with each failed retry.
func (w *world) checkRetryStatus() {
	last := w.lastAttempt()
	retriesGitVersion := w.rolloutIsRunning() && last.retry && w.gitVersion == last.version
	if !retriesGitVersion || w.ready.Reason != v1.ReasonProgressing {
		return
	}
	if w.restored {
		return // A restore rewinds the store's record of retries.
	}
	if w.fault.symptom == servesErrors {
		return // Such a pod is ready and accepts the candidate, although longestRun doesn't count it.
	}
	workedOnCandidate := func(a *app) bool { return a.longestRun[last.version] > 0 }
	if !w.anyApp(workedOnCandidate) {
		w.fail("truth: the ConfigChannel left the reason Withdrawn before a reader worked in the retry")
	}
}
