package trial

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// This file decides the phases Updating and Updated, in which the workloads' own pods move from the stable
// (current) content to the candidate (new content). Once all are replaced, they must work for a set time, the
// last bake. The tolerance is the share of pods that the channel allows to fail. Beyond it, the first failure
// restarts the bake, and the second rejects the candidate.
//
// The update normally follows a trial, which tests the candidate in extra pods. A workload has no trial if it
// allows no extra pod, or if the cluster had no room for one. A rescue is an update of workloads that already
// fail on the stable content. The members are the ConfigExports that roll out the candidate together.

const (
	// maxSurvivedFailures is how many failures beyond the tolerance an update survives.
	maxSurvivedFailures = 1
	// stallTime is how long an update may make no progress before it can count as blocked. Old pods take time to
	// free their capacity.
	stallTime = 45 * time.Second
	// A workload without a trial that fails on both contents alternates between them, for these times.
	candidateTurn = 2 * time.Minute
	stableTurn    = 30 * time.Second
)

// updateSummary sums up the new pods of the workloads that the candidate affects.
type updateSummary struct {
	// working names the new pods that work.
	working []string
	// replicas is the sum of the workloads' replicas.
	replicas int
	// starting counts the new pods that neither work nor fail yet.
	starting int
	// startingOnTime counts the starting pods that have never exited, and aren't overdue. A pod is overdue
	// confirmTime after the usual startup time.
	startingOnTime int
	// recovering counts the pods that have failed beyond the tolerance, and don't work yet.
	recovering int
	// flapping counts the pods that have lost their readiness repeatedly, and haven't worked for a bake since.
	flapping int
	// excusedExit is a recent container exit of a kind that also occurs on the stable content. It isn't a
	// failure, but restarts the bake.
	excusedExit failure
	// failureCount counts the failures beyond the tolerance.
	failureCount int32
	// exampleFailure describes one of those failures.
	exampleFailure failure
	// failsOnBoth is set if the pods of a workload without a trial fail as they did on the stable content.
	failsOnBoth failure
	// outdated is set if any workload has pods of an old template, belowMinimum if it has too few working new
	// pods, and down if it has too few ready pods of any template.
	outdated, belowMinimum, down bool
	// blocker says why Kubernetes can't run a new pod.
	blocker Blocker
	// templates holds the hash of each workload's pod template.
	templates []string
}

// decideUpdate evaluates the workloads' rolling update to the candidate, and then their last bake.
func (d *decider) decideUpdate() {
	d.plan.ShareCandidate = true
	// The verdict is the report to the channel. The stable content can't be observed any more, so report that it
	// worked. withGroupFacts corrects that for a rescue.
	d.verdict.Facts.Stable = store.StableWorked
	if failed := d.continueTrials(); failed != nil {
		d.plan.ShareCandidate = false
		d.rejectTrial(failed)
		return
	}
	// The pods say nothing about the candidate until each member has written it to its ConfigMap or Secret, and
	// has restarted its workloads.
	if d.anyMember(func(m *Member) bool { return m.isChanged() && m.Delivered != m.Candidate }) {
		d.reportWaiting(store.WaitProgress, "The workloads are getting release %s.", d.offeredRelease)
		// UpdateBlocked tells the channel that a newer change needn't wait for this update to end.
		if d.anyMember(func(m *Member) bool { return m.isChanged() && m.WriteRefused }) {
			d.verdict.Facts.Update = store.UpdateBlocked
		}
		return
	}
	if f := d.manualUndo(); f.exists() {
		d.reject(f, store.CausePerson)
		return
	}

	var u updateSummary
	for _, w := range d.affected {
		d.evaluateWorkload(&u, w)
	}
	d.recordUpdate(&u)
	d.verdict.Facts.Pods = store.JoinPods(u.working)
	// A rejection comes first. In a rescue without a trial, failures at startup don't count toward it,
	// because evaluateWorkload has cleared them.
	switch {
	case u.failureCount > maxSurvivedFailures:
		d.reject(u.exampleFailure, d.causeInUpdate())
	case u.failsOnBoth.exists():
		d.alternateContents(u.failsOnBoth)
	case d.status.Phase == v1.ExportUpdating:
		d.reportUnfinishedUpdate(&u)
	default:
		d.reportLastBake(&u)
	}
}

// continueTrials keeps unfinished trials running next to the update. A rescue or a revert begins its update
// before the trial has worked for a whole bake, so the trial may still reveal a failure. A trial ends early if
// the update needs its capacity. continueTrials returns a trial that has failed, or nil.
func (d *decider) continueTrials() *trackedTrial {
	d.plan.Trials = map[string]TrialPlan{}
	for _, w := range d.affected {
		if _, exists := d.in.Trials[d.trialName(w)]; !exists || !d.allowsTrial(w) {
			continue
		}
		if d.isRescueWithoutTrial(w) {
			// This trial was skipped for lack of room. If its pods run now, they may fail for the same cause as
			// the pods on the stable content, which is no evidence against the candidate.
			continue
		}
		r := d.refreshTrial(w)
		if len(d.failedPods(r.name)) > 0 {
			return r
		}
		hasCapacity := len(r.pods) > 0 && !r.blocker.exists() && !w.shortage().exists()
		if hasCapacity && !d.hasWorkedFor(r, d.channel.Bake) {
			d.plan.Trials[r.name] = TrialPlan{Deployment: w.Name, Pods: d.trialPods}
		}
	}
	return nil
}

// manualUndo returns a failure if a workload's restart for the candidate was undone, as by kubectl rollout undo.
func (d *decider) manualUndo() failure {
	for _, w := range d.affected {
		if d.anyMember(func(m *Member) bool { return m.isChanged() && w.Links[m.Name].Undone }) {
			return failure{store.ReasonAction, fmt.Sprintf("%s was rolled back", w)}
		}
	}
	return failure{}
}

// evaluateWorkload adds w and its new pods to the summary, records each pod's history (its failures so far) in
// the status, and plans the deletion of old pods that hold up the update.
func (d *decider) evaluateWorkload(u *updateSummary, w *Workload) {
	d.learnExitsInRescue(w, w.Pods)
	pods := d.newPods(w)
	u.addPods(w, pods, d.criteriaFor(w), d.usualStart())
	d.plan.Stuck = append(d.plan.Stuck, d.stuckPods(w, pods)...)
	if d.isRescueWithoutTrial(w) {
		cleared := clearStartupFailures(pods)
		u.failsOnBoth = cmp.Or(u.failsOnBoth, cleared)
	}
	// The status has room for few histories. So skip a pod that has nothing to remember, and no history yet.
	needsNoHistory := func(t trackedPod) bool { return !t.needsHistory() && d.historyIndex(t.Pod) < 0 }
	d.recordHistories(w.String(), slices.DeleteFunc(slices.Clone(pods), needsNoHistory))
	u.addFailures(d.failedBeyondTolerance(w), pods)
}

// newPods returns the pods of a workload's current template, with their states.
func (d *decider) newPods(w *Workload) (pods []trackedPod) {
	for _, p := range w.Pods {
		if p.Current {
			pods = append(pods, d.trackPod(w, w.String(), d.withMissingKey(w, p)))
		}
	}
	return pods
}

// addPods adds a workload and its new pods to the summary.
func (u *updateSummary) addPods(w *Workload, pods []trackedPod, criteria podCriteria, usualStart time.Duration) {
	working := 0
	for i := range pods {
		t := &pods[i]
		switch t.state {
		case podWorking:
			working++
			u.working = append(u.working, t.Name)
		case podStarting:
			u.starting++
		}
		if t.state == podStarting && len(t.Exits) == 0 && criteria.now.Sub(t.Started) < confirmTime+usualStart {
			u.startingOnTime++
		}
		// A lapse is a loss of readiness. Pods with failures are left to addFailures.
		if t.history.Lapses > 1 && t.history.Failures == 0 {
			u.flapping++
		}
		if t.shouldRestartBake(criteria) {
			u.excusedExit = t.exitFailure(t.lastExit())
		}
	}
	u.replicas += w.Replicas
	u.templates = append(u.templates, w.Template)
	u.outdated = u.outdated || w.hasOutdatedPod(criteria.now)
	u.belowMinimum = u.belowMinimum || working < w.minAvailable()
	u.down = u.down || w.readyPods() < w.minAvailable()
	u.blocker = cmp.Or(u.blocker, w.blocker(criteria.now))
}

// stuckPods returns the names of the outdated pods that hold up a workload's update.
func (d *decider) stuckPods(w *Workload, newPods []trackedPod) (names []string) {
	for i := range w.Pods {
		if p := &w.Pods[i]; !p.Current && d.isBlockingUpdate(w, p) {
			names = append(names, p.Name)
		}
	}
	// If the workload is down, and the candidate is known to work, speed up the update by freeing capacity.
	candidateWorks := d.hadTrial(w) ||
		slices.ContainsFunc(newPods, func(t trackedPod) bool { return t.state == podWorking })
	if candidateWorks && w.readyPods() < w.minAvailable() {
		names = append(names, d.failedPodsUsingCapacity(w)...)
	}
	return names
}

// isBlockingUpdate reports whether w's update would wait forever for the outdated pod p. A StatefulSet doesn't
// replace an unready pod, but waits for it to recover. No recovery is expected if the pod fails, or if the group
// fails on the stable content.
func (d *decider) isBlockingUpdate(w *Workload, p *Pod) bool {
	state, _ := p.classify(d.criteriaFor(w))
	return w.isStuckOn(p) && (d.status.FailsOnStable || state == podFailing)
}

// failedPodsUsingCapacity names the outdated pods of a Deployment that have stopped working on the stable
// content, and use capacity that its update needs. Kubernetes would replace them only one by one. If they are
// deleted, their replacements read the candidate.
func (d *decider) failedPodsUsingCapacity(w *Workload) (names []string) {
	updateBegan := d.status.SharedTime
	// SharedTime is when the workloads got the candidate, so a pod that started earlier read the stable content.
	if w.Kind != "Deployment" || updateBegan == nil || !w.shortage().exists() {
		return nil
	}
	for i := range w.Pods {
		p := &w.Pods[i]
		// The pod has an old template, hasn't stopped for good, and hasn't restarted since the update began.
		runsStable := !p.Current && p.Ended == "" && p.Started.Before(updateBegan.Time)
		state, _ := p.classify(d.criteriaFor(w))
		// A pod that lost its readiness (at p.Since) counts as failing only after 30 s. Here, 10 s are enough.
		isDown := state == podFailing || (state == podStarting && p.WasReady && d.now.Sub(p.Since) >= confirmTime)
		if runsStable && isDown && !p.Ready {
			names = append(names, p.Name)
		}
	}
	return names
}

// hadTrial reports whether a workload got the candidate after a trial. During the update, the status lists a
// shortage of capacity only for the Deployments whose trials were skipped for it.
func (d *decider) hadTrial(w *Workload) bool { return d.allowsTrial(w) && d.shortageIndex(w) < 0 }

// failedBeyondTolerance returns the histories of the failed pods that count against the candidate. For example,
// 20% of 10 replicas excuses the two pods with the most failures.
func (d *decider) failedBeyondTolerance(w *Workload) []v1.ExportPod {
	failed := d.failedPods(w.String())
	// Tolerate no more pods than the workload can lose. Suppose that 8 of 10 pods must work, the tolerance is
	// 50%, and 3 pods fail. With 7 working pods, the candidate is never accepted. If all 3 were tolerated, it
	// would never be rejected either.
	tolerated := min(w.Replicas*d.channel.TolerancePercent/100, w.Replicas-w.minAvailable(), len(failed))
	if progress := d.status.Progress; progress != nil && d.now.Sub(progress.Time.Time) > d.channel.Timeout {
		// Likewise, tolerated pods may be what stalls the update. After the timeout, they all count.
		tolerated = 0
	}
	return failed[tolerated:]
}

// addFailures adds the failures in some histories to the summary. pods are the workload's new pods.
func (u *updateSummary) addFailures(failed []v1.ExportPod, pods []trackedPod) {
	for _, h := range failed {
		u.failureCount += h.Failures
		u.exampleFailure = cmp.Or(u.exampleFailure, lastFailure(&h))
		isRecovering := func(t trackedPod) bool {
			return t.Name == h.Name && t.UID == h.UID && t.Ended == "" && (t.state == podFailing || t.state == podStarting)
		}
		if slices.ContainsFunc(pods, isRecovering) {
			u.recovering++
		}
	}
}

// isRescueWithoutTrial reports whether w is being updated without a trial, after all workloads that the
// candidate affects failed on the stable content.
func (d *decider) isRescueWithoutTrial(w *Workload) bool {
	// FailsOnStable says that some workload failed. beginUpdate keeps FailingTime, the start of that failure,
	// only if all of them did.
	allFailed := d.status.FailsOnStable && d.status.FailingTime != nil
	return !d.hadTrial(w) && allFailed && d.status.Phase == v1.ExportUpdating
}

// clearStartupFailures drops the failures of pods that haven't worked yet. In a rescue, such pods are no worse
// than those on the stable content. It returns why one of them fails, or the zero value.
func clearStartupFailures(pods []trackedPod) (f failure) {
	for i := range pods {
		if t := &pods[i]; !t.history.Worked && t.Ended == "" {
			t.clearFailures()
			f = cmp.Or(f, t.failure)
		}
	}
	return f
}

// recordUpdate records a new failure and the update's progress. It moves to the phase Updated once all pods are
// replaced.
func (d *decider) recordUpdate(u *updateSummary) {
	status := &d.status
	if u.failureCount > status.Failures {
		// FailureTime is the time of the last failure on the candidate. reportLastBake restarts the bake for it.
		status.FailureTime = statusTime(d.now)
	}
	status.Failures = u.failureCount

	allPodsReplaced := !u.outdated && !u.belowMinimum && u.starting == 0 && !u.failsOnBoth.exists()
	progress := &v1.ExportProgress{Templates: hash(u.templates), Ready: int32(len(u.working)), Time: *statusTime(d.now)}
	switch {
	case allPodsReplaced || status.Phase == v1.ExportUpdated:
		// The phase stays Updated even if a pod starts or fails later. reportLastBake handles that.
		status.Phase = v1.ExportUpdated
		status.Progress = nil
	case status.Progress == nil || status.Progress.Templates != progress.Templates ||
		status.Progress.Ready < progress.Ready:
		// Restart the stall timer. Only a new pod template, or more working pods than ever before, is progress.
		status.Progress = progress
	}
}

// causeInUpdate returns the cause for a rejection during the update. If the workloads already failed on the
// stable content, or a pod from before the update has lost its readiness too, the candidate may not be at fault.
// The cause is then inconclusive.
func (d *decider) causeInUpdate() store.WithdrawalCause {
	updateBegan := d.status.SharedTime
	// Look for an old pod that last started before the update, and so read the stable content. It must have lost
	// its readiness (WasReady), and not through a blocker such as a lost node.
	failsToo := func(p *Pod) bool {
		return !p.Current && updateBegan != nil && p.Started.Before(updateBegan.Time) && p.WasReady && !p.Blocked.exists()
	}
	if d.status.FailsOnStable || slices.ContainsFunc(d.affected, func(w *Workload) bool { return w.hasPod(failsToo) }) {
		return store.CauseInconclusive
	}
	return store.CauseEvidence
}

// alternateContents handles a workload without a trial that fails on the candidate as it did on the stable
// content. An outside cause, such as a database that is down, may explain both, so the candidate isn't rejected.
// But only a rollback can show whether the stable content works again. So after candidateTurn without progress,
// it returns to the phase Trial, in which the workloads have the stable content.
func (d *decider) alternateContents(f failure) {
	d.verdict.Facts.Update = store.UpdateBlocked
	d.reportWaiting(store.WaitRoom, "The workloads fail on release %s as on the stable content: %s. They return to the stable content after %v. "+
		"Correct their templates, the keys or what they depend on.", d.offeredRelease, f.text, candidateTurn)
	if d.now.Sub(d.status.Progress.Time.Time) >= candidateTurn {
		d.forgetAttempt()
		d.status.Phase = v1.ExportTrial
		d.status.ReturnTime = statusTime(d.now)
		// If the stable content works again, the trial gets its full time to find capacity.
		d.status.Shortages = nil
	}
}

// mustStayOnStable reports whether it is still the stable content's turn, after alternateContents rolled the
// workloads back at ReturnTime. The turn ends when they work, or when stableTurn has passed and they fail again.
func (d *decider) mustStayOnStable() bool {
	status := &d.status
	if status.ReturnTime == nil || !status.FailsOnStable {
		return false
	}
	return d.now.Sub(status.ReturnTime.Time) < stableTurn || !d.stableFailure(d.monitored).exists()
}

// reportUnfinishedUpdate reports why an update hasn't finished, and whether it is blocked. WaitRoom stands for any wait
// that needs the user's attention, not only for a lack of capacity.
func (d *decider) reportUnfinishedUpdate(u *updateSummary) {
	stalledFor := d.now.Sub(d.status.Progress.Time.Time)
	noPodIsStarting := u.starting == 0 && u.recovering == 0
	switch {
	case noPodIsStarting && u.blocker.exists() && stalledFor >= stallTime:
		d.verdict.Facts.Update = store.UpdateBlocked
		d.reportWaiting(store.WaitRoom, "The update to release %s can't go on: %s. Remove that cause, or commit other keys.",
			d.offeredRelease, u.blocker.Text)
	case noPodIsStarting && stalledFor > d.channel.Timeout:
		d.verdict.Facts.Update = store.UpdateBlocked
		d.reportWaiting(store.WaitRoom, "The update to release %s makes no progress, but no new pod fails. "+
			"Look for an old pod that is unready or slow to stop, and delete it.", d.offeredRelease)
	default:
		d.reportWaiting(store.WaitProgress, "The workloads are getting release %s: %d of %d new pods are ready.",
			d.offeredRelease, d.status.Progress.Ready, u.replicas)
	}
	// A stalled update also counts as blocked if the workloads are down, and no new pod works, unless the wait
	// is normal:
	//   - A new pod is within its usual startup time.
	//   - No new pod is starting, because an old pod must stop first, as with the strategy Recreate. That is no
	//     excuse if the workloads already failed on the stable content.
	waitIsAbnormal := u.startingOnTime == 0 && (!noPodIsStarting || d.status.FailsOnStable)
	if u.down && len(u.working) == 0 && waitIsAbnormal && stalledFor >= stallTime {
		// A newer change may be the fix. No pod works on this candidate, so replacing it does no harm.
		d.verdict.Facts.Update = store.UpdateBlocked
	}
}

// reportLastBake accepts the candidate while enough pods work with it. The store's leader times the bake: a report of
// WaitProgress restarts it, and WaitPods only delays its end.
func (d *decider) reportLastBake(u *updateSummary) {
	status := &d.status
	justFailed := status.FailureTime != nil && d.now.Sub(status.FailureTime.Time) < confirmTime
	// Below RetryLevel, the leader doesn't know WaitPods, and would restart the bake for each starting pod. So
	// starting pods are ignored there, as long as enough others work.
	canDelay := d.in.Level >= store.RetryLevel
	// The cases that restart the bake come before those that only delay its end.
	switch {
	case u.failureCount > 0 && (justFailed || u.recovering > 0):
		d.reportWaiting(store.WaitProgress, "The last bake of release %s starts again, because %s. One more failure rejects it.",
			d.offeredRelease, u.exampleFailure.text)
	case u.excusedExit.exists():
		d.reportWaiting(store.WaitProgress, "The last bake of release %s starts again, because %s.",
			d.offeredRelease, u.excusedExit.text)
	case u.belowMinimum && u.starting == 0 && u.blocker.exists():
		// Kubernetes replaces a pod on a lost node by itself, so that pod only delays the update.
		if !strings.HasSuffix(u.blocker.Text, onLostNode) {
			d.verdict.Facts.Update = store.UpdateBlocked
		}
		d.reportWaiting(store.WaitPods, "The last bake of release %s can't end, because only %d of %d pods work: %s. Remove that cause, or lower the replicas.",
			d.offeredRelease, len(u.working), u.replicas, u.blocker.Text)
		d.plan.Reason = v1.ReasonCandidateBlocked
	case u.belowMinimum || (u.starting > 0 && canDelay):
		d.reportWaiting(store.WaitPods, "The last bake of release %s waits for pods to be ready: %d of %d work.",
			d.offeredRelease, len(u.working), u.replicas)
	case u.flapping*2 > u.replicas:
		// More than half of the pods keep losing their readiness.
		d.reportWaiting(store.WaitPods, "The last bake of release %s waits for %d pods to stay ready for %v.",
			d.offeredRelease, u.flapping, d.channel.Bake)
	default:
		d.verdict.State = store.ReaderAccepted
		d.setReady(v1.ReasonProgressing, "The workloads run release %s, which isn't stable yet. %d of %d pods work.",
			d.offeredRelease, len(u.working), u.replicas)
	}
}
