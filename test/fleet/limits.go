package fleet

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/config"
)

// This file has the exemptions from the promises Blame, Floor and Arrival (see doc.go). "Limit N" refers to the
// numbered list under "Limits of the promises" in docs/reference/rollouts.md.

// externalCause is an event other than the candidate that can make a rollout fail. It is recorded for the
// rollout in which it hit a reader of the candidate, so it excuses that rollout's withdrawal and no later one.
type externalCause string

const (
	noExternalCause    externalCause = ""
	outage             externalCause = "a database outage"
	missingDependency  externalCause = "a missing dependency"
	badImage           externalCause = "a broken image"
	unhealthyPod       externalCause = "an unhealthy pod"
	strayCrash         externalCause = "a stray crash"
	unseenBaselineExit externalCause = "a baseline exit that no stable pod had shown"
	vanishedReader     externalCause = "a reader that vanished"
	thirdDeparture     externalCause = "a third restart or departure"
	person             externalCause = "a person"
)

// scheduledRetries is the default of the ConfigChannel's spec.retries.
const scheduledRetries = 3

// interference records the external causes that affected one rollout.
type interference struct {
	// externalCause is the last cause that can explain a withdrawal.
	externalCause externalCause
	// looksLikeEvidence is set if Conclave can't tell a cause from a bad candidate. It may then withdraw the
	// candidate without a scheduled retry.
	looksLikeEvidence bool
	// failuresAfterTrial counts the externally caused failures of exports' pods, other than trial pods.
	failuresAfterTrial int
	// departures counts, by pod or app name, how often readers left with the candidate. To the leader, repeated
	// departures look like a reader that keeps failing.
	departures map[string]int
}

func (w *world) recordExternalCause(cause externalCause, looksLikeEvidence bool) {
	if !w.running() {
		return
	}
	current := &w.attempt().interference
	current.externalCause = cause
	current.looksLikeEvidence = current.looksLikeEvidence || looksLikeEvidence
}

// recordExternalCause records a failure of the pod that its version didn't cause, if that failure can explain a
// withdrawal.
func (p *pod) recordExternalCause(cause externalCause) {
	w, a := p.w, p.app
	if cause == noExternalCause || p.workload != a.protected || p.version != w.attempt().version {
		return
	}
	switch {
	case p.isTrial() && cause == badImage:
		// The stable pods with this image fail too, so the operator can tell that the candidate isn't the cause.
	case p.isTrial():
		w.recordExternalCause(cause, p.worked)
	case a.kind == export:
		w.attempt().failuresAfterTrial++
		// After the trial, the second failure withdraws. A pod in a long back-off can reach that alone, because
		// it counts again after each failureInterval.
		if w.attempt().failuresAfterTrial >= 2 || 2*max(p.init.backOff, p.main.backOff) >= failureInterval {
			w.recordExternalCause(cause, true)
		}
	case cause == outage:
		w.recordExternalCause(cause, true)
	case cause == badImage && (a.kind == follow || a.kind == script):
		w.recordExternalCause(cause, true) // It dies before it can report on either release.
	}
}

// recordBaselineExit records an exit that the program has on every version. It excuses a withdrawal unless a pod
// on the stable version has exited as often, from which the operator could have learned it.
func (p *pod) recordBaselineExit() {
	if p.exits() >= p.app.baselineExitsSeen {
		p.recordExternalCause(unseenBaselineExit)
	}
}

func (p *pod) exits() int { return p.init.exits + p.main.exits + p.helper.exits }

// trackBaselineExits updates baselineExitsSeen from the live pods. The value stays unchanged during an update to
// the candidate.
func (a *app) trackBaselineExits() {
	if a.exitPattern == noExitPattern || a.protected.shared != a.w.stable() {
		return
	}
	a.baselineExitsSeen = 0
	for _, p := range a.protected.pods {
		if !p.removed && !p.isTrial() && p.worked && p.lastExitWasBaseline {
			a.baselineExitsSeen = max(a.baselineExitsSeen, p.exits())
		}
	}
}

// recordVanishing records that a pod disappears without a last report.
func (p *pod) recordVanishing() {
	p.w.seemedFailing = true
	hadCandidate := p.candidate || p.offered.Candidate || p.poll.choice.Rollout != 0
	// A StatefulSet's next pod has the same name, so the leader attributes this pod's failures to it.
	inheritsBlame := p.set.image == brokenImage && p.app.strategy == statefulSet
	if p.app.kind != export && (hadCandidate || inheritsBlame) {
		p.w.recordExternalCause(vanishedReader, true)
	}
}

// recordLeaving records that a reader shuts down gracefully.
func (p *pod) recordLeaving() {
	if p.app.strategy == statefulSet && p.poll.choice.Rollout != 0 {
		p.w.recordDeparture(p.name)
	}
	if p.app.kind == oldAgent && p.candidate {
		p.w.recordDeparture(p.app.name) // An agent of 0.3.0 can't report why it leaves.
	}
}

func (w *world) recordDeparture(name string) {
	current := &w.attempt().interference
	if current.departures == nil {
		current.departures = map[string]int{}
	}
	current.departures[name]++
	if current.departures[name] >= 3 {
		w.recordExternalCause(thirdDeparture, true)
	}
}

// mayStayStopped reports whether the last withdrawal or halt is exempt from the promise Arrival.
func (w *world) mayStayStopped() bool {
	last := w.attempt()
	switch {
	case last.externalCause == person:
		return true // Limit 3.
	case last.withdrawn && w.keysBreakAnotherReader():
		return true // Limit 1.
	case last.externalCause == noExternalCause, w.anyApp((*app).needsChange):
		return false
	case last.looksLikeEvidence && w.channel.Attempt.Cause == config.CauseEvidence:
		return true // Limit 1 and, without a trial, limit 2.
	}
	return w.retries() >= scheduledRetries // Limit 2.
}

// needsChange reports whether the stable version has stopped working for an app.
func (a *app) needsChange() bool {
	w := a.w
	return a == w.apps[0] && w.stable() == oldVersion && (w.now >= w.revokedAt || a.image == needsNewVersion)
}

// retries returns the number of consecutive retries, up to and including the last rollout.
func (w *world) retries() (n int) {
	for _, attempt := range slices.Backward(w.attempts) {
		if !attempt.retry {
			break
		}
		n++
	}
	return n
}

// personBlocksChange reports whether a person has withdrawn the change, or requires a trial for which capacity
// is lacking (limit 3).
func (w *world) personBlocksChange() bool {
	if !w.running() {
		return w.attempt().externalCause == person && w.attempt().version == w.keys
	}
	return w.anyApp(func(a *app) bool { return a.requireTrial && a.trialPods > 0 && a.secondsWithoutCapacity > 0 })
}

// serviceIsDown reports whether the store, the operator or Prometheus is down (limit 4).
func (w *world) serviceIsDown() bool {
	return !w.serves() || w.now < w.operatorDownUntil || w.now < w.prometheusDownUntil
}

// blocksRetry reports whether the retry of a good change waits for the app's replicas, or for capacity for its
// trial pod (limit 4). Run then supplies both, and the change must arrive.
func (a *app) blocksRetry() bool {
	w := a.w
	awaitsRetry := w.attempt().withdrawn || (w.attempt().retry && w.running())
	if a.kind != export || w.isBad(w.keys) || !awaitsRetry {
		return false
	}
	return a.replicas == 0 || (a.failedTrial && a.protected.lacksCapacity(a.protected.trials))
}

// allowRetry gives replicas and capacity to each app that blocks a retry.
func (w *world) allowRetry() {
	for _, a := range w.apps {
		if a.blocksRetry() {
			a.scale(max(a.replicas, 1))
			a.capacity = a.replicas + 1
		}
	}
}

// awaitsRestart reports whether the pod is down only because it wasn't restarted at the same moment as the
// baseline workload (limit 6). The baseline workload's content wouldn't fix it.
func (p *pod) awaitsRestart() bool {
	backsOffAfterOutage := !p.main.up && p.lastCause == outage
	baselineVersion := p.app.baseline.shared
	failsLikeBaseline := p.failing && p.version == baselineVersion && p.workload.shared == baselineVersion &&
		p.faultOn(baselineVersion).symptom != healthy
	return !p.isTrial() && !p.works() &&
		(p.unhealthy || p.set.image == brokenImage || backsOffAfterOutage || failsLikeBaseline)
}

// missedItsDependency reports whether the last retry came before the change's dependency arrived, while the
// workload as a whole still works on the stable content (limit 2).
func (a *app) missedItsDependency() bool {
	last := a.w.attempt()
	return last.withdrawn && last.externalCause == missingDependency &&
		a.w.retries() >= scheduledRetries && !a.protected.fails()
}

// keysBreakAnotherReader reports whether the change renames a key whose old name working readers still need. It
// ignores exports.
func (w *world) keysBreakAnotherReader() bool {
	a := w.apps[0]
	needsOldName := func(p *pod) bool { return p.works() && p.set.image == plainImage }
	return w.change == renamed && a.kind != export && a.protected.count(needsOldName) > 0
}
