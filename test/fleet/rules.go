package fleet

import (
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file checks the rules for exports and retries that no promise implies.

const (
	// reactionTime is how long the operator may take to act on what it sees: two passes at rest.
	reactionTime = 20
	// revertBake is how long the trial of a revert must hold.
	revertBake = 10
	// maxAttempts is more rollouts than any run has a reason for.
	maxAttempts = 16
)

// checkSharing checks a version that is about to reach the ConfigMap of the real pods.
func (a *app) checkSharing(v version) {
	w := a.w
	if v == a.source.versionIn(w.stable()) || v == mixedVersion || !a.allowsTrial() || a.replicas == 0 {
		return
	}
	a.checkRevertTrial(v)
	policy, held := &w.channel.Policy, a.longestTrial[v]
	failedJustNow := a.failedAt > 0 && w.now-a.failedAt <= reactionTime
	mayGoUntried := a.maxUnavailable > 0 && !a.requireTrial && !a.failedTrial
	switch {
	case held >= seconds(policy.Bake):
	case held >= revertBake && v.String() == w.channel.Previous.Name:
	case failedJustNow && (held > 0 || a.cramped > 0 && !a.requireTrial):
	case mayGoUntried && a.cramped >= seconds(policy.Timeout)-reactionTime:
	default:
		w.fail("small blast: %s shared %s after a trial of %d s", a.name, v, held)
	}
}

// checkTrialPods checks that a trial pod runs only where it may, and gives way to real pods.
func (a *app) checkTrialPods() {
	w, l := a.w, a.real
	running := l.count(func(p *pod) bool { return p.isTrial() && p.scheduled })
	if running == 0 || w.serviceIsDown() {
		a.trialUnwanted = 0
		a.trialInTheWay = 0
		return
	}
	readyPods := l.count(func(p *pod) bool { return !p.isTrial() && p.ready })
	a.trialUnwanted = streak(a.trialUnwanted, a.replicas == 0 || !a.allowsTrial() || !w.running() || running > 1)
	a.trialInTheWay = streak(a.trialInTheWay, l.lacksRoom(l.sets) && readyPods > 0)
	switch {
	case a.locksVolume:
		w.fail("trial: a trial pod of %s shares a volume that only one pod may write", a.name)
	case a.trialUnwanted > reactionTime:
		w.fail("trial: %s has had a trial pod too many for %d s", a.name, a.trialUnwanted)
	case a.trialInTheWay > reactionTime:
		w.fail("trial: a trial pod of %s has had the place of a real pod for %d s", a.name, a.trialInTheWay)
	}
}

// streak counts the seconds in a row for which a condition has held.
func streak(before int, holds bool) int {
	if !holds {
		return 0
	}
	return before + 1
}

// checkStart checks a rollout that is about to follow or replace the last one.
func (w *world) checkStart(next *attempt) {
	hasOccasion := w.retryIsDue() || w.anyApp((*app).hasFailedOnStable) || w.anyApp((*app).hasNewSetup)
	switch {
	case next.retry && w.attempt().mishap == person:
		w.fail("retry: the operator retried what a person withdrew")
	case next.retry && !w.restored && !hasOccasion:
		w.fail("retry: try %d came %d s after the withdrawal, although the stable release works", w.retries()+2, w.now-w.attempt().endedAt)
	case len(w.attempts) >= maxAttempts:
		w.fail("retry: the channel has had %d rollouts", len(w.attempts))
	case w.running() && next.version == nextVersion && w.anyApp((*app).sharesCandidate) && !w.anyApp((*app).updateMayBeBlocked):
		w.fail("next commit: new keys replaced a rollout whose candidate works in real pods")
	}
}

// retryIsDue reports whether the schedule allows a retry now.
func (w *world) retryIsDue() bool {
	pauses := [scheduledRetries]int{60, 180, 540}
	done := w.retries()
	return w.channel.Attempt.Cause != config.CauseEvidence && done < len(pauses) && w.now-w.attempt().endedAt >= pauses[done]
}

// hasNewSetup reports whether an export that rejected the last rollout has had its workload edited since.
func (a *app) hasNewSetup() bool {
	return min(a.rejectedAt, a.setupChangedAt) > a.w.attempt().startedAt
}

// hasFailedOnStable reports whether the app may have given cause for a retry outside the schedule.
func (a *app) hasFailedOnStable() bool {
	return a.failedOnStable || a.w.seemedFailing || a.habit != noHabit
}

// checkRetryStatus checks that Ready doesn't flap during a retry that no reader has accepted.
func (w *world) checkRetryStatus() {
	last := w.attempt()
	if !w.running() || !last.retry || w.restored || w.keys != last.version || w.ready.Reason != v1.ReasonProgressing {
		return
	}
	if !w.anyApp(func(a *app) bool { return a.longestRun[last.version] > 0 || w.fault.symptom == answersErrors }) {
		w.fail("truth: the ConfigChannel left the reason Withdrawn before a reader worked in the retry")
	}
}

// checkRevertTrial checks that the trial of a revert is short, if nothing else could have delayed it.
func (a *app) checkRevertTrial(v version) {
	w := a.w
	undisturbed := len(w.apps) == 1 && w.calmAt < w.attempt().startedAt && !w.leaderIsNew() && w.now > w.lateUntil
	isRevert := w.change == regretted && v == oldVersion && !w.attempt().retry
	if !isRevert || !undisturbed || len(w.channel.Policy.Checks) > 0 || a.habit != noHabit {
		return
	}
	if a.longestTrial[v] > len(w.channel.Steps())*2*revertBake+reactionTime {
		w.fail("revert: the trial of %s took %d s", a.name, a.longestTrial[v])
	}
}

// sharesCandidate reports whether an export's real pods get the candidate, and the operator has had time to say so.
func (a *app) sharesCandidate() bool {
	w := a.w
	return a.kind == export && a.real.shared == w.attempt().version && a.replicas > 0 && w.now-a.sharedAt > reactionTime
}

// updateMayBeBlocked reports whether its pods have lacked room, or have failed. New keys don't wait for a blocked update.
func (a *app) updateMayBeBlocked() bool {
	return a.sharesCandidate() && (a.cramped > 0 || a.failedAt >= a.w.attempt().startedAt)
}

// checkPlan checks what an export is about to do and say.
func (a *app) checkPlan(plan *trial.Plan) {
	w := a.w
	for _, name := range plan.Stuck {
		if a.real.podNamed(name).ready {
			w.fail("trial: the operator deleted the ready pod %s", name)
		}
	}
	if plan.Share && len(plan.Trials) == 0 && plan.Members[0].Verdict.State != client.ReaderRejected {
		a.checkTrialEnd()
	}
	failingFor := w.now - max(a.soundAt, a.workedAt, a.disturbedAt, a.sharedAt, w.operatorDownUntil, w.downUntil)
	synced := plan.Reason == ""
	// An exit on the stable content after a time of readiness is a habit by definition.
	faultIsHabit := w.isBad(w.stable()) && w.fault.after >= provenAfter && w.fault.symptom.endsContainer()
	if synced && a.replicas > 0 && !faultIsHabit && failingFor > seconds(w.channel.Policy.Timeout)+2*reactionTime {
		w.fail("truth: %s is Synced, but its workload has failed for %d s", a.name, failingFor)
	}
	accepts := plan.Share && plan.Members[0].Verdict.State == client.ReaderAccepted
	mayWork := func(p *pod) bool { return p.ready || p.exits() > 0 } // The exit may be a habit.
	if accepts && a.real.count(mayWork) < a.minimum() {
		w.fail("truth: %s accepts the candidate below its minimum", a.name)
	}
}

// checkTrialEnd checks that a trial which ends during the update has had its bake, as in a rescue or revert.
func (a *app) checkTrialEnd() {
	w := a.w
	couldGoOn := a.allowsTrial() && a.scarce == plenty && a.edits == 0
	isYoung := func(p *pod) bool { return p.isTrial() && p.ready && w.now-p.created < seconds(w.channel.Policy.Bake) }
	if couldGoOn && a.real.count(isYoung) > 0 {
		w.fail("trial: %s ended its trial before a whole bake", a.name)
	}
}

// checkLastBake checks that a crash in the update has restarted the bake of a rollout that completes now.
func (a *app) checkLastBake() {
	w, policy := a.w, &a.w.channel.Policy
	mayBeExcused := a.failedOnStable || a.replicas*int(policy.TolerancePercent) >= 100
	crashedInBake := func(p *pod) bool {
		last := &p.main.last
		leaderKnows := w.now-last.finished > reactionTime && last.finished > w.operatorDownUntil
		return p.isCurrent() && last.code == killed && leaderKnows && w.now-last.finished < seconds(policy.Bake)
	}
	if !mayBeExcused && a.real.count(crashedInBake) > 0 {
		w.fail("evidence: a pod of %s crashed during the last bake", a.name)
	}
}

// statusNamesWayOn reports whether some status tells a person how to end a wait.
func (w *world) statusNamesWayOn() bool {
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
