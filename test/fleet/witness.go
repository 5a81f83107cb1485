package fleet

import (
	"strings"

	"github.com/conclave-dev/conclave/pkg/config"
)

// This file records what really happened. The checks read only that, and never ask the product.

const (
	// provenAfter is how long a pod must be ready to have worked.
	provenAfter = 10
	// failureEvery is how long a pod must stay unready for one failure.
	failureEvery = 30
	// refillTime is how long a new leader takes to hear from every reader.
	refillTime = 45
)

// attempt is what happened during one rollout.
type attempt struct {
	version            version
	level              uint64
	startedAt, endedAt int
	// retry is set if the rollout before had the same version, and was withdrawn.
	retry     bool
	withdrawn bool
	luck
}

// witness is what happened to an app's real workload.
type witness struct {
	// longestRun is the longest time for which a program worked with each version in this
	// rollout, and longestTrial the same for trial pods. It is 0 if none was ready.
	longestRun, longestTrial [len(versionNames)]int
	// present is set if the app had a working reader when the rollout began.
	present    bool
	hadSickPod bool
	// failedOnStable is set once one of its programs has failed on the stable release.
	failedOnStable bool
	// These are the last times at which a program worked, a pod was deleted, and the replicas changed.
	workedAt, disturbedAt, scaledAt int
	// setupChangedAt is when it last got another image, or another trialPods.
	setupChangedAt int
	// wokenAt is when it last got replicas after having none.
	wokenAt int
	// starvedSince is since when a pod has kept failing for lack of the running rollout's candidate, or 0.
	starvedSince int

	// These apply to exports. sharedAt is the last change of the ConfigMap.
	sharedAt int
	// rejectedAt is when it last rejected a candidate.
	rejectedAt int
	// failedAt and soundAt are the last times at which the workload as a whole failed, and didn't.
	failedAt, soundAt int
	// habitShown is the most exits by habit that a pod on the stable version shows.
	habitShown int
	// failedTrial is set if a failure of its trial pod has withdrawn the change that is now retried.
	failedTrial   bool
	trialFailedAt int
	// cramped counts the seconds of this rollout in which some pod lacked room.
	cramped int
	// These count the seconds in a row for which a check has found something amiss.
	belowFloor, belowByContent, trialInTheWay, trialUnwanted int
}

// podWitness is what happened to a pod.
type podWitness struct {
	// worked is set once it has been ready for provenAfter. failing is set from a failure until it has again.
	worked, failing bool
	// failedOnStable is set once the program has failed without a candidate.
	failedOnStable bool
	// resting is set while only its habit keeps it from being ready.
	resting bool
	// showsHabit is set if its last exit was by habit, and it didn't fail then.
	showsHabit bool
	// It has had cleanVersion without a failure since cleanSince.
	cleanVersion version
	cleanSince   int
	// lastCause is that of its last failure.
	lastCause mishap
	// countedAt is the time of its last failure that counted as a new one.
	countedAt int
}

// attempt returns the running or last rollout.
func (w *world) attempt() *attempt { return w.attempts[len(w.attempts)-1] }

// noteStart notes the fleet at a rollout's start.
func (w *world) noteStart(r *config.Rollout) {
	next := &attempt{version: versionNamed(r.Release.Name), level: w.level, startedAt: w.now}
	if len(w.attempts) > 0 {
		next.retry = w.attempt().withdrawn && w.attempt().version == next.version
		w.checkStart(next)
	}
	w.attempts = append(w.attempts, next)
	for _, a := range w.apps {
		a.present = a.workedAt >= w.now-1 && w.now-w.electedAt > refillTime
		a.cramped = 0
		a.failedTrial = a.failedTrial && next.retry
		a.starvedSince = 0
		a.longestRun[next.version] = 0
		a.longestTrial[next.version] = 0
	}
}

// noteEnd notes the fleet at a rollout's end.
func (w *world) noteEnd(r *config.Rollout) {
	last := w.attempt()
	last.endedAt = w.now
	last.withdrawn = r.State == config.RolloutWithdrawn
	for _, a := range w.apps {
		a.failedTrial = a.trialFailedAt > last.startedAt && strings.Contains(r.Reason, "reader "+a.name)
	}
}

// noteWork notes a second of a pod's life.
func (p *pod) noteWork() {
	a, now := p.app, p.w.now
	if p.version != p.cleanVersion {
		p.cleanVersion = p.version
		p.cleanSince = now
	}
	if p.ready {
		p.resting = false
	}
	if p.ready && now-p.readyChanged >= provenAfter {
		p.worked = true
		p.failing = false
	}
	if !p.isUp() || p.workload != a.real {
		return
	}
	a.workedAt = now
	run := now - p.cleanSince
	if p.isTrial() {
		a.longestTrial[p.version] = max(a.longestTrial[p.version], run)
	} else if a.kind == export && p.version == a.real.shared {
		run = max(run, now-a.sharedAt) // Its pods are one reader.
	}
	if !p.answersErrors() {
		a.longestRun[p.version] = max(a.longestRun[p.version], run)
	}
}

// isUp reports whether the pod is ready, or would be without its habit.
func (p *pod) isUp() bool { return !p.removed && !p.frozen && (p.ready || p.resting) }

func (p *pod) answersErrors() bool {
	return p.w.fault.symptom == answersErrors && p.faultOn(p.version).symptom == answersErrors
}

// noteFailure notes a second in which the program shows a fault.
func (p *pod) noteFailure(cause mishap) {
	now := p.w.now
	if p.isTrial() {
		p.app.trialFailedAt = now
	}
	if p.workload == p.app.real && p.version == p.app.source.versionIn(p.w.stable()) {
		p.app.failedOnStable = true
	}
	p.worked = p.worked || p.ready && now-p.readyChanged >= provenAfter
	p.failing = true
	p.lastCause = cause
	p.resting = false
	p.cleanSince = now
	p.failedOnStable = p.failedOnStable || !p.candidate
	if cause == strayCrash || p.countedAt < p.gotAt || now-p.countedAt >= failureEvery {
		p.countedAt = now
		p.noteMishap(cause)
	}
}

// watchWorkload notes a second of an export's workload.
func (a *app) watchWorkload() {
	a.watchHabit()
	if a.real.fails() {
		a.failedAt = a.w.now
	} else {
		a.soundAt = a.w.now
	}
	if a.real.lacksRoom(a.real.sets) || a.real.lacksRoom(a.real.trials) || a.real.hasNoRoomForYieldedTrial() {
		a.cramped++
	}
}

// hasNoRoomForYieldedTrial reports whether a trial is scaled to zero, and real pods fill all room.
func (l *workload) hasNoRoomForYieldedTrial() bool {
	hasYielded := len(l.trials) > 0 && l.trials[0].wanted == 0
	return hasYielded && l.app.scarce != plenty && len(l.pods) >= l.app.room
}

// fails reports whether the workload as a whole fails. One sick pod among working ones is not enough.
func (l *workload) fails() bool {
	failing, up, currentFailing, currentUp := 0, 0, 0, 0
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
	belowMinimum := failing >= 2 && up < l.app.minimum()
	return templateFails || belowMinimum || failing > 0 && up == 0
}

// lacksRoom reports whether a pod of one of the sets finds no node or quota.
func (l *workload) lacksRoom(sets []*replicaSet) bool {
	if l.app.scarce == plenty {
		return false
	}
	for _, set := range sets {
		pending := l.count(func(p *pod) bool { return p.set == set && !p.scheduled })
		if set.refused || pending > 0 {
			return true
		}
	}
	return false
}
