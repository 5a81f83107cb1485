package fleet

import (
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file checks the rules for exports and retries that the promises in doc.go don't imply. The candidate is
// the version being rolled out. An export tests it in an extra trial pod, which must work for a set time (a
// bake), and then shares it with the real pods through their ConfigMap. A baseline exit is a container exit that
// a program has on every version. Times are seconds since the run's start.

const (
	// reactionTime is how many seconds the operator may take to react: two idle reconcile intervals.
	reactionTime = 20
	// revertBake is how many seconds the trial pod of a revert, a return to the previous version, must work.
	revertBake = 10
	// maxAttempts is more rollouts than any correct run needs.
	maxAttempts = 16
)

// checkUpdate checks that a version has had a long enough trial before it reaches the workload's ConfigMap.
func (a *app) checkUpdate(v version) {
	w := a.w
	// No trial is due for the stable version, or for an app that allows no trial pod or has no replicas.
	// mixedVersion is no release: it means that the app's two exports disagree.
	if v == a.source.versionIn(w.stable()) || v == mixedVersion || !a.allowsTrial() || a.replicas == 0 {
		return
	}
	a.checkRevertTrial(v)
	policy, trialSeconds := &w.channel.Policy, a.longestTrial[v]
	failedJustNow := a.failedAt > 0 && w.now-a.failedAt <= reactionTime
	// Skipping the trial risks a real pod. So the owner must allow an unavailable pod and not insist on a trial,
	// and the version must not have failed a trial before.
	mayGoUntried := a.maxUnavailable > 0 && !a.requireTrial && !a.failedTrial
	// Each empty case is an allowed way to share the version.
	switch {
	case trialSeconds >= seconds(policy.Bake):
	// A revert needs only a short trial.
	case trialSeconds >= revertBake && v.String() == w.channel.Previous.Name:
	// The workload is failing, so it needn't wait for a whole bake. It is enough that a trial pod has worked at
	// all, or that an optional trial found no capacity.
	case failedJustNow && (trialSeconds > 0 || (a.secondsWithoutCapacity > 0 && !a.requireTrial)):
	// The trial may be skipped if its pod found no capacity within the timeout.
	case mayGoUntried && a.secondsWithoutCapacity >= seconds(policy.Timeout)-reactionTime:
	default:
		w.fail("small blast: %s shared %s after a trial of %d s", a.name, v, trialSeconds)
	}
}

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
	a.trialUnwanted = streak(a.trialUnwanted, a.replicas == 0 || !a.allowsTrial() || !w.rolloutIsRunning() || running > 1)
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
	case w.rolloutIsRunning() && next.version == nextVersion && w.anyApp((*app).sharesCandidate) &&
		!w.anyApp((*app).updateMayBeBlocked):
		w.fail("next commit: new keys replaced a rollout whose candidate works in real pods")
	}
}

// retryIsDue reports whether the schedule allows a retry now. It allows none after a withdrawal that blamed the
// candidate (CauseEvidence).
func (w *world) retryIsDue() bool {
	// The three retries come 1, 3 and 9 minutes after the preceding withdrawal.
	delays := [scheduledRetries]int{60, 180, 540}
	done := w.retries()
	return w.channel.Attempt.Cause != config.CauseEvidence && done < len(delays) &&
		w.now-w.lastAttempt().endedAt >= delays[done]
}

// hasNewSetup reports whether, since the last rollout began, the export has rejected the candidate and has got
// another image or trialPods. The candidate may work with the new setup, which justifies a retry.
func (a *app) hasNewSetup() bool {
	return min(a.rejectedAt, a.setupChangedAt) > a.w.lastAttempt().startedAt
}

// mayHaveFailedOnStable reports whether the app failed on the stable release, or may have seemed to because of an
// unhealthy or vanished pod, or a baseline exit. That justifies a retry outside the schedule.
func (a *app) mayHaveFailedOnStable() bool {
	return a.failedOnStable || a.w.seemedFailing || a.exitPattern != noExitPattern
}

// checkRetryStatus checks that the ConfigChannel's condition Ready keeps the reason Withdrawn during a retry,
// until a reader works on the candidate. Otherwise the condition would flap with each failed retry.
func (w *world) checkRetryStatus() {
	last := w.lastAttempt()
	if !w.rolloutIsRunning() || !last.retry || w.restored || w.gitVersion != last.version ||
		w.ready.Reason != v1.ReasonProgressing {
		return
	}
	// A pod that serves errors is ready and accepts the candidate, although longestRun doesn't count it.
	if !w.anyApp(func(a *app) bool { return a.longestRun[last.version] > 0 || w.fault.symptom == servesErrors }) {
		w.fail("truth: the ConfigChannel left the reason Withdrawn before a reader worked in the retry")
	}
}

// checkRevertTrial checks that the trial of a revert is short, if nothing else could have delayed it.
func (a *app) checkRevertTrial(v version) {
	w := a.w
	undisturbed := len(w.apps) == 1 && w.lastEventAt < w.lastAttempt().startedAt &&
		!w.leaderIsNew() && w.now > w.reportsLateUntil
	isRevert := w.change == goodButReverted && v == oldVersion && !w.lastAttempt().retry
	if !isRevert || !undisturbed || len(w.channel.Policy.Checks) > 0 || a.exitPattern != noExitPattern {
		return
	}
	// Allow two bakes for each step, because step "1" can run twice.
	if a.longestTrial[v] > len(w.channel.Steps())*2*revertBake+reactionTime {
		w.fail("revert: the trial of %s took %d s", a.name, a.longestTrial[v])
	}
}

// sharesCandidate reports whether an export's real pods get the candidate, and the operator has had time to say so.
func (a *app) sharesCandidate() bool {
	w := a.w
	return a.kind == export && a.protectedWorkload.configMapVersion == w.lastAttempt().version &&
		a.replicas > 0 && w.now-a.sharedAt > reactionTime
}

// updateMayBeBlocked reports whether the app updates to the candidate, and its pods have lacked capacity or
// failed. New keys don't wait for a blocked update.
func (a *app) updateMayBeBlocked() bool {
	return a.sharesCandidate() && (a.secondsWithoutCapacity > 0 || a.failedAt >= a.w.lastAttempt().startedAt)
}

// checkPlan checks the plan of an export's controller: it must delete no ready pod, end no trial early, and not
// report a failing workload as healthy. plan.Stuck names the pods to delete, plan.ShareCandidate gives the
// candidate to the real pods, and plan.Members[0] is the app's first export.
func (a *app) checkPlan(plan *trial.Plan) {
	w := a.w
	for _, name := range plan.Stuck {
		if a.protectedWorkload.podNamed(name).ready {
			w.fail("trial: the operator deleted the ready pod %s", name)
		}
	}
	if plan.ShareCandidate && len(plan.Trials) == 0 && plan.Members[0].Verdict.State != client.ReaderRejected {
		a.checkTrialEnd()
	}
	// Count from the last time at which the workload worked or changed, or the operator or the store was down.
	failingFor := w.now - max(a.healthyAt, a.workedAt, a.podDeletedAt, a.sharedAt, w.operatorDownUntil, w.storeDownUntil)
	synced := plan.Reason == ""
	// The operator takes it for normal that pods on the stable version exit after they have worked. So if a bad
	// stable version makes them exit that late, the export may stay Synced.
	isBaselineExit := w.isBad(w.stable()) && w.fault.after >= provenAfter && w.fault.symptom.endsContainer()
	if synced && a.replicas > 0 && !isBaselineExit && failingFor > seconds(w.channel.Policy.Timeout)+2*reactionTime {
		w.fail("truth: %s is Synced, but its workload has failed for %d s", a.name, failingFor)
	}
	accepts := plan.ShareCandidate && plan.Members[0].Verdict.State == client.ReaderAccepted
	mayWork := func(p *pod) bool { return p.ready || p.exits() > 0 } // The exit may be a baseline exit.
	if accepts && a.protectedWorkload.count(mayWork) < a.minWorkingPods() {
		w.fail("truth: %s accepts the candidate below its minimum", a.name)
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
	mayBeExcused := a.failedOnStable || a.replicas*int(policy.TolerancePercent) >= 100
	crashedInBake := func(p *pod) bool {
		last := &p.main.last
		leaderKnows := w.now-last.finished > reactionTime && last.finished > w.operatorDownUntil
		return p.isCurrent() && last.code == killed && leaderKnows && w.now-last.finished < seconds(policy.Bake)
	}
	if !mayBeExcused && a.protectedWorkload.count(crashedInBake) > 0 {
		w.fail("evidence: a pod of %s crashed during the last bake", a.name)
	}
}

// statusNamesRemedy reports whether some status says how a person can end a wait.
func (w *world) statusNamesRemedy() bool {
	if w.ready.Reason == v1.ReasonHalted || namesRemedy(w.ready.Message) {
		return true
	}
	return w.anyApp(func(a *app) bool { return a.kind == export && namesRemedy(a.exports.message) })
}

func namesRemedy(message string) bool {
	for _, remedy := range []string{"promote", "withdraw", "spec.rollout.", "correct ", "make room", "remove that cause"} {
		if strings.Contains(strings.ToLower(message), remedy) {
			return true
		}
	}
	return false
}
