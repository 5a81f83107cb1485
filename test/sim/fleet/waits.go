package fleet

import (
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// At the end of a simulated run, Run calls these checks for a rollout that still waits. Some waits are right: for
// example, a full cluster may have no capacity for the pod that must test the candidate, the version being rolled out.
// A status, such as the ConfigChannel's condition Ready (w.ready), must then tell a person what to do.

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
	// An external cause is a disturbance, such as an outage, that can make a good change look bad.
	hadExternalCause := w.lastAttempt().externalCause != noExternalCause
	if !w.rolloutIsRunning() {
		// No rollout runs, although git's version is due for one. That is allowed only if an external cause could
		// have withdrawn the version, and a restore has erased the rollout.
		if w.restored && hadExternalCause {
			return "a restore lost the withdrawal"
		}
		return ""
	}

	// A failed rollout halts instead of being withdrawn if some reader seems to need the candidate. An external
	// cause can give that impression, and so can an unhealthy or vanished pod.
	mayHalt := hadExternalCause || (w.hadMisleadingPod && w.changeFailsWithinBake())
	isHalted := w.channel.Fleet.Halted != ""
	isDown := func(a *app) bool { return a.documentChanges && w.now-a.workedAt > 60 }
	switch {
	case isHalted && mayHalt:
		return "a halt"
	// The cluster has no capacity for a trial pod that a person requires, or for the rolling update itself.
	case w.personBlocksChange(), w.anyApp((*app).lacksCapacityToUpdate):
		return "no room"
	case w.anyApp((*app).lacksCapacityToRepeatTrial):
		return "no room"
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
// replicas, maxUnavailable 0 and capacity for 4 pods, no old pod may stop, and no new pod fits.
func (a *app) lacksCapacityToUpdate() bool {
	return a.shortage != noShortage && a.replicas-a.maxUnavailable >= a.capacity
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
