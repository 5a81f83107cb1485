package fleet

import (
	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file checks Conclave's promises against what really happened in a simulated run. For example, checkEvidence
// fails the run if a rollout completed although no pod ran the candidate (the version being rolled out) for a whole
// bake (the time for which a step watches its readers). Each check first returns in the cases that its promise
// doesn't cover; see "Seven promises" in docs/reference/rollouts.md.
//
// w.change is the scenario's kind of change. A change that concerns one special app, such as a renamed key,
// concerns w.apps[0]. Times are seconds since the run's start, and 0 means never.

// maxRescueDelay is how many seconds pods may keep failing while the leader knows that they need the candidate.
const maxRescueDelay = 100

// coversEachGroup reports whether the rollout tests the change on a reader of each app, so that the promises
// hold for each. A rollout compares the documents of at most rollout.MaxCompared apps.
func (w *world) coversEachGroup() bool {
	return len(w.apps) <= rollout.MaxCompared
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

// couldBeTried reports whether the rollout's first step could test the change on a single reader of the app.
func (a *app) couldBeTried() bool {
	// The step needs a working reader, which scaling or an unhealthy pod may have taken away.
	if !a.hadWorkingReader || a.wasScaled() || a.hadUnhealthyPod {
		return false
	}
	if a.kind == export {
		// Its pods share one ConfigMap, so only an extra trial pod can get the change alone.
		return a.allowsTrial() && a.secondsWithoutCapacity == 0
	}
	return true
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
	result := w.result()
	reason := w.channel.Rollout.Reason
	if result.blamesSilence && !result.inconclusive {
		w.fail("blame: silence counted as evidence: %s", reason)
		return
	}
	if w.lastAttempt().externalCause != noExternalCause {
		return // A disturbance, such as an outage, made the change look bad.
	}
	if !w.comesWithImage() {
		w.fail("blame: a good change was withdrawn without an external cause: %s", reason)
		return
	}
	// The change came with a new image that fails without it.
	if !w.leaderMayMissRename() {
		w.fail("no harm: a change that failing readers need was withdrawn: %s", reason)
	}
}

// leaderMayMissRename reports whether the withdrawal of a renamed key is excused. Old pods fail with the new
// name, and new pods fail without it. The leader must keep the candidate for the new pods, but only once it can
// know that they fail.
func (w *world) leaderMayMissRename() bool {
	if w.change != renamed {
		return false
	}
	a := w.apps[0]
	if a.kind == export {
		return true // An export gives one verdict for old and new pods together.
	}
	if w.leaderIsNew() {
		return true
	}
	// A pod that is older than the slowest start has had time to report its failure.
	hasReportedFailure := func(p *pod) bool { return p.failedOnStable && w.now-p.created > maxStartup }
	return a.protectedWorkload.count(hasReportedFailure) == 0
}

// leaderIsNew reports whether the leader may not know all readers yet. An election discards their reports, and a
// crashed reader reports again only after its back-off, which lasts up to MaxBackOff.
func (w *world) leaderIsNew() bool {
	return w.electedAt > 0 && w.now-w.electedAt <= seconds(readertable.MaxBackOff)
}

// checkEvidence checks the promise Evidence for a completed rollout: a reader of each affected app ran the
// change for a whole bake. It also checks that the rollout's reason claims no more than happened.
func (w *world) checkEvidence() {
	result := w.result()
	reason := w.channel.Rollout.Reason
	// Either all programs ignore changed files, or none does. If they do, only a Prometheus check tests the change.
	wasUntested := w.apps[0].ignoresChanges && len(w.channel.Policy.Checks) == 0
	claimsTested := result.passedEveryStep && !result.unverified
	if wasUntested && claimsTested {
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
		if a.owesEvidence(result) && ran < seconds(w.channel.Policy.Bake) {
			w.fail("evidence: no reader of %s ran the change for more than %d s, but: %s", a.name, ran, reason)
		}
	}
}

// owesEvidence reports whether a reader of the app must have run the change, in a rollout that has completed.
func (a *app) owesEvidence(completed result) bool {
	switch {
	case !a.documentChanges:
		return false // The change doesn't concern the app.
	case !a.hadWorkingReader:
		return false // The leader may have known of no working reader when the rollout began.
	case completed.droppedGroup && a.mayBeDropped():
		return false // The rollout rightly stopped waiting for the app, and says so.
	case a.kind == export && a.lacksReplicas():
		return false // No pod could run the change.
	}
	return true
}

// mayBeDropped reports whether the rollout may stop waiting for an app whose readers are gone. It must not if it
// can know that the candidate killed them.
func (a *app) mayBeDropped() bool {
	w := a.w
	ownerReplacedPods := a.wasScaled() || a.templateEdits > 0
	hadDatabaseOutage := w.databaseDownUntil > 0
	if ownerReplacedPods || a.hadUnhealthyPod || hadDatabaseOutage {
		return true // The app may have lost its readers for that reason.
	}
	// If the candidate did kill them, a later election may have erased the leader's knowledge of it.
	return a.harmed && w.electedAt > commitAt
}

// wasScaled reports whether the run has scaled the app at any time.
func (a *app) wasScaled() bool { return a.scaledAt > 0 }

// lacksReplicas reports whether the app has no replicas, or has got some too late for the leader to know.
func (a *app) lacksReplicas() bool {
	if a.replicas == 0 {
		return true
	}
	if a.scaledFromZeroAt == 0 {
		return false // It has always had replicas.
	}
	// The leader learns of the replicas from the operator, which may have been down.
	visibleSince := max(a.scaledFromZeroAt, a.w.operatorDownUntil)
	return a.w.now-visibleSince <= reactionTime
}

// checkRescueDelay checks the promise No harm for a pod that has reported a failure on the stable release. If
// the pod needs the candidate, it must get it within maxRescueDelay.
func (p *pod) checkRescueDelay() {
	a, w := p.app, p.w
	if !p.isOwedCandidate() || !w.rolloutIsRunning() {
		return
	}
	if a.kind == export {
		return // checkFloor covers the pods of an export.
	}
	if a.rescueClockMustRestart() {
		a.needsCandidateSince = w.now
	}
	waited := w.now - max(a.needsCandidateSince, a.podDeletedAt)
	if waited > maxRescueDelay {
		w.fail("no harm: pods of %s have failed for lack of the candidate for %d s", a.name, w.now-a.needsCandidateSince)
	}
}

// isOwedCandidate reports whether the candidate would fix the failing pod: its new image requires the candidate, or
// the candidate reverts a bad stable version.
func (p *pod) isOwedCandidate() bool {
	w := p.w
	if p.set.image == needsNewVersion {
		return true
	}
	return w.change == reverted && w.gitVersion == oldVersion // The commit reverts a bad version.
}

// rescueClockMustRestart reports whether the app's wait for the candidate counts from now, because it has only
// begun, or because something since needsCandidateSince may have delayed the candidate.
func (a *app) rescueClockMustRestart() bool {
	w := a.w
	if a.wasScaled() {
		return true // The clock never runs for such an app.
	}
	// An election, a lost quorum and late reports all keep the pods' failures from the leader.
	storeDisruptedUntil := max(w.electedAt, w.storeDownUntil, w.reportsLateUntil)
	if a.needsCandidateSince <= storeDisruptedUntil {
		return true
	}
	// Each deleted pod extends the deadline. A pod that is deleted after the first deadline begins a new wait.
	return a.podDeletedAt >= a.needsCandidateSince+maxRescueDelay
}

// checkSyncedStatus checks the promise Truth: the ConfigChannel must not stay Synced while none of its readers works.
func (w *world) checkSyncedStatus() {
	a := w.apps[0]
	// In the scenario reverted, a person has made the bad version stable. It stays so until git is reverted.
	stableIsBad := w.change == reverted && w.gitVersion == newVersion
	if w.ready.Reason != v1.ReasonSynced || !stableIsBad {
		return
	}
	if a.wasScaled() {
		return // It may have no pods that could fail.
	}
	if w.leaderIsNew() {
		return // It may not have learned of the failures.
	}
	// The leader notices a dead reader after SilentAfter, and the operator reads that at its next reconcile.
	timeToNotice := seconds(readertable.SilentAfter) + idleReconcileInterval
	noticeableSince := max(a.workedAt, a.podDeletedAt, w.storeDownUntil)
	if w.now-noticeableSince > timeToNotice {
		w.fail("truth: the ConfigChannel is Synced, but no reader of %s has worked for %d s", a.name, w.now-a.workedAt)
	}
}
