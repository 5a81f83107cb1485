package fleet

// Conclave promises not to withdraw a good change, unless an external cause made it look bad (promise 3 in
// docs/reference/rollouts.md). For example, a database outage may crash the only pod that runs the candidate, the
// version being rolled out. The simulated pods report such events to this file, which decides whether they excuse
// a withdrawal. checkBlame later fails the run for a withdrawal without an excuse.
//
// An app with a ConfigExport first runs the candidate in an extra trial pod, and then in its real pods.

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

// interference records the external causes that affected one rollout.
type interference struct {
	// externalCause is the last cause that can explain a withdrawal.
	externalCause externalCause
	// looksLikeEvidence is set if Conclave can't distinguish a cause from a bad candidate. It may then withdraw the
	// candidate without a scheduled retry.
	looksLikeEvidence bool
	// failuresAfterTrial counts the externally caused failures of exports' pods, other than trial pods.
	failuresAfterTrial int
	// departures counts, by pod or app name, how often readers left with the candidate. To the leader, repeated
	// departures look like a reader that keeps failing.
	departures map[string]int
}

// excuseWithdrawal allows the withdrawal of the running rollout, if there is one. Conclave still owes a retry.
func (w *world) excuseWithdrawal(cause externalCause) {
	if w.rolloutIsRunning() {
		w.lastAttempt().externalCause = cause
	}
}

// excuseFinalWithdrawal is like excuseWithdrawal, for a cause after which Conclave needn't retry, such as a cause that
// it can't distinguish from a bad candidate.
func (w *world) excuseFinalWithdrawal(cause externalCause) {
	if w.rolloutIsRunning() {
		w.lastAttempt().externalCause = cause
		w.lastAttempt().looksLikeEvidence = true
	}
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
	case p.isTrial():
		p.excuseTrialFailure(cause)
	case a.kind == export:
		p.excuseFailureAfterTrial(cause)
	case cause == outage:
		// The pod has its own reader, which reports the crash as a failure on the candidate.
		w.excuseFinalWithdrawal(cause)
	case cause == badImage && a.kind.diesWithProgram():
		// The reader dies before it can report on either release.
		w.excuseFinalWithdrawal(cause)
	}
}

// excuseTrialFailure handles an externally caused failure of a trial pod.
func (p *pod) excuseTrialFailure(cause externalCause) {
	switch {
	case cause == badImage:
		// No excuse: the stable pods with this image fail too, so the operator can see that the candidate isn't the
		// cause.
	case p.worked:
		// Conclave blames the candidate if the pod worked first.
		p.w.excuseFinalWithdrawal(cause)
	default:
		// Conclave retries after a trial pod that never worked.
		p.w.excuseWithdrawal(cause)
	}
}

// excuseFailureAfterTrial handles an externally caused failure of an export's real pod. Once those pods have the
// candidate, the operator tolerates one failure, and withdraws at the second.
func (p *pod) excuseFailureAfterTrial(cause externalCause) {
	current := p.w.lastAttempt()
	current.failuresAfterTrial++
	// A failure counts again after each failureInterval. So one crash counts twice if the kubelet keeps the pod down
	// that long.
	nextBackOff := 2 * max(p.init.backOff, p.main.backOff)
	countsTwice := nextBackOff >= failureInterval
	if current.failuresAfterTrial >= 2 || countsTwice {
		p.w.excuseFinalWithdrawal(cause)
	}
}

// recordBaselineExit records an exit that the program has on every version. The operator learns from the pods on
// the stable version how many exits are normal. It can't distinguish a further exit from a fault of the candidate, so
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
		if p.removed || p.isTrial() {
			continue
		}
		if p.worked && p.lastExitWasBaseline {
			a.baselineExitsSeen = max(a.baselineExitsSeen, p.exits())
		}
	}
}

// recordVanishing records that a pod disappears without a last report. If it had the candidate, the leader can't
// rule out that the candidate killed it.
func (p *pod) recordVanishing() {
	p.w.hadMisleadingPod = true
	// The pod ran the candidate, had received it, or was assigned it by the store.
	hadCandidate := p.hasCandidate || p.offered.Candidate || p.poll.isAssignedCandidate()
	// A StatefulSet's next pod has the same name, so the leader attributes this pod's failures to it.
	inheritsBlame := p.set.image == brokenImage && p.app.strategy == statefulSet
	if p.app.kind != export && (hadCandidate || inheritsBlame) {
		p.w.excuseFinalWithdrawal(vanishedReader)
	}
}

// recordLeaving records that a reader shuts down gracefully, in the cases that the leader counts against the
// candidate.
func (p *pod) recordLeaving() {
	// A StatefulSet's pod returns under the same name, so it looks like one reader that the candidate keeps
	// restarting.
	if p.app.strategy == statefulSet && p.poll.isAssignedCandidate() {
		p.w.recordDeparture(p.name)
	}
	if p.app.kind == wrapper && p.hasCandidate {
		p.w.recordDeparture(p.app.name) // A script doesn't report why it leaves.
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
		w.excuseFinalWithdrawal(thirdDeparture)
	}
}
