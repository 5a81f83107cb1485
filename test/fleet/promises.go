package fleet

import (
	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// starvingLimit is for how long pods may keep failing while the leader knows that they need the candidate.
const starvingLimit = 100

// coversDocuments reports whether the promises hold for each document.
func (w *world) coversDocuments() bool {
	return len(w.apps) == 1 || w.attempt().level >= config.FleetLevel && len(w.apps) <= rollout.MaxCompared
}

// checkBlast checks promise 1.
func (w *world) checkBlast() {
	promised := w.change == badForAll || w.change == badForOne && w.coversDocuments()
	if !promised || !w.running() || w.channel.Steps()[0] != config.StepOne {
		return
	}
	victims := 0
	for _, a := range w.apps {
		if a.victim && a.couldBeTried() {
			victims += a.real.count((*pod).isVictim)
		}
	}
	if victims > 1 {
		w.fail("small blast: %d readers run the bad change", victims)
	}
}

// couldBeTried reports whether the app had what step 1 needs.
func (a *app) couldBeTried() bool {
	lacksTrial := a.kind == export && (!a.allowsTrial() || a.cramped > 0)
	return a.present && a.scaledAt == 0 && !a.hadSickPod && !lacksTrial
}

// isVictim reports whether the running rollout gives the new version to a pod that had no need of it.
func (p *pod) isVictim() bool {
	switch {
	case p.version != newVersion:
		return false
	case p.app.kind == export:
		return p.isTrial() || p.workload.shared == newVersion
	}
	return !p.failedOnStable && rollout.Choose(p.w.channel, &p.poll.report).Rollout != 0
}

// checkEnd checks a rollout that may just have ended by itself.
func (w *world) checkEnd() {
	state := w.channel.Rollout.State
	if state == config.RolloutCompleted && w.change != reverted {
		w.checkEvidence()
	}
	if state == config.RolloutWithdrawn && !w.isBad(w.attempt().version) {
		w.checkBlame()
	}
}

// checkBlame checks promises 3 and 4 for the withdrawal of a version that isn't bad.
func (w *world) checkBlame() {
	last, result, reason := w.attempt(), w.result(), w.channel.Rollout.Reason
	// Below level 6, the leader can't give a failed reader the stable release to compare.
	cannotCompare := last.level < config.FleetLevel && (w.change != good || w.anyApp(func(a *app) bool { return a.hadSickPod }))
	switch {
	case result.blamesSilence && !result.inconclusive:
		w.fail("blame: silence counted as evidence: %s", reason)
	case last.mishap != noMishap, cannotCompare && result.inconclusive:
	case !w.comesWithImage():
		w.fail("blame: a good change was withdrawn without a mishap: %s", reason)
	case !w.mayBeUnaware():
		w.fail("no harm: the cure was withdrawn: %s", reason)
	}
}

// mayBeUnaware reports whether the leader may not know that a reader needs a renamed key.
func (w *world) mayBeUnaware() bool {
	a := w.apps[0]
	reported := a.real.count(func(p *pod) bool { return p.failedOnStable && w.now-p.created > 8 })
	return w.change == renamed && (a.kind == export || w.leaderIsNew() || reported == 0)
}

// leaderIsNew reports whether the leader may not have heard from a reader in a crash back-off.
func (w *world) leaderIsNew() bool {
	return w.electedAt > 0 && w.now-w.electedAt <= seconds(readertable.MaxBackOff)
}

// checkEvidence checks promise 2, and that the result is true.
func (w *world) checkEvidence() {
	result, reason := w.result(), w.channel.Rollout.Reason
	if w.apps[0].blind && len(w.channel.Policy.Checks) == 0 && result.passedEveryStep && !result.unverified {
		w.fail("truth: no program read the change, but the result is: %s", reason)
	}
	if !w.coversDocuments() || w.restored {
		return
	}
	for _, a := range w.apps {
		a.checkLastBake()
		ran := a.longestRun[w.attempt().version]
		exempt := result.droppedDocument && a.mayBeDropped() || a.kind == export && a.lacksReplicas()
		if a.changed && a.present && !exempt && ran < seconds(w.channel.Policy.Bake) {
			w.fail("evidence: no reader of %s ran the change for more than %d s, but: %s", a.name, ran, reason)
		}
	}
}

// mayBeDropped reports whether the app may have lost its readers without the leader seeing them die on the candidate.
func (a *app) mayBeDropped() bool {
	w := a.w
	diedUnseen := a.victim && w.electedAt > commitAt
	return a.scaledAt > 0 || a.hadSickPod || a.edits > 0 || w.outageUntil > 0 || diedUnseen
}

// lacksReplicas reports whether the app has no replicas, or has got some too late for the leader to know.
func (a *app) lacksReplicas() bool {
	w := a.w
	return a.replicas == 0 || a.wokenAt > 0 && w.now-max(a.wokenAt, w.operatorDownUntil) <= reactionTime
}

// checkStarving checks promise 4 for a pod that fails on the stable release, and has told the leader.
func (p *pod) checkStarving() {
	a, w := p.app, p.w
	needsRevert := w.change == reverted && w.keys == oldVersion && w.attempt().level >= config.FleetLevel
	needsCandidate := needsRevert || p.set.image == needsNewVersion
	if !needsCandidate || !w.running() || a.kind == export {
		return
	}
	lastDisruption := max(w.electedAt, w.downUntil, w.lateUntil, a.disturbedAt-starvingLimit)
	if a.starvedSince <= lastDisruption || a.scaledAt > 0 {
		a.starvedSince = w.now
	}
	if w.now-max(a.starvedSince, a.disturbedAt) > starvingLimit {
		w.fail("no harm: pods of %s have failed for lack of the candidate for %d s", a.name, w.now-a.starvedSince)
	}
}

// checkStatus checks promise 5 for the ConfigChannel.
func (w *world) checkStatus() {
	a := w.apps[0]
	stableIsBad := w.change == reverted && w.keys == newVersion
	if w.ready.Reason != v1.ReasonSynced || !stableIsBad || a.scaledAt > 0 || w.leaderIsNew() {
		return
	}
	if w.now-max(a.workedAt, a.disturbedAt, w.downUntil) > seconds(readertable.SilentAfter)+10 {
		w.fail("truth: the ConfigChannel is Synced, but no reader of %s has worked for %d s", a.name, w.now-a.workedAt)
	}
}

// checkEndlessWait judges a rollout that hasn't ended long after the last event.
func (w *world) checkEndlessWait() {
	switch {
	case w.keysAreSettled():
	case w.causeOfWait() == "":
		w.fail("blame: the rollout never ends: %s", w.ready.Message)
	default:
		w.checkWayOn()
	}
}

func (w *world) checkWayOn() {
	if w.running() && !w.statusNamesWayOn() {
		w.fail("truth: the rollout waits for a person, and no status names the way on: %s", w.ready.Message)
	}
}

// causeOfWait returns why a rollout may wait for a person, or "".
func (w *world) causeOfWait() string {
	ambiguous := w.attempt().mishap != noMishap
	isDown := func(a *app) bool { return a.changed && w.now-a.workedAt > 60 }
	switch {
	case !w.running() && w.restored && ambiguous:
		return "a restore lost the withdrawal"
	case !w.running():
		return ""
	case w.level < config.FleetLevel && w.outageUntil > 0:
		return "an outage at level 5"
	case w.channel.Fleet.Halted != "" && (ambiguous || w.seemedFailing && w.showsWithinBake()):
		return "a halt"
	case w.personHoldsChange(), w.anyApp((*app).hasNoRoomToUpdate):
		return "no room"
	case w.anyApp(func(a *app) bool { return a.failedTrial && a.real.lacksRoom(a.real.trials) }):
		return "no room" // A retry needs a trial.
	case w.anyApp((*app).putsRetryOff):
		return "no replicas"
	case w.anyApp(func(a *app) bool { return isDown(a) && a.hadSickPod }):
		return "a document's only reader is sick"
	case w.anyApp(func(a *app) bool { return isDown(a) && a.victim && w.isBad(w.keys) }):
		return "a document's readers died"
	}
	return ""
}

// hasNoRoomToUpdate reports whether a plain Deployment couldn't get all its pods updated either.
func (a *app) hasNoRoomToUpdate() bool {
	return a.scarce != plenty && a.replicas-a.maxUnavailable >= a.room
}
