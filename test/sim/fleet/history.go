package fleet

import (
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
)

// This file records the ground truth of a run, against which the checks compare Conclave's decisions. Times are
// seconds since the run's start. The candidate is the version being rolled out, and a trial pod is an extra pod
// in which an export tests it. The protected workload is the one that Conclave serves. A baseline exit is an
// exit that a program has on every version.

const (
	// provenAfter is how many seconds a pod must be ready to count as having worked.
	provenAfter = 10
	// failureInterval is the number of seconds after which a lasting failure counts again.
	failureInterval = 30
	// refillTime is how long a new leader takes to hear from every reader.
	refillTime = 45
)

// attempt is the history of one rollout.
type attempt struct {
	version            version
	startedAt, endedAt int
	// retry is set if the rollout before had the same version, and was withdrawn.
	retry     bool
	withdrawn bool
	// interference has the external causes, such as outages, that hit this rollout.
	interference
}

// appHistory is the history of an app's protected workload.
type appHistory struct {
	// longestRun has, for each version, the most seconds for which a program worked with it in this rollout.
	// longestTrial is the same for trial pods. An entry is 0 if no pod was ready.
	longestRun, longestTrial [len(versionNames)]int
	// hadWorkingReader is set if the app had a working reader when the rollout began, and the leader could know
	// that.
	hadWorkingReader bool
	hadUnhealthyPod  bool
	// failedOnStable is set once one of its programs has failed on the stable release.
	failedOnStable bool
	// These are the last times at which a program worked, a pod was deleted, and the replicas changed.
	workedAt, podDeletedAt, scaledAt int
	// setupChangedAt is when the app's image or trialPods last changed.
	setupChangedAt int
	// scaledFromZeroAt is when the app last got replicas after having none.
	scaledFromZeroAt int
	// needsCandidateSince is when a pod began to fail for lack of the running rollout's candidate, or 0.
	needsCandidateSince int

	// The remaining fields apply to exports. sharedAt is when the ConfigMap last changed.
	sharedAt int
	// rejectedAt is when the export last rejected a candidate.
	rejectedAt int
	// failedAt is the last time at which the workload as a whole failed. healthyAt is the last time at which it
	// didn't.
	failedAt, healthyAt int
	// baselineExitsSeen is the highest number of baseline exits of a pod on the stable version.
	baselineExitsSeen int
	// failedTrial is set if a failure of its trial pod has withdrawn the change that is now retried.
	failedTrial   bool
	trialFailedAt int
	// secondsWithoutCapacity counts the seconds of this rollout in which some pod lacked a node or quota.
	secondsWithoutCapacity int
	// These count the consecutive seconds in which:
	//   - belowFloor: the workload had too few working pods;
	//   - belowByContent: its configuration was the cause of that;
	//   - trialInTheWay: a trial pod used capacity that a real pod needed;
	//   - trialUnwanted: a trial pod ran that shouldn't exist.
	belowFloor, belowByContent, trialInTheWay, trialUnwanted int
}

// podHistory is the history of one pod.
type podHistory struct {
	// worked is set once the pod has been ready for provenAfter.
	// failing is set from a failure until the pod has been ready that long again.
	worked, failing bool
	// failedOnStable is set once the program has failed without a candidate.
	failedOnStable bool
	// inBaselineExit is set while only a baseline exit keeps the pod from being ready.
	inBaselineExit bool
	// lastExitWasBaseline is set if the last exit was a baseline exit, and the pod wasn't failing then.
	lastExitWasBaseline bool
	// cleanVersion is the version that the pod has run without a failure since cleanSince.
	cleanVersion version
	cleanSince   int
	// lastCause is the external cause of the last failure, if it had one.
	lastCause externalCause
	// countedAt is when a failure last counted as new; see failureInterval.
	countedAt int
}

// lastAttempt returns the running or last rollout.
func (w *world) lastAttempt() *attempt { return w.attempts[len(w.attempts)-1] }

// recordStart checks the start of a rollout, adds its attempt, and resets the apps' counters.
func (w *world) recordStart(r *config.Rollout) {
	next := &attempt{version: versionNamed(r.Release.Name), startedAt: w.now}
	if len(w.attempts) > 0 {
		next.retry = w.lastAttempt().withdrawn && w.lastAttempt().version == next.version
		w.checkStart(next)
	}
	w.attempts = append(w.attempts, next)
	for _, a := range w.apps {
		// A program worked in the last second, and the leader has been in office long enough to have learned of it.
		a.hadWorkingReader = a.workedAt >= w.now-1 && w.now-w.electedAt > refillTime
		a.secondsWithoutCapacity = 0
		a.failedTrial = a.failedTrial && next.retry
		a.needsCandidateSince = 0
		a.longestRun[next.version] = 0
		a.longestTrial[next.version] = 0
	}
}

// recordEnd records how the last rollout ended.
func (w *world) recordEnd(r *config.Rollout) {
	last := w.lastAttempt()
	last.endedAt = w.now
	last.withdrawn = r.State == config.RolloutWithdrawn
	for _, a := range w.apps {
		// The trial caused the withdrawal if it failed during this rollout, and the reason names its export.
		a.failedTrial = a.trialFailedAt > last.startedAt && strings.Contains(r.Reason, "reader "+a.name)
	}
}

// recordWork updates the histories of the pod and its app for the current second.
func (p *pod) recordWork() {
	a, now := p.app, p.w.now
	if p.version != p.cleanVersion {
		p.cleanVersion = p.version
		p.cleanSince = now
	}
	if p.ready {
		p.inBaselineExit = false
	}
	if p.ready && now-p.readyChanged >= provenAfter {
		p.worked = true
		p.failing = false
	}
	if !p.isUp() || p.workload != a.protectedWorkload {
		return
	}
	a.workedAt = now
	run := now - p.cleanSince
	if p.isTrial() {
		a.longestTrial[p.version] = max(a.longestTrial[p.version], run)
	} else if a.kind == export && p.version == a.protectedWorkload.configMapVersion {
		// An export's pods together count as one reader, whose run began when the ConfigMap changed.
		run = max(run, now-a.sharedAt)
	}
	if !p.servesErrors() {
		a.longestRun[p.version] = max(a.longestRun[p.version], run)
	}
}

// isUp reports whether the pod is ready, or unready only because of a baseline exit.
func (p *pod) isUp() bool { return !p.removed && !p.frozen && (p.ready || p.inBaselineExit) }

// servesErrors reports whether the program answers with errors although it is ready. Most scenarios have no such
// fault, so it tests the scenario's fault before the costlier faultOn.
func (p *pod) servesErrors() bool {
	return p.w.fault.symptom == servesErrors && p.faultOn(p.version).symptom == servesErrors
}

// recordFailure records a second in which the program shows a fault. cause is empty unless something other than
// the program's version, such as an outage, caused the fault.
func (p *pod) recordFailure(cause externalCause) {
	now := p.w.now
	if p.isTrial() {
		p.app.trialFailedAt = now
	}
	if p.workload == p.app.protectedWorkload && p.version == p.app.source.versionIn(p.w.stable()) {
		p.app.failedOnStable = true
	}
	if p.ready && now-p.readyChanged >= provenAfter {
		p.worked = true
	}
	p.failing = true
	p.lastCause = cause
	p.inBaselineExit = false
	p.cleanSince = now
	if !p.hasCandidate {
		p.failedOnStable = true
	}
	// A stray crash always counts as a new failure. A lasting failure counts only once in each interval.
	isFirstOnVersion := p.countedAt < p.receivedAt
	lastedAnotherInterval := now-p.countedAt >= failureInterval
	if cause == strayCrash || isFirstOnVersion || lastedAnotherInterval {
		p.countedAt = now
		p.recordExternalCause(cause)
	}
}

// recordWorkload updates the history of an export's workload for the current second.
func (a *app) recordWorkload() {
	a.trackBaselineExits()
	if a.protectedWorkload.fails() {
		a.failedAt = a.w.now
	} else {
		a.healthyAt = a.w.now
	}
	if a.protectedWorkload.lacksCapacity(a.protectedWorkload.sets) ||
		a.protectedWorkload.lacksCapacity(a.protectedWorkload.trials) ||
		a.protectedWorkload.lacksCapacityForYieldedTrial() {
		a.secondsWithoutCapacity++
	}
}

// lacksCapacityForYieldedTrial reports whether a trial is scaled to zero, and the other pods use all capacity.
// The operator scales a trial down to make room for real pods, so no pending pod shows this shortage.
func (l *workload) lacksCapacityForYieldedTrial() bool {
	hasYielded := len(l.trials) > 0 && l.trials[0].wanted == 0
	return hasYielded && l.app.shortage != noShortage && len(l.pods) >= l.app.capacity
}

// fails reports whether the workload as a whole fails. One unhealthy pod among working pods is not enough. The
// workload fails if a pod of the newest template fails and no pod of that template is up, if two or more pods fail
// and fewer than the minimum are up, or if a pod fails and none at all is up.
func (l *workload) fails() bool {
	var failing, up int
	var currentFailing, currentUp int // These count only the pods of the newest template.
	for _, p := range l.pods {
		switch {
		case p.removed, p.isTrial():
		case p.failing:
			failing++
			if p.isCurrent() {
				currentFailing++
			}
		case p.isUp():
			up++
			if p.isCurrent() {
				currentUp++
			}
		}
	}
	templateFails := currentFailing > 0 && currentUp == 0
	belowMinimum := failing >= 2 && up < l.app.minWorkingPods()
	allAreDown := failing > 0 && up == 0
	return templateFails || belowMinimum || allAreDown
}

// lacksCapacity reports whether a pod of one of the sets finds no node or quota.
func (l *workload) lacksCapacity(sets []*replicaSet) bool {
	if l.app.shortage == noShortage {
		return false
	}
	for _, set := range sets {
		pending := l.count(func(p *pod) bool { return p.set == set && !p.scheduled })
		if set.lacksQuota || pending > 0 {
			return true
		}
	}
	return false
}
