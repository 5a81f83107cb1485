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
// (current) content to the candidate. Once all are replaced, they must work for a set time, the last bake. The
// tolerance is the share of pods that the channel allows to fail. Beyond it, the first failure restarts the
// bake, and the second rejects the candidate. A trial is the earlier test in extra pods.

const (
	// maxFailures is how many failures beyond the tolerance an update survives.
	maxFailures = 1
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
	// wanted is the sum of the workloads' replicas.
	wanted int
	// starting counts the new pods that neither work nor fail yet.
	starting int
	// young counts the pods whose first start hasn't yet taken confirmTime longer than usual.
	young int
	// recovering counts the pods that have failed beyond the tolerance, and don't work yet.
	recovering int
	// flapping counts the pods that have lost their readiness repeatedly, and haven't worked for a bake since.
	flapping int
	// ignoredExit is a recent exit that isn't a failure, but restarts the bake.
	ignoredExit failure
	// failures counts the failures beyond the tolerance.
	failures int32
	// failure describes one of those failures.
	failure failure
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
	d.plan.Share = true
	d.verdict.Facts.Stable = store.StableWorked
	if failed := d.continueTrials(); failed != nil {
		d.plan.Share = false
		d.rejectTrial(failed)
		return
	}
	if d.anyMember(func(m *Member) bool { return m.isChanged() && m.Delivered != m.Candidate }) {
		d.reportWaiting(store.WaitProgress, "The workloads are getting release %s.", d.release)
		if d.anyMember(func(m *Member) bool { return m.isChanged() && m.Refused }) {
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
		d.watchWorkload(&u, w)
	}
	d.recordUpdate(&u)
	d.verdict.Facts.Pods = store.JoinPods(u.working)
	switch {
	case u.failures > maxFailures:
		d.reject(u.failure, d.causeInUpdate())
	case u.failsOnBoth.exists():
		d.alternateContents(u.failsOnBoth)
	case d.memory.Phase == v1.ExportUpdating:
		d.awaitUpdate(&u)
	default:
		d.lastBake(&u)
	}
}

// continueTrials keeps a shortened trial (see requiredBake) running for the rest of its bake, unless the update
// needs its capacity. It returns a trial that has failed, or nil.
func (d *decider) continueTrials() *trialRun {
	d.plan.Trials = map[string]TrialPlan{}
	for _, w := range d.affected {
		if _, exists := d.in.Trials[d.trialName(w)]; !exists || !d.allowsTrial(w) {
			continue
		}
		if d.isUntriedRescue(w) {
			continue // A waived trial that finds capacity now may fail just as the stable content does.
		}
		r := d.updateRun(w)
		if len(d.failedPods(r.name)) > 0 {
			return r
		}
		hasCapacity := len(r.pods) > 0 && !r.blocker.exists() && !w.shortage().exists()
		if hasCapacity && !d.hasWorkedFor(r, d.advice.Bake) {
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

// watchWorkload records the baseline exits and histories of w's new pods, plans the deletion of stuck pods, and
// adds w to the summary.
func (d *decider) watchWorkload(u *updateSummary, w *Workload) {
	d.learnExitsInRescue(w, w.Pods)
	pods := d.newPods(w)
	u.addPods(w, pods, d.criteriaFor(w), d.usualStart())
	d.plan.Stuck = append(d.plan.Stuck, d.stuckPods(w, pods)...)
	if d.isUntriedRescue(w) {
		cleared := clearStartupFailures(pods)
		u.failsOnBoth = cmp.Or(u.failsOnBoth, cleared)
	}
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
			u.young++
		}
		if t.history.Lapses > 1 && t.history.Failures == 0 {
			u.flapping++
		}
		if t.restartsBake(criteria) {
			u.ignoredExit = t.exitFailure(t.lastExit())
		}
	}
	u.wanted += w.Replicas
	u.templates = append(u.templates, w.Template)
	u.outdated = u.outdated || w.hasOutdatedPod(criteria.now)
	u.belowMinimum = u.belowMinimum || working < w.minAvailable()
	u.down = u.down || w.readyPods() < w.minAvailable()
	u.blocker = cmp.Or(u.blocker, w.blocker(criteria.now))
}

// stuckPods returns the names of the outdated pods that hold up a workload's update.
func (d *decider) stuckPods(w *Workload, newPods []trackedPod) (names []string) {
	for i := range w.Pods {
		if p := &w.Pods[i]; !p.Current && d.blocksUpdate(w, p) {
			names = append(names, p.Name)
		}
	}
	candidateWorks := d.hadTrial(w) ||
		slices.ContainsFunc(newPods, func(t trackedPod) bool { return t.state == podWorking })
	if candidateWorks && w.readyPods() < w.minAvailable() {
		names = append(names, d.failedPodsUsingCapacity(w)...)
	}
	return names
}

// blocksUpdate reports whether an outdated pod fails, and its workload would wait for it forever.
func (d *decider) blocksUpdate(w *Workload, p *Pod) bool {
	state, _ := p.classify(d.criteriaFor(w))
	return w.neverReplaces(p) && (d.memory.FailsOnStable || state == podFailing)
}

// failedPodsUsingCapacity names the outdated pods of a Deployment that have stopped working on the stable
// content, and use capacity that its update needs. Kubernetes would replace them only one by one. If they are
// deleted, their replacements read the candidate.
func (d *decider) failedPodsUsingCapacity(w *Workload) (names []string) {
	shared := d.memory.SharedTime
	if w.Kind != "Deployment" || shared == nil || !w.shortage().exists() {
		return nil
	}
	for i := range w.Pods {
		p := &w.Pods[i]
		runsStable := !p.Current && p.Ended == "" && p.Started.Before(shared.Time)
		state, _ := p.classify(d.criteriaFor(w))
		isDown := state == podFailing || (state == podStarting && p.WasReady && d.now.Sub(p.Since) >= confirmTime)
		if runsStable && isDown && !p.Ready {
			names = append(names, p.Name)
		}
	}
	return names
}

// hadTrial reports whether a workload got the candidate after a trial.
func (d *decider) hadTrial(w *Workload) bool { return d.allowsTrial(w) && d.shortageIndex(w) < 0 }

// failedBeyondTolerance returns the histories of the failed pods that count against the candidate.
// The tolerance covers the pods with the most failures.
func (d *decider) failedBeyondTolerance(w *Workload) []v1.ExportPod {
	failed := d.failedPods(w.String())
	// Tolerate no more pods than the workload can lose: below its minimum, it would never get a verdict.
	tolerated := min(w.Replicas*d.advice.TolerancePercent/100, w.Replicas-w.minAvailable(), len(failed))
	if progress := d.memory.Progress; progress != nil && d.now.Sub(progress.Time.Time) > d.advice.Timeout {
		tolerated = 0 // An update that is stalled by tolerated pods would never get a verdict either.
	}
	return failed[tolerated:]
}

// addFailures adds the failures in some histories to the summary. pods are the workload's new pods.
func (u *updateSummary) addFailures(failed []v1.ExportPod, pods []trackedPod) {
	for _, h := range failed {
		u.failures += h.Failures
		u.failure = cmp.Or(u.failure, lastFailure(&h))
		isRecovering := func(t trackedPod) bool {
			return t.Name == h.Name && t.UID == h.UID && t.Ended == "" && (t.state == podFailing || t.state == podStarting)
		}
		if slices.ContainsFunc(pods, isRecovering) {
			u.recovering++
		}
	}
}

// isUntriedRescue reports whether w is being updated without a trial, after all affected workloads failed on the
// stable content.
func (d *decider) isUntriedRescue(w *Workload) bool {
	allFailed := d.memory.FailsOnStable && d.memory.FailingTime != nil
	return !d.hadTrial(w) && allFailed && d.memory.Phase == v1.ExportUpdating
}

// clearStartupFailures drops the failures of pods that haven't worked yet, and so are no worse than before.
// It returns why one of them fails, or the zero value.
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
	m := &d.memory
	if u.failures > m.Failures {
		m.FailureTime = statusTime(d.now)
	}
	m.Failures = u.failures

	replaced := !u.outdated && !u.belowMinimum && u.starting == 0 && !u.failsOnBoth.exists()
	progress := &v1.ExportProgress{Templates: hash(u.templates), Ready: int32(len(u.working)), Time: *statusTime(d.now)}
	switch {
	case replaced || m.Phase == v1.ExportUpdated:
		m.Phase = v1.ExportUpdated
		m.Progress = nil
	case m.Progress == nil || m.Progress.Templates != progress.Templates || m.Progress.Ready < progress.Ready:
		m.Progress = progress
	}
}

// causeInUpdate returns the cause for a rejection during the update. It is inconclusive if pods that didn't
// start with the candidate have failed too.
func (d *decider) causeInUpdate() store.WithdrawalCause {
	shared := d.memory.SharedTime
	failsToo := func(p *Pod) bool {
		return !p.Current && shared != nil && p.Started.Before(shared.Time) && p.WasReady && !p.Blocked.exists()
	}
	if d.memory.FailsOnStable || slices.ContainsFunc(d.affected, func(w *Workload) bool { return w.hasPod(failsToo) }) {
		return store.CauseInconclusive
	}
	return store.CauseEvidence
}

// alternateContents handles a candidate that fails like the stable content. It gives no verdict, and rolls back
// after candidateTurn without progress. Without a trial, only a rollback can show whether the stable content
// works again.
func (d *decider) alternateContents(f failure) {
	d.verdict.Facts.Update = store.UpdateBlocked
	d.reportWaiting(store.WaitRoom, "The workloads fail on release %s as on the stable content: %s. They return to the stable content after %v. "+
		"Correct their templates, the keys or what they depend on.", d.release, f.text, candidateTurn)
	if d.now.Sub(d.memory.Progress.Time.Time) >= candidateTurn {
		d.forgetAttempt()
		d.memory.Phase = v1.ExportTrial
		d.memory.ReturnTime = statusTime(d.now)
		// If the stable content works again, the trial gets its full time to find capacity.
		d.memory.Shortages = nil
	}
}

// triesStableAgain reports whether the workloads must stay on the stable content after alternateContents. They
// stay until it works, or until stableTurn has passed and it has failed again.
func (d *decider) triesStableAgain() bool {
	m := &d.memory
	if m.ReturnTime == nil || !m.FailsOnStable {
		return false
	}
	return d.now.Sub(m.ReturnTime.Time) < stableTurn || !d.stableFailure(d.monitored).exists()
}

// awaitUpdate reports why an update hasn't finished. Reporting UpdateBlocked lets newer keys replace the
// rollout.
func (d *decider) awaitUpdate(u *updateSummary) {
	stalledFor := d.now.Sub(d.memory.Progress.Time.Time)
	idle := u.starting == 0 && u.recovering == 0
	switch {
	case idle && u.blocker.exists() && stalledFor >= stallTime:
		d.verdict.Facts.Update = store.UpdateBlocked
		d.reportWaiting(store.WaitRoom, "The update to release %s can't go on: %s. Remove that cause, or commit other keys.",
			d.release, u.blocker.Text)
	case idle && stalledFor > d.advice.Timeout:
		d.verdict.Facts.Update = store.UpdateBlocked
		d.reportWaiting(store.WaitRoom, "The update to release %s makes no progress, but no new pod fails. "+
			"Look for an old pod that is unready or slow to stop, and delete it.", d.release)
	default:
		d.reportWaiting(store.WaitProgress, "The workloads are getting release %s: %d of %d new pods are ready.",
			d.release, d.memory.Progress.Ready, u.wanted)
	}
	// An update without a new pod only waits for an old one to stop. So it looks broken only if new pods are
	// overdue, or the workloads were failing before.
	looksBroken := u.young == 0 && (!idle || d.memory.FailsOnStable)
	if u.down && len(u.working) == 0 && looksBroken && stalledFor >= stallTime {
		// No working pod would lose the candidate, and the next keys may be the fix.
		d.verdict.Facts.Update = store.UpdateBlocked
	}
}

// lastBake accepts the candidate while enough pods work with it.
func (d *decider) lastBake(u *updateSummary) {
	m := &d.memory
	justFailed := m.FailureTime != nil && d.now.Sub(m.FailureTime.Time) < confirmTime
	// Below this feature level, the leader would restart the bake for each starting pod, instead of delaying its
	// end.
	canDelay := d.in.Level >= store.RetryLevel
	switch {
	case u.failures > 0 && (justFailed || u.recovering > 0):
		d.reportWaiting(store.WaitProgress, "The last bake of release %s starts again, because %s. One more failure rejects it.",
			d.release, u.failure.text)
	case u.ignoredExit.exists():
		d.reportWaiting(store.WaitProgress, "The last bake of release %s starts again, because %s.",
			d.release, u.ignoredExit.text)
	case u.belowMinimum && u.starting == 0 && u.blocker.exists():
		if !strings.HasSuffix(u.blocker.Text, onLostNode) { // Kubernetes replaces such a pod by itself.
			d.verdict.Facts.Update = store.UpdateBlocked
		}
		d.reportWaiting(store.WaitPods, "The last bake of release %s can't end, because only %d of %d pods work: %s. Remove that cause, or lower the replicas.",
			d.release, len(u.working), u.wanted, u.blocker.Text)
		d.plan.Reason = v1.ReasonCandidateBlocked
	case u.belowMinimum || (u.starting > 0 && canDelay):
		d.reportWaiting(store.WaitPods, "The last bake of release %s waits for pods to be ready: %d of %d work.",
			d.release, len(u.working), u.wanted)
	case u.flapping*2 > u.wanted:
		d.reportWaiting(store.WaitPods, "The last bake of release %s waits for %d pods to stay ready for %v.",
			d.release, u.flapping, d.advice.Bake)
	default:
		d.verdict.State = store.ReaderAccepted
		d.setReady(v1.ReasonProgressing, "The workloads run release %s, which isn't stable yet. %d of %d pods work.",
			d.release, len(u.working), u.wanted)
	}
}
