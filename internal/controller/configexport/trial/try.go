package trial

import (
	"cmp"
	"slices"
	"strings"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// This file decides the phase Trial, in which extra pods run the candidate (new configuration) while the
// workloads keep the stable (current) content. A trial passes once its pods have worked for the bake time, and
// the update of the workloads follows. A failed trial rejects the candidate only if the stable content works.
// Otherwise it is inconclusive, and listed in status.rollout.excused.
//
// The members are the ConfigExports that roll out the candidate together.

const (
	// maxBackOff is how long a trial pod may stay in crash back-off while its workload is down too. The trial is
	// then replaced, because a new pod starts at once.
	maxBackOff = 30 * time.Second
	// maxNamedPods limits the pods in a message.
	maxNamedPods = 10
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
	// trialNeedsRestart means that the trial was inconclusive, and a new pod could show more.
	trialNeedsRestart
)

// trialName returns the name of w's trial. It hashes all inputs of the trial, so a change of any of them
// replaces the ReplicaSet.
func (d *decider) trialName(w *Workload) string {
	candidates := ""
	for i := range d.in.Members {
		if m := &d.in.Members[i]; m.isChanged() {
			candidates += m.Candidate
		}
	}
	return replicaSetName(w.Name, d.in.Members[0].UID, d.status.ID, candidates, d.status.Retries, d.trialPods, w.Template)
}

// decideTrial runs the trials, and begins the update once they have passed.
func (d *decider) decideTrial() {
	d.status.Phase = v1.ExportTrial
	d.verdict.Facts.Trial = slices.ContainsFunc(d.affected, d.allowsTrial)
	d.evaluateStable()
	// Pods may still run an earlier candidate, which was withdrawn or replaced.
	d.planRollback()
	if d.anyMember(func(m *Member) bool { return m.isChanged() && m.Immutable }) {
		d.verdict.Facts.Update = store.UpdateBlocked
		d.reportWaiting(store.WaitRoom, "Release %s can't reach an immutable object of the group. See the status of that object's ConfigExport.", d.offeredRelease)
		return
	}
	if !d.isReadyForTrial() {
		d.reportWaiting(store.WaitProgress, "The workloads must return to the stable content before release %s is tried.%s",
			d.offeredRelease, d.rollbackBlockedNote())
		return
	}
	trials := d.planTrials()
	byOutcome := map[trialOutcome]*trackedTrial{}
	// Going backward leaves the first trial with each outcome in the map.
	for _, r := range slices.Backward(trials) {
		byOutcome[d.compareWithStable(r)] = r
	}
	// The group has one verdict, so the first of these outcomes that any trial has decides for all.
	switch {
	case byOutcome[trialWorse] != nil:
		d.rejectTrial(byOutcome[trialWorse])
	case byOutcome[trialNeedsRestart] != nil:
		// Retries is part of trialName, so the next decision creates new trials.
		d.status.Retries++
		d.plan.Trials = nil
		d.reportWaiting(store.WaitProgress, "The trial of release %s starts again.%s", d.offeredRelease, d.outageRemedy())
	case byOutcome[trialInconclusive] != nil:
		d.markInconclusive(trials)
		r := byOutcome[trialInconclusive]
		d.reportWaiting(store.WaitRoom, "Trial %s. That is no verdict on release %s, because %s doesn't work on the stable content either. "+
			"Correct its template, the keys or what it depends on.",
			d.failedPods(r.name)[0].Failure, d.offeredRelease, r.workload)
	default:
		d.bakeTrials(trials)
	}
}

// outageRemedy returns advice for the user if a trial had to start again while the workloads fail on the stable
// content. Otherwise it returns "".
func (d *decider) outageRemedy() string {
	if !d.status.FailsOnStable || d.status.Retries == 0 {
		return ""
	}
	return " Its last pod failed, and so do those on the stable content. Correct the template, the keys or what they depend on."
}

// isReadyForTrial reports whether the trials may begin. A trial is compared with pods on the stable content, so
// the exports must have delivered that content. The rollback of any earlier candidate must also have ended
// (SharedTime is nil), with two exceptions:
//   - The rollback can't end, because its pods fail or are blocked.
//   - The workloads have failed on the stable content, so the new candidate may be the fix, and all that it
//     affects allow a trial.
func (d *decider) isReadyForTrial() bool {
	cannotReturn := d.stableFailure(d.monitored).exists() || d.rollbackBlockedNote() != ""
	mayBeTheFix := d.status.FailsOnStable &&
		!slices.ContainsFunc(d.affected, func(w *Workload) bool { return !d.allowsTrial(w) })
	return !d.anyMember((*Member).lacksStableContent) && (d.status.SharedTime == nil || cannotReturn || mayBeTheFix)
}

// planTrials plans a trial for each affected Deployment that allows one, and forgets all other trials.
func (d *decider) planTrials() (trials []*trackedTrial) {
	status := &d.status
	d.plan.Trials = map[string]TrialPlan{}
	for _, w := range d.affected {
		// Update the baseline exits (Habits, in the API): container exits that also occur on the stable content,
		// and so don't count against the trial.
		d.expireRecurrences(w)
		status.Habits = baselineExits(status.Habits).merge(d.provenBaselineExits(w))
		if d.allowsTrial(w) {
			r := d.refreshTrial(w)
			d.planCapacity(r)
			trials = append(trials, r)
		}
	}
	isGone := func(trial string) bool { return d.plan.Trials[trial].Deployment == "" }
	status.Excused = slices.DeleteFunc(status.Excused, isGone)
	status.Pods = slices.DeleteFunc(status.Pods, func(h v1.ExportPod) bool { return isGone(h.Owner) })
	return trials
}

// trackTrial returns a Deployment's trial, with the state of each pod.
func (d *decider) trackTrial(w *Workload) *trackedTrial {
	r := &trackedTrial{name: d.trialName(w), workload: w}
	existing := d.in.Trials[r.name]
	if len(existing.Pods) < d.trialPods {
		r.blocker = existing.Blocked
	}
	for i := range existing.Pods {
		t := d.trackPod(w, r.name, d.withMissingKey(w, existing.Pods[i]))
		r.pods = append(r.pods, t)
		if t.state == podBlocked {
			r.blocker = t.blocker()
		}
	}
	return r
}

// refreshTrial records the baseline exits and histories of a trial's pods, and returns the trial. An inconclusive
// trial whose pods all work again loses its failures.
func (d *decider) refreshTrial(w *Workload) *trackedTrial {
	d.learnExitsInRescue(w, d.in.Trials[d.trialName(w)].Pods)
	r := d.trackTrial(w)
	recovered := len(r.pods) > 0 && len(r.workingPods()) == len(r.pods)
	if recovered && slices.Contains(d.status.Excused, r.name) {
		d.status.Excused = slices.DeleteFunc(d.status.Excused, func(name string) bool { return name == r.name })
		d.forgetHistories(r.name)
		for i := range r.pods {
			r.pods[i].clearFailures()
		}
	}
	d.recordHistories(r.name, r.pods)
	return r
}

// compareWithStable returns a trial's outcome. A failure counts against the candidate only if the stable content
// works.
func (d *decider) compareWithStable(r *trackedTrial) trialOutcome {
	health := d.healthOnStable[r.workload]
	// A stable pod that has only just started may be about to fail like the trial pod.
	settled := d.now.Sub(health.workingSince) >= confirmTime
	stableWorks := health.templateWorks && settled && !health.failure.exists()
	wasInconclusive := slices.Contains(d.status.Excused, r.name)
	switch {
	case len(d.failedPods(r.name)) == 0:
		return trialHealthy
	case stableWorks && !wasInconclusive:
		return trialWorse
	case stableWorks:
		// The trial failed while the workload did too, and the workload has recovered. A common cause may have
		// passed, so the candidate gets a new pod.
		return trialNeedsRestart
	case wasInconclusive && (len(r.pods) == 0 || (health.working < r.workload.minAvailable() && r.isInLongBackOff(d.now))):
		// The failed pod is gone, or waits in crash back-off while the workload is down. A new pod shows sooner
		// whether the candidate is the fix.
		return trialNeedsRestart
	}
	return trialInconclusive
}

// markInconclusive records the failed trials in status.rollout.excused, so that their failures don't count when
// the stable content recovers.
func (d *decider) markInconclusive(trials []*trackedTrial) {
	d.status.Excused = nil
	for _, r := range trials {
		if len(d.failedPods(r.name)) > 0 {
			d.status.Excused = append(d.status.Excused, r.name)
		}
	}
}

// rejectTrial rejects the candidate for a failed trial. The cause that it chooses determines whether the change
// is retried on schedule.
func (d *decider) rejectTrial(r *trackedTrial) {
	failed := d.failedPods(r.name)[0]
	// The failure is evidence against the candidate, unless something else may explain it:
	//   - The pod failed before it ever worked, as a program does that can't run twice.
	//   - Some of the workload's own pods are unhealthy too.
	//   - The trial failed during an update that began because the stable content failed, so no working pod is
	//     left to compare with. Before the update, a trial is rejected only if its own workload works, so
	//     FailsOnStable is then about another workload.
	wasRescued := d.status.FailsOnStable && workloadsGetCandidate(d.status.Phase)
	cause := store.CauseEvidence
	switch {
	case !failed.Worked, r.failedOnlyAtStartup(failed.Name):
		cause = store.CauseNeverWorked
	case d.healthOnStable[r.workload].unhealthy > 0, wasRescued:
		cause = store.CauseInconclusive
	}
	d.recordFailedPod(r, failed.Name)
	d.status.FailedInTrial = true
	f := lastFailure(&failed)
	d.reject(failure{f.reason, "trial " + f.text}, cause)
}

// bakeTrials handles trials that haven't failed. It begins the update once they have worked for long enough, and
// the channel allows it.
func (d *decider) bakeTrials(trials []*trackedTrial) {
	// In a rescue, a workload fails on the stable content, so it may get the candidate before the last step.
	rescue := d.stableFailure(d.affected).exists()
	var working []string
	allWork, allPassed := true, true
	for _, r := range trials {
		if r.blocker.exists() && !r.waived {
			d.reportWaiting(store.WaitRoom, "The trial of release %s can't run: %s. %s",
				d.offeredRelease, r.blocker.Text, d.blockedTrialRemedy(r))
			return
		}
		working = append(working, r.workingPods()...)
		allWork = allWork && d.hasWorkedFor(r, 0)
		allPassed = allPassed && d.hasWorkedFor(r, d.requiredBake(r.workload))
	}
	slices.Sort(working)
	d.verdict.Facts.Pods = store.JoinPods(working)
	// No trial pod runs, because every trial was waived, or no workload allows one.
	if allWork && len(working) == 0 {
		d.status.NoTrial = true
		d.verdict.Facts.Trial = false
	}
	// The first three cases hold back the update, even if the channel allows it.
	switch {
	case !allWork:
		d.reportWaiting(store.WaitProgress, "The trial of release %s waits for its pods to be ready, for up to %v.%s",
			d.offeredRelease, d.channel.Timeout, d.outageRemedy())
	case d.mustStayOnStable():
		d.reportWaiting(store.WaitRoom, "The workloads failed on release %s too, so they try it and the stable content in turn. "+
			"Correct their templates, the keys or what they depend on.", d.offeredRelease)
	case !rescue && slices.ContainsFunc(d.affected, d.isStableHealthPending):
		d.reportWaiting(store.WaitProgress, "Release %s waits until the pods show whether they work on the stable content.",
			d.offeredRelease)
	case allPassed && (d.channel.Last || (rescue && d.channel.Rescue)):
		// The channel allows the update: its rollout is in the last step, or it has agreed to the rescue.
		d.beginUpdate(trials)
	case len(working) == 0:
		d.reportWaiting(store.WaitProgress, "The workloads get release %s in the rollout's last step.", d.offeredRelease)
	default:
		// The trial pods work. Accepting the candidate lets the rollout advance toward its last step.
		d.verdict.State = store.ReaderAccepted
		d.setReady(v1.ReasonProgressing, "Release %s is on trial in %s.",
			d.offeredRelease, strings.Join(working[:min(len(working), maxNamedPods)], ", "))
	}
}

// isStableHealthPending reports whether it is too early to tell if a workload without a trial works on the
// stable content. If its pods have just begun to fail, an update would blame the candidate for that. If they
// have all just started, an update would stop them before they serve. Pods that usually start in 20 s are given
// up to 30 s, which is confirmTime more.
func (d *decider) isStableHealthPending(w *Workload) bool {
	pods := d.stablePods(w)
	if d.allowsTrial(w) || len(pods) == 0 {
		return false
	}
	if d.healthOnStable[w].failure.exists() {
		return !d.status.FailsOnStable // The failure is confirmed or gone within confirmTime.
	}
	hasHadTime := func(p *Pod) bool {
		return p.isSteady(d.now) || len(p.Exits) > 0 || d.now.Sub(p.Started) >= confirmTime+d.usualStart()
	}
	return !slices.ContainsFunc(pods, hasHadTime)
}

// requiredBake returns how long w's trial must work before the update: normally the channel's bake time. If w
// fails on the stable content, waiting prolongs the outage, so the time is at most 10 s, and zero if w has no
// ready pod. It is also short for a revert to the previous release's values.
func (d *decider) requiredBake(w *Workload) time.Duration {
	switch {
	case d.failsOnStable(w) && !w.hasReadyPod():
		return 0
	case d.failsOnStable(w):
		return min(d.channel.Bake, confirmTime)
	case d.channel.Revert:
		return min(d.channel.Bake, store.RevertBake)
	}
	return d.channel.Bake
}

// hasWorkedFor reports whether all pods of a trial have worked for the given time. In a waived trial, it skips
// missing and blocked pods.
func (d *decider) hasWorkedFor(r *trackedTrial, duration time.Duration) bool {
	if len(r.pods) < d.trialPods && !r.waived {
		return false
	}
	return !slices.ContainsFunc(r.pods, func(t trackedPod) bool {
		passed := t.state == podWorking && t.workingFor(d.now) >= duration
		return !passed && !(r.waived && t.state == podBlocked)
	})
}

// beginUpdate moves to the phase Updating. Only the next decision writes the candidate to the workloads'
// ConfigMaps and Secrets. The status is stored in between, so an operator that crashes still knows to roll back.
func (d *decider) beginUpdate(trials []*trackedTrial) {
	status := &d.status
	status.Phase = v1.ExportUpdating
	status.SharedTime = cmp.Or(status.SharedTime, statusTime(d.now))
	if slices.ContainsFunc(d.affected, func(w *Workload) bool { return !d.healthOnStable[w].failure.exists() }) {
		status.FailingTime = nil // It stays set during the update only if all affected workloads fail.
	}
	status.ReturnTime = nil
	status.FailedPod = ""
	// Keep only the shortages of waived trials. They tell the update which Deployments had no trial.
	status.Shortages = slices.DeleteFunc(status.Shortages, func(s v1.ExportShortage) bool {
		return !slices.ContainsFunc(trials, func(r *trackedTrial) bool { return r.waived && r.workload.Name == s.Deployment })
	})
	d.verdict.Facts.Trial = false
	d.verdict.Facts.Pods = ""
	d.reportWaiting(store.WaitProgress, "The workloads are getting release %s.", d.offeredRelease)
}

// workingPods names the trial's pods that work.
func (r *trackedTrial) workingPods() (names []string) {
	for i := range r.pods {
		if r.pods[i].state == podWorking {
			names = append(names, r.pods[i].Name)
		}
	}
	return names
}

// failedOnlyAtStartup reports whether the named pod failed at its start and works now, as when it recovered
// while the operator was down.
func (r *trackedTrial) failedOnlyAtStartup(name string) bool {
	return slices.ContainsFunc(r.pods, func(t trackedPod) bool {
		// Assume that the failed run needed as long to get ready as the current run, say 20 s. If it exited
		// after 25 s, it was ready for only 5 s, and a pod must be ready for confirmTime (10 s) to have worked.
		untilReady := t.readySince().Sub(t.Started)
		endedEarly := func(e Exit) bool { return e.runTime()-untilReady < confirmTime }
		return t.Name == name && t.state == podWorking && slices.ContainsFunc(t.Exits, endedEarly)
	})
}

// isInLongBackOff reports whether a trial pod has waited at least maxBackOff for a container's restart.
func (r *trackedTrial) isInLongBackOff(now time.Time) bool {
	return slices.ContainsFunc(r.pods, func(t trackedPod) bool {
		return t.isDown() && now.Sub(t.lastExit().Finished) >= maxBackOff
	})
}
