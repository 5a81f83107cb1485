package fleet

import (
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/pkg/client"
)

// This file fails a simulated run in which a ConfigExport breaks a rule of trials. An export tests the candidate
// (the version being rolled out) in an extra trial pod, which must work for a set time (a bake). Only then may it
// share the candidate with the real pods, through their ConfigMap. Times are seconds since the run's start.

const (
	// reactionTime is how many seconds the operator may take to react: two idle reconcile intervals.
	reactionTime = 20
	// revertBake is how many seconds the trial pod of a revert, a return to the previous version, must work.
	revertBake = 10
)

// checkUpdate checks that a version has had a long enough trial before it reaches the workload's ConfigMap.
func (a *app) checkUpdate(v version) {
	w := a.w
	switch {
	case v == a.source.versionIn(w.stable()):
		return // The stable version needs no trial.
	case v == mixedVersion:
		return // This is no release: the app's two exports disagree.
	case !a.allowsTrial(), a.replicas == 0:
		return // The app can't have a trial pod.
	}
	a.checkRevertTrial(v)
	if !a.hadEnoughTrial(v) && !a.maySkipTrial() {
		w.fail("small blast: %s shared %s after a trial of %d s", a.name, v, a.longestTrial[v])
	}
}

// hadEnoughTrial reports whether a trial pod has worked with the version for long enough.
func (a *app) hadEnoughTrial(v version) bool {
	channel := a.w.channel
	trialSeconds := a.longestTrial[v]
	if trialSeconds >= seconds(channel.Policy.Bake) {
		return true
	}
	isRevert := v.String() == channel.Previous.Name
	if isRevert && trialSeconds >= revertBake {
		return true
	}
	// A failing workload needn't wait for a whole bake. It is enough that a trial pod has worked at all.
	return a.failedJustNow() && trialSeconds > 0
}

// maySkipTrial reports whether the export may give up a trial whose pod finds no capacity.
func (a *app) maySkipTrial() bool {
	if a.requireTrial {
		return false
	}
	if a.failedJustNow() && a.secondsWithoutCapacity > 0 {
		return true // A failing workload needn't wait for capacity.
	}
	// Skipping the trial risks a real pod. So the owner must allow an unavailable pod, and the version must not have
	// failed a trial before.
	mayRiskRealPod := a.maxUnavailable > 0 && !a.failedTrial
	waitedUntilTimeout := a.secondsWithoutCapacity >= seconds(a.w.channel.Policy.Timeout)-reactionTime
	return mayRiskRealPod && waitedUntilTimeout
}

// failedJustNow reports whether the workload has failed so recently that the operator may still act on it.
func (a *app) failedJustNow() bool { return a.failedAt > 0 && a.w.now-a.failedAt <= reactionTime }

// checkTrialPods checks that a trial pod runs only where it may, and gives way to real pods.
func (a *app) checkTrialPods() {
	w, l := a.w, a.protectedWorkload
	running := l.count(func(p *pod) bool { return p.isTrial() && p.scheduled })
	// During an outage, the operator may be unable to remove a trial pod, so that time doesn't count.
	if running == 0 || w.serviceIsDown() {
		a.trialUnwanted = 0
		a.trialInTheWay = 0
		return
	}
	readyPods := l.count(func(p *pod) bool { return !p.isTrial() && p.ready })
	mayHaveTrial := a.replicas != 0 && a.allowsTrial() && w.rolloutIsRunning()
	a.trialUnwanted = streak(a.trialUnwanted, !mayHaveTrial || running > 1)
	// A real pod lacks capacity. If no real pod is ready, the trial pod may be the only one that serves, and may
	// stay.
	a.trialInTheWay = streak(a.trialInTheWay, l.lacksCapacity(l.sets) && readyPods > 0)
	switch {
	case a.locksVolume:
		w.fail("trial: a trial pod of %s shares a volume that only one pod may write", a.name)
	case a.trialUnwanted > reactionTime:
		w.fail("trial: %s has had a trial pod too many for %d s", a.name, a.trialUnwanted)
	case a.trialInTheWay > reactionTime:
		w.fail("trial: a trial pod of %s has used the capacity of a real pod for %d s", a.name, a.trialInTheWay)
	}
}

// streak returns the next value of a counter of consecutive seconds in which a condition was true.
func streak(before int, isTrue bool) int {
	if !isTrue {
		return 0
	}
	return before + 1
}

// checkRevertTrial checks that the trial of a revert is short, if nothing else could have delayed it.
func (a *app) checkRevertTrial(v version) {
	w := a.w
	isRevert := w.change == goodButReverted && v == oldVersion && !w.lastAttempt().retry
	if !isRevert || a.trialMayBeDelayed() {
		return
	}
	// Allow two bakes for each step, because step "1" can run twice.
	longestAllowed := len(w.channel.Steps())*2*revertBake + reactionTime
	if a.longestTrial[v] > longestAllowed {
		w.fail("revert: the trial of %s took %d s", a.name, a.longestTrial[v])
	}
}

// trialMayBeDelayed reports whether anything besides the bakes may prolong the app's trial.
func (a *app) trialMayBeDelayed() bool {
	w := a.w
	switch {
	case len(w.apps) > 1, len(w.channel.Policy.Checks) > 0:
		return true // The rollout also waits for another app, or for Prometheus.
	case w.lastEventAt >= w.lastAttempt().startedAt:
		return true // A random event, such as a drain, may have hit the rollout.
	case w.leaderIsNew(), w.now <= w.reportsLateUntil:
		return true // The leader may lack reports.
	case a.exitPattern != noExitPattern:
		return true // The program exits on every version.
	}
	return false
}

// checkPlan checks the plan of an export's controller: it must delete no ready pod, end no trial early, and not
// report a failing workload as healthy.
func (a *app) checkPlan(plan *trial.Plan) {
	// Stuck names the pods that the plan deletes.
	for _, name := range plan.Stuck {
		if a.protectedWorkload.podNamed(name).ready {
			a.w.fail("trial: the operator deleted the ready pod %s", name)
		}
	}
	// This is the verdict that the app's first export reports to the store.
	reported := plan.Exports[0].Verdict.State
	sharesWithoutTrialPod := plan.ShareCandidate && len(plan.Trials) == 0
	if sharesWithoutTrialPod && reported != client.ReaderRejected {
		a.checkTrialEnd()
	}
	isSynced := plan.Reason == ""
	if isSynced {
		a.checkSyncedExport()
	}
	if plan.ShareCandidate && reported == client.ReaderAccepted {
		a.checkAcceptance()
	}
}

// checkSyncedExport checks that the workload of an export whose status says Synced hasn't been failing for long.
func (a *app) checkSyncedExport() {
	w := a.w
	if a.replicas == 0 {
		return
	}
	// The operator considers it normal that pods on the stable version exit after they have worked. So if a bad
	// stable version makes them exit that late, the export may stay Synced.
	exitsAfterWorking := w.fault.after >= provenAfter && w.fault.symptom.endsContainer()
	if w.isBad(w.stable()) && exitsAfterWorking {
		return
	}
	lastWorked := max(a.healthyAt, a.workedAt)
	lastChanged := max(a.podDeletedAt, a.sharedAt)
	lastOutageEnded := max(w.operatorDownUntil, w.storeDownUntil)
	failingFor := w.now - max(lastWorked, lastChanged, lastOutageEnded)
	if failingFor > seconds(w.channel.Policy.Timeout)+2*reactionTime {
		w.fail("truth: %s is Synced, but its workload has failed for %d s", a.name, failingFor)
	}
}

// checkAcceptance checks that an export that accepts the shared candidate has enough working pods.
func (a *app) checkAcceptance() {
	// A pod that has exited counts too, because some programs exit on every version.
	mayWork := func(p *pod) bool { return p.ready || p.exits() > 0 }
	if a.protectedWorkload.count(mayWork) < a.minWorkingPods() {
		a.w.fail("truth: %s accepts the candidate below its minimum", a.name)
	}
}

// checkTrialEnd checks a plan that ends the trial. The real pods may get the candidate early, as when they fail
// without it. The trial pod must still run for a whole bake, unless capacity is scarce or the workload was
// edited.
func (a *app) checkTrialEnd() {
	w := a.w
	couldGoOn := a.allowsTrial() && a.shortage == noShortage && a.templateEdits == 0
	isYoung := func(p *pod) bool { return p.isTrial() && p.ready && w.now-p.created < seconds(w.channel.Policy.Bake) }
	if couldGoOn && a.protectedWorkload.count(isYoung) > 0 {
		w.fail("trial: %s ended its trial before a whole bake", a.name)
	}
}

// checkLastBake checks a rollout that completes now. A crash restarts the bake, so no current pod may have been
// killed within the last bake, unless the leader can't know of it yet.
func (a *app) checkLastBake() {
	w, policy := a.w, &a.w.channel.Policy
	// The crash may not count if the app failed on the stable version too, or if the policy tolerates a whole pod's
	// failure, as 30 % of 4 replicas does.
	toleratesOnePod := a.replicas*int(policy.TolerancePercent) >= 100
	if a.failedOnStable || toleratesOnePod {
		return
	}
	crashedInBake := func(p *pod) bool {
		lastExit := &p.main.last
		if !p.isCurrent() || lastExit.code != killed {
			return false
		}
		sinceCrash := w.now - lastExit.finished
		leaderKnows := sinceCrash > reactionTime && lastExit.finished > w.operatorDownUntil
		return leaderKnows && sinceCrash < seconds(policy.Bake)
	}
	if a.protectedWorkload.count(crashedInBake) > 0 {
		w.fail("evidence: a pod of %s crashed during the last bake", a.name)
	}
}
