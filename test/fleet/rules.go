package fleet

import (
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/pkg/client"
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
	switch {
	case next.retry && w.attempt().mishap == person:
		w.fail("retry: the operator retried what a person withdrew")
	case len(w.attempts) >= maxAttempts:
		w.fail("retry: the channel has had %d rollouts", len(w.attempts))
	case w.running() && next.version == nextVersion && w.anyApp((*app).updatesSmoothly):
		w.fail("next commit: new keys replaced a rollout whose candidate works in real pods")
	}
}

// updatesSmoothly reports whether an export's real pods get the candidate, and nothing stands in the way.
func (a *app) updatesSmoothly() bool {
	w := a.w
	if a.kind != export || a.real.shared != w.attempt().version {
		return false
	}
	return a.replicas > 0 && a.cramped == 0 && a.failedAt < w.attempt().startedAt && w.now-a.sharedAt > reactionTime
}

// checkPlan checks what an export is about to do and say.
func (a *app) checkPlan(plan *trial.Plan) {
	w := a.w
	for _, name := range plan.Stuck {
		if a.real.podNamed(name).ready {
			w.fail("trial: the operator deleted the ready pod %s", name)
		}
	}
	failingFor := w.now - max(a.soundAt, a.workedAt, a.disturbedAt, w.operatorDownUntil, w.downUntil)
	synced := plan.Reason == ""
	if synced && failingFor > seconds(w.channel.Policy.Timeout)+2*reactionTime {
		w.fail("truth: %s is Synced, but its workload has failed for %d s", a.name, failingFor)
	}
	accepts := plan.Share && plan.Members[0].Verdict.State == client.ReaderAccepted
	if accepts && a.habit == noHabit && a.real.count((*pod).isUp) < a.minimum() {
		w.fail("truth: %s accepts the candidate below its minimum", a.name)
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
