package trial

import (
	"cmp"
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/retry"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// This file has one function for each transition between phases, and followOffer, which takes those that the offer
// causes. The step of each phase takes those that the pods cause.

// beginTrial moves from phaseIdle to phaseTrial. From an update, it goes back one phase, and keeps the evidence.
func (s *groupState) beginTrial() { s.phase = phaseTrial }

// beginUpdate moves from phaseTrial to phaseUpdating. waived names the Deployments whose trials found no capacity.
// allFail says whether every affected workload fails on the stable content.
func (s *groupState) beginUpdate(now time.Time, waived []string, allFail bool) {
	s.phase = phaseUpdating
	s.sharedAt = cmp.Or(s.sharedAt, statusTime(now).Time)
	if !allFail {
		s.outage.interrupt() // So during an update, outageOngoing means that all affected workloads failed.
	}
	s.update.progress = nil
	s.failedPod = keptPod{}
	s.candidate.returnedAt = time.Time{}
	s.candidate.shortages = slices.DeleteFunc(s.candidate.shortages, func(shortage v1.ExportShortage) bool {
		return !slices.Contains(waived, shortage.Deployment)
	})
}

// completeUpdate moves from phaseUpdating to phaseUpdated.
func (s *groupState) completeUpdate() {
	s.phase = phaseUpdated
	s.update.progress = nil
}

// returnToStable moves from phaseUpdating to a new attempt in phaseTrial, which rolls the workloads back.
func (s *groupState) returnToStable(now time.Time) {
	s.endAttempt()
	s.beginTrial()
	s.candidate.returnedAt = statusTime(now).Time
	s.candidate.shortages = nil // If the stable content works again, the trial gets its full time to find capacity.
}

// reject moves from any other phase to phaseRejected. setup is the setupHash.
func (s *groupState) reject(f failure, cause store.WithdrawalCause, setup string) {
	// Record a rescue that didn't help, so that learnExitsInRescue ignores more crashes in the next attempt.
	if s.outage.isConfirmed() && s.phase.sharesCandidate() {
		s.outage.rescueFailed = true
	}
	s.endAttempt()
	s.phase = phaseRejected
	s.candidate.missingKey = ""
	s.rejection.failure = f
	s.rejection.cause = cause
	s.rejection.setup = setup
}

// endAttempt moves to phaseIdle, and drops the evidence. The same candidate may get another attempt.
func (s *groupState) endAttempt() {
	s.phase = phaseIdle
	s.attempt = attempt{}
	s.update = update{}
}

// forgetCandidate moves to phaseIdle, and drops everything about the candidate, including its rejection.
func (s *groupState) forgetCandidate() {
	release := s.candidate.release
	s.endAttempt()
	s.candidate = candidate{}
	s.rejection = rejection{}
	if s.failedPod.name != "" {
		s.candidate.release = release // A retry has the same release, and keeps the pod.
	}
}

// retryCandidate moves from phaseRejected to phaseIdle, from which the same candidate gets new trial pods.
func (s *groupState) retryCandidate() {
	retries := s.candidate.retries
	s.forgetCandidate()
	s.candidate.retries = retries + 1
}

// expireResults drops the own trial and the rejection that were recorded for other wanted content, as before a second
// edit. A rejection stays while its rollout runs. runningRollout is that rollout's ID, or 0.
func (s *groupState) expireResults(runningRollout int64) {
	s.own = nil
	if s.phase == phaseRejected && s.candidate.id != runningRollout {
		s.phase = phaseIdle // followOffer then forgets the candidate.
		s.failedPod = keptPod{}
	}
}

// followOffer takes back the recorded phase and its results, as far as they don't fit the offer any more.
func (d *decider) followOffer() {
	state := &d.state
	state.sharedAt = d.earliestSharing()
	// If the shared candidate has become the stable content, an outage of the former stable content is over.
	if state.phase.sharesCandidate() && !state.podsMayRunCandidate() {
		state.outage.end()
	}
	// A failed trial pod is kept for its log only until another release is offered.
	if d.offer.hasCandidate() && d.offer.release != state.candidate.release {
		state.failedPod = keptPod{}
	}

	isNewRollout := d.offer.isRunning() && d.offer.id != state.candidate.id
	// The first matching case wins. So a rejection is dropped for another candidate or a retry, but outlasts the
	// end of its rollout, and Ready continues to name the failure.
	switch {
	case isNewRollout, d.candidateContentChanged():
		state.forgetCandidate()
	case d.shouldTryAgain():
		state.retryCandidate()
	case state.phase == phaseRejected:
		state.rejection.setAside = d.offer.isRunning() && !d.offer.hasCandidate()
	case !d.offer.isRunning():
		state.forgetCandidate()
	case len(d.affected) == 0:
		// The rollout continues, but changes no workload now.
		if state.phase == phaseTrial && !state.candidate.noTrial {
			state.candidate.shortages = nil // No trial waits for capacity until the next offer.
		}
		state.endAttempt()
	case state.phase.sharesCandidate() && !d.offer.allowsUpdate && !d.offer.allowsRescue:
		state.endAttempt()
	case state.phase.sharesCandidate() && slices.ContainsFunc(d.changed, d.lacksRecordOfUpdate):
		state.beginTrial() // The update begins again, and every export records that.
	}
	if len(d.affected) > 0 {
		state.candidate.id = d.offer.id
		state.candidate.release = d.offer.release
	}
}

// earliestSharing returns the earliest time at which an export gave its workloads a candidate, or the zero time. It
// skips an export whose candidate has since become its stable content, which leaves nothing to roll back.
func (g *group) earliestSharing() (first time.Time) {
	for _, e := range g.exports {
		candidateBecameStable := e.recorded.phase.sharesCandidate() && e.recorded.digest == e.Stable
		if !e.recorded.podsMayRunCandidate() || candidateBecameStable {
			continue
		}
		if first.IsZero() || e.recorded.sharedAt.Before(first) {
			first = e.recorded.sharedAt
		}
	}
	return first
}

// candidateContentChanged reports whether the same rollout now yields other content than an export has recorded, as
// after an edit of that export.
func (d *decider) candidateContentChanged() bool {
	return d.offer.hasCandidate() && slices.ContainsFunc(d.exports, func(e *decodedExport) bool {
		return e.recorded.candidate.id == d.offer.id && e.recorded.digest != d.offer.contents[e.Name].Digest
	})
}

// lacksRecordOfUpdate reports whether an export's status doesn't record the update. The shared objects must not
// change until it does, or that export wouldn't know to roll back after a crash of the operator.
func (d *decider) lacksRecordOfUpdate(e *decodedExport) bool {
	return e.recorded.candidate.id != d.offer.id || !e.recorded.phase.sharesCandidate()
}

// shouldTryAgain reports whether to forget a rejection within the same rollout, which has set the candidate aside
// and now offers it again.
func (d *decider) shouldTryAgain() bool {
	rejected := &d.state.rejection
	switch {
	case !rejected.setAside || !d.offer.hasCandidate():
		return false
	case retry.IsTransient(rejected.cause):
		return true
	case !retry.Allows(rejected.cause):
		return false // For example, a person rejected it.
	}
	return d.state.outage.isConfirmed() || rejected.setupChanged
}
