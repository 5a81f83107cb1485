package fleet

import (
	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file checks Conclave's promises against what really happened in a simulated run; each check states its
// promise. The candidate is the version being rolled out, and a bake is how long a step watches the readers that
// have it. An external cause is a disturbance, such as an outage, that can make a good change look bad.
//
// w.change is the scenario's kind of change, and w.ready the ConfigChannel's condition Ready. A change that
// concerns one special app, such as a renamed key, concerns w.apps[0]. An app's protected workload is the one that
// Conclave serves. Times are seconds since the run's start, and 0 means never.

// maxRescueDelay is how many seconds pods may keep failing while the leader knows that they need the candidate.
const maxRescueDelay = 100

// coversEachGroup reports whether the rollout tests the change on a reader of each app, so that the promises
// hold for each. With several apps, that needs the feature level config.FleetLevel, and at most
// rollout.MaxCompared apps.
func (w *world) coversEachGroup() bool {
	return len(w.apps) == 1 || (w.lastAttempt().level >= config.FleetLevel && len(w.apps) <= rollout.MaxCompared)
}

// checkBadChangeIsContained checks the promise Small blast: at most one reader at a time runs a bad change. The
// promise applies only if the first step is a single reader (StepOne), and the change fails within a bake. If the
// change harms only one app, the rollout must also test each app separately.
func (w *world) checkBadChangeIsContained() {
	promised := w.change == badForAll || (w.change == badForOne && w.coversEachGroup())
	if !promised || !w.rolloutIsRunning() || w.channel.Steps()[0] != config.StepOne {
		return
	}
	exposed := 0
	for _, a := range w.apps {
		if a.harmed && a.couldBeTried() {
			exposed += a.protectedWorkload.count((*pod).isExposed)
		}
	}
	if exposed > 1 {
		w.fail("small blast: %d readers run the bad change", exposed)
	}
}

// couldBeTried reports whether the rollout's first step could test the change on a single reader of the app. The
// app must have had a working reader, and never have been scaled or unhealthy. An app with a ConfigExport must
// also be able to run an extra trial pod.
func (a *app) couldBeTried() bool {
	lacksTrial := a.kind == export && (!a.allowsTrial() || a.secondsWithoutCapacity > 0)
	return a.hadWorkingReader && a.scaledAt == 0 && !a.hadUnhealthyPod && !lacksTrial
}

// isExposed reports whether the running rollout gives the new version to a pod that didn't need it.
func (p *pod) isExposed() bool {
	switch {
	case p.version != newVersion:
		return false
	case p.app.kind == export:
		return p.isTrial() || p.workload.configMapVersion == newVersion
	}
	// Choose returns a rollout's ID only if the store now gives this reader the candidate.
	return !p.failedOnStable && rollout.Choose(p.w.channel, &p.poll.report).Rollout != 0
}

// checkEnd checks the result of a rollout, if the last decision completed or withdrew it.
func (w *world) checkEnd() {
	state := w.channel.Rollout.State
	// In the scenario reverted, the revert may complete without a bake, because no reader works on the stable
	// release.
	if state == config.RolloutCompleted && w.change != reverted {
		w.checkEvidence()
	}
	if state == config.RolloutWithdrawn && !w.isBad(w.lastAttempt().version) {
		w.checkBlame()
	}
}

// checkBlame checks the withdrawal of a version that isn't bad. The withdrawal needs an external cause (the
// promise Blame), and must not take a fix from readers that need it (No harm).
func (w *world) checkBlame() {
	last, result, reason := w.lastAttempt(), w.result(), w.channel.Rollout.Reason
	// Below FleetLevel, the leader can't give a failed reader the stable release to compare. So it may withdraw,
	// as inconclusive, because of a reader that would fail on both releases.
	cannotCompare := last.level < config.FleetLevel &&
		(w.change != good || w.anyApp(func(a *app) bool { return a.hadUnhealthyPod }))
	switch {
	case result.blamesSilence && !result.inconclusive:
		w.fail("blame: silence counted as evidence: %s", reason)
	case last.externalCause != noExternalCause, cannotCompare && result.inconclusive:
		// The withdrawal is excused.
	case !w.comesWithImage():
		w.fail("blame: a good change was withdrawn without an external cause: %s", reason)
	// The change came with a new image that fails without it.
	case !w.leaderMayMissRename():
		w.fail("no harm: a change that failing readers need was withdrawn: %s", reason)
	}
}

// leaderMayMissRename reports whether the withdrawal of a renamed key is excused. Old pods fail with the new
// name, and new pods fail without it. The leader must keep the candidate for the new pods, but only once it can
// know that they fail. It may not know if an export gives one verdict for old and new pods together, if it was
// just elected, or if no new pod has reported yet.
func (w *world) leaderMayMissRename() bool {
	a := w.apps[0]
	// A program starts within 8 s, so an older pod has had time to report its failure.
	reported := a.protectedWorkload.count(func(p *pod) bool { return p.failedOnStable && w.now-p.created > 8 })
	return w.change == renamed && (a.kind == export || w.leaderIsNew() || reported == 0)
}

// leaderIsNew reports whether the leader may not know all readers yet. An election discards their reports, and a
// crashed reader reports again only after its back-off, which lasts up to MaxBackOff.
func (w *world) leaderIsNew() bool {
	return w.electedAt > 0 && w.now-w.electedAt <= seconds(readertable.MaxBackOff)
}

// checkEvidence checks the promise Evidence for a completed rollout: a reader of each affected app ran the
// change for a whole bake. It also checks that the rollout's reason claims no more than happened.
func (w *world) checkEvidence() {
	result, reason := w.result(), w.channel.Rollout.Reason
	// Either all programs ignore changed files, or none does. If they do and no Prometheus check ran, nothing has
	// tested the change, and the reason must admit that.
	if w.apps[0].ignoresChanges && len(w.channel.Policy.Checks) == 0 && result.passedEveryStep && !result.unverified {
		w.fail("truth: no program read the change, but the result is: %s", reason)
	}
	// The promise covers neither a rollout that doesn't test each app, nor a store that was restored from a
	// backup.
	if !w.coversEachGroup() || w.restored {
		return
	}
	for _, a := range w.apps {
		a.checkLastBake()
		ran := a.longestRun[w.lastAttempt().version]
		// An app needs no evidence if the rollout rightly stopped waiting for it, or if it has no pod to run the
		// change.
		exempt := (result.droppedGroup && a.mayBeDropped()) || (a.kind == export && a.lacksReplicas())
		if a.documentChanges && a.hadWorkingReader && !exempt && ran < seconds(w.channel.Policy.Bake) {
			w.fail("evidence: no reader of %s ran the change for more than %d s, but: %s", a.name, ran, reason)
		}
	}
}

// mayBeDropped reports whether the rollout may complete without evidence from the app. That is allowed if the
// app may have lost its readers for another reason: scaling, an unhealthy pod, an edited pod template or an
// outage. It is also allowed if the candidate killed them, but an election may have erased the leader's
// knowledge of that.
func (a *app) mayBeDropped() bool {
	w := a.w
	diedUnseen := a.harmed && w.electedAt > commitAt
	return a.scaledAt > 0 || a.hadUnhealthyPod || a.templateEdits > 0 || w.databaseDownUntil > 0 || diedUnseen
}

// lacksReplicas reports whether the app has no replicas, or has got some too late for the leader to know.
func (a *app) lacksReplicas() bool {
	w := a.w
	return a.replicas == 0 ||
		(a.scaledFromZeroAt > 0 && w.now-max(a.scaledFromZeroAt, w.operatorDownUntil) <= reactionTime)
}

// checkRescueDelay checks the promise No harm for a pod that has reported a failure on the stable release. If
// the pod needs the candidate, it must get it within maxRescueDelay.
func (p *pod) checkRescueDelay() {
	a, w := p.app, p.w
	// The pod needs the candidate if that reverts a bad stable version, or if the pod's new image requires it.
	// Below FleetLevel, the leader can't give a candidate early to failing pods.
	needsRevert := w.change == reverted && w.gitVersion == oldVersion && w.lastAttempt().level >= config.FleetLevel
	needsCandidate := needsRevert || p.set.image == needsNewVersion
	// checkFloor covers the pods of an export.
	if !needsCandidate || !w.rolloutIsRunning() || a.kind == export {
		return
	}
	// An election, a lost quorum, late reports or a deleted pod can delay the candidate, so each restarts the
	// clock. The clock never runs for an app that was scaled.
	lastDisruption := max(w.electedAt, w.storeDownUntil, w.reportsLateUntil, a.podDeletedAt-maxRescueDelay)
	if a.needsCandidateSince <= lastDisruption || a.scaledAt > 0 {
		a.needsCandidateSince = w.now
	}
	if w.now-max(a.needsCandidateSince, a.podDeletedAt) > maxRescueDelay {
		w.fail("no harm: pods of %s have failed for lack of the candidate for %d s", a.name, w.now-a.needsCandidateSince)
	}
}

// checkSyncedStatus checks the promise Truth: the ConfigChannel must not stay Synced while none of its readers works.
func (w *world) checkSyncedStatus() {
	a := w.apps[0]
	// In the scenario reverted, a person has made the bad version stable. It stays so until git is reverted.
	stableIsBad := w.change == reverted && w.gitVersion == newVersion
	// An app that was scaled may have no pods that could fail, and a new leader may not have heard of the
	// failures.
	if w.ready.Reason != v1.ReasonSynced || !stableIsBad || a.scaledAt > 0 || w.leaderIsNew() {
		return
	}
	// The leader notices a dead reader after SilentAfter, and the operator reads that within 10 s.
	if w.now-max(a.workedAt, a.podDeletedAt, w.storeDownUntil) > seconds(readertable.SilentAfter)+10 {
		w.fail("truth: the ConfigChannel is Synced, but no reader of %s has worked for %d s", a.name, w.now-a.workedAt)
	}
}

// checkEndlessWait checks a rollout that hasn't ended long after the last event. Its wait needs an allowed
// cause, and a status must name the remedy.
func (w *world) checkEndlessWait() {
	switch {
	// The rollout of git's version has ended, so nothing waits.
	case w.gitRolloutHasEnded():
	case w.causeOfWait() == "":
		w.fail("blame: the rollout never ends: %s", w.ready.Message)
	default:
		w.checkRemedy()
	}
}

// checkRemedy checks that some status tells a person how to end a running rollout's wait.
func (w *world) checkRemedy() {
	if w.rolloutIsRunning() && !w.statusNamesRemedy() {
		w.fail("truth: the rollout waits for a person, and no status names a remedy: %s", w.ready.Message)
	}
}

// causeOfWait returns the allowed cause for which the rollout waits for a person, or "" if there is none. If
// several apply, it returns the first.
func (w *world) causeOfWait() string {
	hadExternalCause := w.lastAttempt().externalCause != noExternalCause
	isDown := func(a *app) bool { return a.documentChanges && w.now-a.workedAt > 60 }
	switch {
	// No rollout runs, although git's version is due for one. That is allowed only if an external cause could
	// have withdrawn the version, and a restore has erased the rollout.
	case !w.rolloutIsRunning() && w.restored && hadExternalCause:
		return "a restore lost the withdrawal"
	case !w.rolloutIsRunning():
		return ""
	// A database outage makes readers fail on both releases. Below FleetLevel, the leader can't move a failed
	// reader between the releases to find that out.
	case w.level < config.FleetLevel && w.databaseDownUntil > 0:
		return "an outage at level 5"
	// A failed rollout halts instead of being withdrawn if some reader seems to need the candidate. An external
	// cause can give that impression, and so can an unhealthy or vanished pod (seemedFailing).
	case w.channel.Fleet.Halted != "" && (hadExternalCause || (w.seemedFailing && w.changeFailsWithinBake())):
		return "a halt"
	// The cluster has no capacity for a trial pod that a person requires, or for the rolling update itself.
	case w.personBlocksChange(), w.anyApp((*app).lacksCapacityToUpdate):
		return "no room"
	case w.anyApp(func(a *app) bool {
		return a.failedTrial && a.protectedWorkload.lacksCapacity(a.protectedWorkload.trials)
	}):
		return "no room" // A retry needs a trial.
	case w.anyApp((*app).blocksRetry):
		return "no replicas"
	// In the last two cases, an affected app has no working pod left that could test the change.
	case w.anyApp(func(a *app) bool { return isDown(a) && a.hadUnhealthyPod }):
		return "a document's only reader is unhealthy"
	case w.anyApp(func(a *app) bool { return isDown(a) && a.harmed && w.isBad(w.gitVersion) }):
		return "a document's readers died"
	}
	return ""
}

// lacksCapacityToUpdate reports whether a rolling update couldn't finish even without Conclave. For example, with 4
// replicas, maxUnavailable 0 and room for 4 pods, no old pod may stop, and no new pod fits.
func (a *app) lacksCapacityToUpdate() bool {
	return a.shortage != noShortage && a.replicas-a.maxUnavailable >= a.capacity
}
