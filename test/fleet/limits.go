package fleet

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/config"
)

// The simulator fails a run that breaks one of Conclave's promises. This file has the documented exceptions to
// three of them ("Limits of the promises" in docs/reference/rollouts.md):
//
//   - Blame: a good change isn't withdrawn, unless an external cause, such as an outage, made it look bad.
//   - Floor: a workload that Conclave protects doesn't stay below both its minimum of working pods and the
//     baseline workload, a copy that runs without Conclave.
//   - Arrival: if the baseline workload ends healthy on a change, so does the protected workload.
//
// The candidate is the version being rolled out, and the stable version is the one before. A ConfigExport first
// runs the candidate in an extra trial pod. A baseline exit, which has nothing to do with the baseline workload,
// is a container exit that a program has on every version.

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

// excuseWithdrawal records a cause that excuses a withdrawal of the running rollout, if there is one. Pass true
// for looksLikeEvidence if Conclave can't tell the cause from a bad candidate, and so needn't retry.
func (w *world) excuseWithdrawal(cause externalCause, looksLikeEvidence bool) {
	if !w.rolloutIsRunning() {
		return
	}
	current := &w.lastAttempt().interference
	current.externalCause = cause
	current.looksLikeEvidence = current.looksLikeEvidence || looksLikeEvidence
}

// recordExternalCause records a failure of the pod that its version didn't cause, if that failure can explain a
// withdrawal.
func (p *pod) recordExternalCause(cause externalCause) {
	w, a := p.w, p.app
	// Conclave can blame the candidate only for a pod that it serves, and that runs the candidate.
	if cause == noExternalCause || p.workload != a.protectedWorkload || p.version != w.lastAttempt().version {
		return
	}
	switch {
	case p.isTrial() && cause == badImage:
		// The stable pods with this image fail too, so the operator can tell that the candidate isn't the cause.
	case p.isTrial():
		// Conclave retries after a trial pod that never worked, but blames the candidate if the pod worked
		// first.
		w.excuseWithdrawal(cause, p.worked)
	case a.kind == export:
		w.lastAttempt().failuresAfterTrial++
		// Once an export's real pods have the candidate, the operator tolerates one failure, and withdraws at
		// the second. A failure counts again after each failureInterval. So one crash is enough if the pod's
		// next back-off, which is twice the last, keeps it down that long.
		if w.lastAttempt().failuresAfterTrial >= 2 || 2*max(p.init.backOff, p.main.backOff) >= failureInterval {
			w.excuseWithdrawal(cause, true)
		}
	case cause == outage:
		// The pod has its own reader, which reports the crash as a failure on the candidate.
		w.excuseWithdrawal(cause, true)
	case cause == badImage && (a.kind == follow || a.kind == script):
		// Such a reader dies with its program, before it can report on either release.
		w.excuseWithdrawal(cause, true)
	}
}

// recordBaselineExit records an exit that the program has on every version. The operator learns from the pods on
// the stable version how many exits are normal. It can't tell a further exit from a fault of the candidate, so
// that exit excuses a withdrawal. p.exits doesn't include this exit yet.
func (p *pod) recordBaselineExit() {
	if p.exits() >= p.app.baselineExitsSeen {
		p.recordExternalCause(unseenBaselineExit)
	}
}

func (p *pod) exits() int { return p.init.exits + p.main.exits + p.helper.exits }

// trackBaselineExits updates baselineExitsSeen, the number of exits that the operator can know to be normal. For
// example, if two pods have had 1 and 3 baseline exits, it is 3. Only the stable version shows what is normal, so
// the number stays unchanged while the ConfigMap holds the candidate.
func (a *app) trackBaselineExits() {
	if a.exitPattern == noExitPattern || a.protectedWorkload.configMapVersion != a.w.stable() {
		return
	}
	a.baselineExitsSeen = 0
	for _, p := range a.protectedWorkload.pods {
		if !p.removed && !p.isTrial() && p.worked && p.lastExitWasBaseline {
			a.baselineExitsSeen = max(a.baselineExitsSeen, p.exits())
		}
	}
}

// recordVanishing records that a pod disappears without a last report. If it had the candidate, the leader can't
// rule out that the candidate killed it.
func (p *pod) recordVanishing() {
	p.w.seemedFailing = true
	// The pod ran the candidate, had received it, or was assigned it by the store.
	hadCandidate := p.hasCandidate || p.offered.Candidate || p.poll.choice.Rollout != 0
	// A StatefulSet's next pod has the same name, so the leader attributes this pod's failures to it.
	inheritsBlame := p.set.image == brokenImage && p.app.strategy == statefulSet
	if p.app.kind != export && (hadCandidate || inheritsBlame) {
		p.w.excuseWithdrawal(vanishedReader, true)
	}
}

// recordLeaving records that a reader shuts down gracefully, in the cases that the leader counts against the
// candidate.
func (p *pod) recordLeaving() {
	// A StatefulSet's pod returns under the same name. If the store has assigned it the candidate (Rollout isn't
	// 0), it looks like one reader that the candidate keeps restarting.
	if p.app.strategy == statefulSet && p.poll.choice.Rollout != 0 {
		p.w.recordDeparture(p.name)
	}
	if p.app.kind == oldAgent && p.hasCandidate {
		p.w.recordDeparture(p.app.name) // An agent of 0.3.0 can't report why it leaves.
	}
}

// recordDeparture counts a reader's departure with the candidate. The third under one name excuses a withdrawal.
func (w *world) recordDeparture(name string) {
	current := &w.lastAttempt().interference
	if current.departures == nil {
		current.departures = map[string]int{}
	}
	current.departures[name]++
	if current.departures[name] >= 3 {
		w.excuseWithdrawal(thirdDeparture, true)
	}
}

// mayStayStopped reports whether a good change may stay withdrawn or halted, as an exception to Arrival.
func (w *world) mayStayStopped() bool {
	last := w.lastAttempt()
	switch {
	case last.externalCause == person:
		return true // The operator never retries a change that a person withdrew.
	case last.withdrawn && w.keysBreakAnotherReader():
		return true // The change does harm another reader of the channel.
	case last.externalCause == noExternalCause, w.anyApp((*app).needsChange):
		// Nothing excuses the withdrawal, or an app is down without the change, which must cause a retry.
		return false
	case last.looksLikeEvidence && w.channel.Attempt.Cause == config.CauseEvidence:
		return true // A chance failure counted as evidence against the change, so no retry is scheduled.
	}
	return w.retries() >= scheduledRetries // The external cause has outlasted all retries.
}

// needsChange reports whether the stable version has stopped working for an app, because its password was
// revoked or its new image needs the change. Scenarios do that only to the first app.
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

// personBlocksChange reports whether a person has withdrawn the change that git holds, or requires a trial for
// which capacity is lacking. Neither Floor nor Arrival applies then.
func (w *world) personBlocksChange() bool {
	if !w.rolloutIsRunning() {
		return w.lastAttempt().externalCause == person && w.lastAttempt().version == w.gitVersion
	}
	return w.anyApp(func(a *app) bool { return a.requireTrial && a.trialPods > 0 && a.secondsWithoutCapacity > 0 })
}

// serviceIsDown reports whether the store, the operator or Prometheus is down. Changes may wait meanwhile, so
// Floor doesn't apply.
func (w *world) serviceIsDown() bool {
	return !w.storeServes() || w.now < w.operatorDownUntil || w.now < w.prometheusDownUntil
}

// blocksRetry reports whether the retry of a good change waits for the app's replicas, or for capacity for its
// trial pod. That wait is allowed. Run then calls allowRetry, after which the change must arrive.
func (a *app) blocksRetry() bool {
	w := a.w
	awaitsRetry := w.lastAttempt().withdrawn || (w.lastAttempt().retry && w.rolloutIsRunning())
	if a.kind != export || w.isBad(w.gitVersion) || !awaitsRetry {
		return false
	}
	return a.replicas == 0 || (a.failedTrial && a.protectedWorkload.lacksCapacity(a.protectedWorkload.trials))
}

// allowRetry gives replicas and capacity to each app that blocks a retry.
func (w *world) allowRetry() {
	for _, a := range w.apps {
		if a.blocksRetry() {
			a.scale(max(a.replicas, 1))
			// The extra place is for the trial pod.
			a.capacity = a.replicas + 1
		}
	}
}

// isDownRegardlessOfContent reports whether the pod is down for a reason that the baseline workload's
// configuration wouldn't fix. The two workloads restart at different moments, and by luck a restart can
// replace an unhealthy pod or end a back-off. So such a pod doesn't count against Floor.
func (p *pod) isDownRegardlessOfContent() bool {
	// The outage crashed the pod, and the kubelet hasn't restarted it yet.
	backsOffAfterOutage := !p.main.up && p.lastCause == outage
	baselineVersion := p.app.baselineWorkload.configMapVersion
	// The pod already has the baseline workload's version, and fails on it.
	failsLikeBaseline := p.failing && p.version == baselineVersion && p.workload.configMapVersion == baselineVersion &&
		p.faultOn(baselineVersion).symptom != healthy
	return !p.isTrial() && !p.works() &&
		(p.unhealthy || p.set.image == brokenImage || backsOffAfterOutage || failsLikeBaseline)
}

// missedItsDependency reports whether the change needs something external that was still missing at its last
// scheduled retry. While the workload as a whole works on the stable version, Conclave owes no further retry, so
// Floor doesn't apply.
func (a *app) missedItsDependency() bool {
	last := a.w.lastAttempt()
	return last.withdrawn && last.externalCause == missingDependency &&
		a.w.retries() >= scheduledRetries && !a.protectedWorkload.fails()
}

// keysBreakAnotherReader reports whether the change renames a key, while pods with the old image (plainImage)
// still work and need the old name. Only the first app reads that key. If that app is an export, its old and new
// pods together are a single reader, so there is no other reader to break.
func (w *world) keysBreakAnotherReader() bool {
	a := w.apps[0]
	needsOldName := func(p *pod) bool { return p.works() && p.set.image == plainImage }
	return w.change == renamed && a.kind != export && a.protectedWorkload.count(needsOldName) > 0
}
