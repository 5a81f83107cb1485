package trial

import (
	"slices"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// trackedTrial is the trial of one Deployment: extra (canary) pods that run the candidate.
type trackedTrial struct {
	name     string
	workload *Workload
	pods     []trackedPod
	// blocker says why some of its pods can't run.
	blocker Blocker
	// waived is set if the update may begin without the pods that lack capacity.
	waived bool
}

// trialOutcome is the result of comparing a trial with its workload on the stable content.
type trialOutcome int

const (
	// trialHealthy means that no trial pod has failed.
	trialHealthy trialOutcome = iota
	// trialWorse means that the trial has failed, and the stable content works.
	trialWorse
	// trialInconclusive means that the trial has failed, and the stable content isn't known to work.
	trialInconclusive
	// trialNeedsRestart means that the trial was inconclusive, and a new pod could show more. For example, the
	// trial failed together with its Deployment, which works again. The old pod's restart count would blame the
	// candidate for that outage.
	trialNeedsRestart
)

// decideTrial is the step of phaseTrial. It runs the trials, and begins the update once they have passed. A failed
// trial rejects the candidate only if the stable content works.
func (d *decider) decideTrial() {
	d.state.beginTrial()
	d.verdict.Facts.Trial = slices.ContainsFunc(d.affected, d.allowsTrial)
	d.evaluateStable()
	// Pods may still run an earlier candidate, which was withdrawn or replaced.
	d.planRollback()
	if slices.ContainsFunc(d.changed, func(e *decodedExport) bool { return e.Immutable }) {
		d.verdict.Facts.Update = store.UpdateBlocked
		d.reportWaiting(store.WaitRoom, "Release %s can't reach an immutable object of the group. See the status of that object's ConfigExport.", d.offer.release)
		return
	}
	if !d.isReadyForTrial() {
		d.reportWaiting(store.WaitProgress, "The workloads must return to their previous content before release %s is tried.%s",
			d.offer.release, d.rollbackBlockedNote())
		return
	}
	trials := d.planTrials()
	byOutcome := d.firstTrialByOutcome(trials)
	// The group has one verdict, so the first of these outcomes that any trial has decides for all.
	switch {
	case byOutcome[trialWorse] != nil:
		d.rejectTrial(byOutcome[trialWorse])
	case byOutcome[trialNeedsRestart] != nil:
		d.state.candidate.retries++ // This changes trialName, so the next decision creates new trials.
		d.plan.Trials = nil
		d.reportWaiting(store.WaitProgress, "The trial of release %s starts again.%s", d.offer.release, d.outageRemedy())
	case byOutcome[trialInconclusive] != nil:
		d.markInconclusive(trials)
		trial := byOutcome[trialInconclusive]
		d.reportWaiting(store.WaitRoom, "Trial %s. That is no verdict on release %s, because %s doesn't work without it either. "+
			"Correct its template, the keys or what it depends on.",
			d.failedPods(trial.name)[0].Failure, d.offer.release, trial.workload)
	default:
		d.bakeTrials(trials)
	}
}

// firstTrialByOutcome compares each trial with its workload, and returns the first trial with each outcome.
func (d *decider) firstTrialByOutcome(trials []*trackedTrial) map[trialOutcome]*trackedTrial {
	first := map[trialOutcome]*trackedTrial{}
	for _, trial := range trials {
		if outcome := d.compareWithStable(trial); first[outcome] == nil {
			first[outcome] = trial
		}
	}
	return first
}

// trialName returns the name of w's trial. It hashes all inputs of the trial, so a change of any of them
// replaces the ReplicaSet.
func (d *decider) trialName(w *Workload) string {
	candidates := ""
	for _, e := range d.changed {
		candidates += d.offer.contents[e.Name].Digest
	}
	tried := &d.state.candidate
	return replicaSetName(w.Name, d.exports[0].UID, tried.id, candidates, tried.retries, d.trialPods, w.Template)
}

// outageRemedy returns advice for the user if a trial had to start again while the workloads fail on the stable
// content. Otherwise it returns "".
func (d *decider) outageRemedy() string {
	if !d.state.outage.isConfirmed() || d.state.candidate.retries == 0 {
		return ""
	}
	return " Its last pod failed, and so do those without the change. Correct the template, the keys or what they depend on."
}

// isReadyForTrial reports whether the trials may begin. A trial is compared with pods on the stable content, so
// the exports must have delivered that content, and the rollback of any earlier candidate should have ended.
func (d *decider) isReadyForTrial() bool {
	if slices.ContainsFunc(d.exports, (*decodedExport).lacksStableContent) {
		return false
	}
	if !d.state.podsMayRunCandidate() {
		return true
	}
	// A rollback is running. Don't wait for it if it can't end, because its pods fail or are blocked.
	if d.stableFailure(d.monitored).exists() || d.rollbackBlockedNote() != "" {
		return true
	}
	// Nor wait if the workloads have failed on the stable content, so that the new candidate may be the fix.
	// That requires a trial for each workload that it affects.
	someHasNoTrial := slices.ContainsFunc(d.affected, func(w *Workload) bool { return !d.allowsTrial(w) })
	return d.state.outage.isConfirmed() && !someHasNoTrial
}

// planTrials plans a trial for each affected Deployment that allows one, and forgets all other trials.
func (d *decider) planTrials() (trials []*trackedTrial) {
	evidence := &d.state.attempt
	d.plan.Trials = map[string]TrialPlan{}
	for _, w := range d.affected {
		d.expireRecurrences(w)
		d.state.baselineExits = d.state.baselineExits.merge(d.provenBaselineExits(w))
		if d.allowsTrial(w) {
			trial := d.refreshTrial(w)
			d.planCapacity(trial)
			trials = append(trials, trial)
		}
	}
	isGone := func(trial string) bool { return d.plan.Trials[trial].Deployment == "" }
	evidence.inconclusive = slices.DeleteFunc(evidence.inconclusive, isGone)
	evidence.histories = slices.DeleteFunc(evidence.histories, func(h v1.ExportPod) bool { return isGone(h.Owner) })
	return trials
}

// trackTrial returns a Deployment's trial, with the state of each pod.
func (d *decider) trackTrial(w *Workload) *trackedTrial {
	trial := &trackedTrial{name: d.trialName(w), workload: w}
	existing := d.in.Trials[trial.name]
	if len(existing.Pods) < d.trialPods {
		trial.blocker = existing.Blocked
	}
	for i := range existing.Pods {
		pod := d.trackPod(w, trial.name, d.withMissingKey(w, existing.Pods[i]))
		trial.pods = append(trial.pods, pod)
		if pod.state == podBlocked {
			trial.blocker = pod.blocker()
		}
	}
	return trial
}

// refreshTrial records the baseline exits and histories of a trial's pods, and returns the trial. An inconclusive
// trial whose pods all work again loses its failures.
func (d *decider) refreshTrial(w *Workload) *trackedTrial {
	d.learnExitsInRescue(w, d.in.Trials[d.trialName(w)].Pods)
	d.learnPlannedExits(w, d.in.Trials[d.trialName(w)].Pods)
	trial := d.trackTrial(w)
	recovered := len(trial.pods) > 0 && len(trial.workingPods()) == len(trial.pods)
	evidence := &d.state.attempt
	if recovered && slices.Contains(evidence.inconclusive, trial.name) {
		isThisTrial := func(name string) bool { return name == trial.name }
		evidence.inconclusive = slices.DeleteFunc(evidence.inconclusive, isThisTrial)
		d.forgetHistories(trial.name)
		for i := range trial.pods {
			trial.pods[i].clearFailures()
		}
	}
	d.recordHistories(trial.name, trial.pods)
	return trial
}

// compareWithStable returns a trial's outcome. A failure counts against the candidate only if the stable content
// works.
func (d *decider) compareWithStable(trial *trackedTrial) trialOutcome {
	health := d.healthOnStable[trial.workload]
	// A stable pod that has only just started may be about to fail like the trial pod.
	settled := d.now.Sub(health.workingSince) >= steadyTime
	stableWorks := health.templateWorks && settled && !health.failure.exists()
	workloadIsDown := health.working < trial.workload.minAvailable()
	wasInconclusive := slices.Contains(d.state.attempt.inconclusive, trial.name)
	switch {
	case len(d.failedPods(trial.name)) == 0:
		return trialHealthy
	case stableWorks && !wasInconclusive:
		return trialWorse
	case stableWorks:
		// The trial failed while the workload did too, and the workload has recovered. A common cause may have
		// passed, so the candidate gets a new pod.
		return trialNeedsRestart
	case wasInconclusive && len(trial.pods) == 0:
		// The failed pod is gone.
		return trialNeedsRestart
	case wasInconclusive && workloadIsDown && trial.isInLongBackOff(d.now):
		// A new pod has no back-off, and so shows sooner whether the candidate is the fix.
		return trialNeedsRestart
	}
	return trialInconclusive
}

// markInconclusive records the failed trials, so that their failures don't count when the stable content recovers.
func (d *decider) markInconclusive(trials []*trackedTrial) {
	d.state.attempt.inconclusive = nil
	for _, trial := range trials {
		if len(d.failedPods(trial.name)) > 0 {
			d.state.attempt.inconclusive = append(d.state.attempt.inconclusive, trial.name)
		}
	}
}

// rejectTrial rejects the candidate for a failed trial. The cause that it chooses determines whether the change
// is retried on schedule.
func (d *decider) rejectTrial(trial *trackedTrial) {
	failed := d.failedPods(trial.name)[0]
	cause := d.causeInTrial(trial, &failed)
	d.recordFailedPod(trial, failed.Name)
	d.state.rejection.inTrial = true
	f := lastFailure(&failed)
	d.rejectCandidate(failure{reason: f.reason, text: "trial " + f.text}, cause)
}

// causeInTrial returns the cause for a rejection by a failed trial pod. The failure is evidence against the
// candidate, unless something else may explain it.
func (d *decider) causeInTrial(trial *trackedTrial, failed *v1.ExportPod) store.WithdrawalCause {
	switch {
	case !failed.Worked, trial.failedOnlyAtStartup(failed.Name):
		// A program that can't run twice also fails before it ever works.
		return store.CauseNeverWorked
	case d.healthOnStable[trial.workload].unhealthy > 0:
		// Some of the workload's own pods are unhealthy too.
		return store.CauseInconclusive
	case d.state.outage.isConfirmed() && d.state.phase.sharesCandidate():
		// The update began because the stable content failed, so no working pod is left to compare with. Before the
		// update, a trial is rejected only if its own workload works, so the outage is then about another workload.
		return store.CauseInconclusive
	}
	return store.CauseEvidence
}

// workingPods names the trial's pods that work.
func (trial *trackedTrial) workingPods() (names []string) {
	for i := range trial.pods {
		if trial.pods[i].state == podWorking {
			names = append(names, trial.pods[i].Name)
		}
	}
	return names
}

// failedOnlyAtStartup reports whether the named pod failed at its start and works now, as when it recovered
// while the operator was down.
func (trial *trackedTrial) failedOnlyAtStartup(name string) bool {
	return slices.ContainsFunc(trial.pods, func(pod trackedPod) bool {
		// Assume that the failed run needed as long to get ready as the current run, say 20 s. If it exited
		// after 25 s, it was ready for only 5 s, and a pod must be ready for steadyTime (10 s) to have worked.
		untilReady := pod.readySince().Sub(pod.Started)
		endedEarly := func(e Exit) bool { return e.runTime()-untilReady < steadyTime }
		return pod.Name == name && pod.state == podWorking && slices.ContainsFunc(pod.Exits, endedEarly)
	})
}

// isInLongBackOff reports whether a trial pod has waited at least unreadyLimit for a container's restart.
func (trial *trackedTrial) isInLongBackOff(now time.Time) bool {
	return slices.ContainsFunc(trial.pods, func(pod trackedPod) bool {
		return pod.isDown() && now.Sub(pod.lastExit().Finished) >= unreadyLimit
	})
}
