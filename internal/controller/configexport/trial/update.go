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

const (
	// maxFailures is how many failures beyond the tolerance an update survives.
	maxFailures = 1
	// stallTime is how long an update may make no progress before an obstacle counts. Old pods take time to leave their room.
	stallTime = 45 * time.Second
	// A workload without a trial that fails on both contents gets each for one turn.
	candidateTurn = 2 * time.Minute
	stableTurn    = 30 * time.Second
)

// update sums up the new pods of the affected workloads.
type update struct {
	working  []string
	wanted   int
	starting int
	// young counts the pods whose first start hasn't yet taken holdTime longer than usual.
	young int
	// recovering counts the pods that have failed beyond the tolerance, and don't work yet.
	recovering int
	// flapping counts the pods that have lost their readiness repeatedly, and haven't held for a bake since.
	flapping int
	// excusedExit is a recent exit that is no failure, but restarts the bake.
	excusedExit fault
	// failures counts the failures beyond the tolerance. failure is one of them.
	failures int32
	failure  fault
	// failsOnBoth is set if the pods of a workload without a trial fail as they did on the stable content.
	failsOnBoth fault
	// These say whether any workload has outdated pods, too few new pods that work, or too few ready pods at all.
	outdated, belowMinimum, down bool
	obstacle                     Obstacle
	templates                    []string
}

// watch judges the workloads' update, and their last bake.
func (d *decider) watch() {
	d.plan.Share = true
	d.verdict.Facts.Stable = store.StableWorked
	if failed := d.continueTrials(); failed != nil {
		d.plan.Share = false
		d.rejectTrial(failed)
		return
	}
	if d.anyMember(func(m *Member) bool { return m.changes() && m.Delivered != m.Candidate }) {
		d.wait(store.WaitProgress, "The workloads are getting release %s.", d.release)
		if d.anyMember(func(m *Member) bool { return m.changes() && m.Refused }) {
			d.verdict.Facts.Update = store.UpdateBlocked
		}
		return
	}
	if f := d.rollback(); f.exists() {
		d.reject(f, store.CausePerson)
		return
	}

	var u update
	for _, w := range d.affected {
		d.watchWorkload(&u, w)
	}
	d.recordUpdate(&u)
	d.verdict.Facts.Pods = store.JoinPods(u.working)
	switch {
	case u.failures > maxFailures:
		d.reject(u.failure, d.causeInUpdate())
	case u.failsOnBoth.exists():
		d.takeTurns(u.failsOnBoth)
	case d.memory.Phase == v1.ExportUpdating:
		d.awaitUpdate(&u)
	default:
		d.lastBake(&u)
	}
}

// continueTrials keeps the trial of a rescue or a revert for the rest of its bake, unless the update
// needs its room. It returns a trial that has failed, or nil.
func (d *decider) continueTrials() *run {
	d.plan.Trials = map[string]TrialPlan{}
	for _, w := range d.affected {
		if _, exists := d.in.Trials[d.trialName(w)]; !exists || !d.allowsTrial(w) {
			continue
		}
		if d.isUntriedRescue(w) {
			continue // A waived trial that finds room now may fail just as the stable content does.
		}
		r := d.updateRun(w)
		if len(d.failedPods(r.name)) > 0 {
			return r
		}
		hasRoom := len(r.pods) > 0 && !r.obstacle.exists() && !w.shortage().exists()
		if hasRoom && !d.hasHeld(r, d.advice.Bake) {
			d.plan.Trials[r.name] = TrialPlan{Deployment: w.Name, Pods: d.trialPods}
		}
	}
	return nil
}

// rollback returns a fault if somebody has undone a workload's restart for the candidate.
func (d *decider) rollback() fault {
	for _, w := range d.affected {
		if d.anyMember(func(m *Member) bool { return m.changes() && w.Links[m.Name].Undone }) {
			return fault{store.ReasonAction, fmt.Sprintf("%s was rolled back", w)}
		}
	}
	return fault{}
}

// watchWorkload records the habits and histories of a workload's new pods, plans the deletion of
// stuck pods, and adds the workload to the sum.
func (d *decider) watchWorkload(u *update, w *Workload) {
	d.learnInRescue(w, w.Pods)
	pods := d.newPods(w)
	u.addPods(w, pods, d.standardFor(w), d.usualStart())
	d.plan.Stuck = append(d.plan.Stuck, d.stuckPods(w, pods)...)
	if d.isUntriedRescue(w) {
		forgiven := forgiveUnproven(pods)
		u.failsOnBoth = cmp.Or(u.failsOnBoth, forgiven)
	}
	needsNoHistory := func(t tracked) bool { return !t.isEventful() && d.historyIndex(t.Pod) < 0 }
	d.recordHistories(w.String(), slices.DeleteFunc(slices.Clone(pods), needsNoHistory))
	u.addFailures(d.failedBeyondTolerance(w), pods)
}

// newPods returns the pods of a workload's current template, with their states.
func (d *decider) newPods(w *Workload) (pods []tracked) {
	for _, p := range w.Pods {
		if p.Current {
			pods = append(pods, d.track(w, w.String(), d.withMissingKey(w, p)))
		}
	}
	return pods
}

// addPods adds a workload and its new pods to the sum.
func (u *update) addPods(w *Workload, pods []tracked, s standard, usualStart time.Duration) {
	working := 0
	for i := range pods {
		t := &pods[i]
		switch t.state {
		case works:
			working++
			u.working = append(u.working, t.Name)
		case starting:
			u.starting++
		}
		if t.state == starting && len(t.Exits) == 0 && s.now.Sub(t.Started) < holdTime+usualStart {
			u.young++
		}
		if t.history.Lapses > 1 && t.history.Failures == 0 {
			u.flapping++
		}
		if t.breaksBake(s) {
			u.excusedExit = t.exitFault(t.lastExit())
		}
	}
	u.wanted += w.Replicas
	u.templates = append(u.templates, w.Template)
	u.outdated = u.outdated || w.hasOutdatedPod(s.now)
	u.belowMinimum = u.belowMinimum || working < w.minimum()
	u.down = u.down || w.readyPods() < w.minimum()
	u.obstacle = cmp.Or(u.obstacle, w.obstacle(s.now))
}

// stuckPods returns the names of the outdated pods that hold up a workload's update.
func (d *decider) stuckPods(w *Workload, newPods []tracked) (names []string) {
	for i := range w.Pods {
		if p := &w.Pods[i]; !p.Current && d.blocksUpdate(w, p) {
			names = append(names, p.Name)
		}
	}
	candidateWorks := d.hadTrial(w) || slices.ContainsFunc(newPods, func(t tracked) bool { return t.state == works })
	if candidateWorks && w.readyPods() < w.minimum() {
		names = append(names, d.podsInTheWay(w)...)
	}
	return names
}

// blocksUpdate reports whether an outdated pod fails, and its workload would wait for it for ever.
func (d *decider) blocksUpdate(w *Workload, p *Pod) bool {
	state, _ := p.state(d.standardFor(w))
	return w.keeps(p) && (d.memory.FailsOnStable || state == fails)
}

// podsInTheWay names the outdated pods of a Deployment that have stopped working on the stable content, and
// hold the room that its update needs. Kubernetes would replace them one by one. Their successors read the candidate.
func (d *decider) podsInTheWay(w *Workload) (names []string) {
	shared := d.memory.SharedTime
	if w.Kind != "Deployment" || shared == nil || !w.shortage().exists() {
		return nil
	}
	for i := range w.Pods {
		p := &w.Pods[i]
		runsStable := !p.Current && p.Ended == "" && p.Started.Before(shared.Time)
		state, _ := p.state(d.standardFor(w))
		isDown := state == fails || state == starting && p.WasReady && d.now.Sub(p.Since) >= holdTime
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
	// A workload that stays below its minimum would never get a verdict.
	tolerated := min(w.Replicas*d.advice.TolerancePercent/100, w.Replicas-w.minimum(), len(failed))
	if progress := d.memory.Progress; progress != nil && d.now.Sub(progress.Time.Time) > d.advice.Timeout {
		tolerated = 0 // Nor would an update that its failed pods hold up.
	}
	return failed[tolerated:]
}

// addFailures adds the failures in some histories to the sum. pods are the workload's new pods.
func (u *update) addFailures(failed []v1.ExportPod, pods []tracked) {
	for _, h := range failed {
		u.failures += h.Failures
		u.failure = cmp.Or(u.failure, lastFailure(&h))
		isRecovering := func(t tracked) bool {
			return t.Name == h.Name && t.UID == h.UID && t.Ended == "" && (t.state == fails || t.state == starting)
		}
		if slices.ContainsFunc(pods, isRecovering) {
			u.recovering++
		}
	}
}

// isUntriedRescue reports whether a workload has got the candidate without a trial, while all failed on the stable content.
func (d *decider) isUntriedRescue(w *Workload) bool {
	allFailed := d.memory.FailsOnStable && d.memory.FailingTime != nil
	return !d.hadTrial(w) && allFailed && d.memory.Phase == v1.ExportUpdating
}

// forgiveUnproven drops the failures of pods that haven't worked yet, and so are no worse than before.
// It returns why one of them fails, or the zero value.
func forgiveUnproven(pods []tracked) (f fault) {
	for i := range pods {
		if t := &pods[i]; !t.history.Worked && t.Ended == "" {
			t.forgive()
			f = cmp.Or(f, t.fault)
		}
	}
	return f
}

// recordUpdate notes a new failure, the update's progress, and its end.
func (d *decider) recordUpdate(u *update) {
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

// causeInUpdate is inconclusive if pods that didn't start with the candidate have failed too.
func (d *decider) causeInUpdate() store.WithdrawalCause {
	shared := d.memory.SharedTime
	failsToo := func(p *Pod) bool {
		return !p.Current && shared != nil && p.Started.Before(shared.Time) && p.WasReady && !p.Blocked.exists()
	}
	if d.memory.FailsOnStable || slices.ContainsFunc(d.affected, func(w *Workload) bool { return w.has(failsToo) }) {
		return store.CauseInconclusive
	}
	return store.CauseEvidence
}

// takeTurns gives no verdict on a candidate that fails like the stable content. Without a trial,
// only a return to that content can show whether it works again.
func (d *decider) takeTurns(f fault) {
	d.verdict.Facts.Update = store.UpdateBlocked
	d.wait(store.WaitRoom, "The workloads fail on release %s as on the stable content: %s. They return to that after %v. "+
		"Correct their templates, the keys or what they depend on.", d.release, f.text, candidateTurn)
	if d.now.Sub(d.memory.Progress.Time.Time) >= candidateTurn {
		d.forgetAttempt()
		d.memory.Phase = v1.ExportTrial
		d.memory.ReturnTime = statusTime(d.now)
		d.memory.Shortages = nil // If the stable content works again, the trial gets its full time to find room.
	}
}

// triesStableAgain reports whether it is the stable content's turn. That ends when it works, or has failed again.
func (d *decider) triesStableAgain() bool {
	m := &d.memory
	if m.ReturnTime == nil || !m.FailsOnStable {
		return false
	}
	return d.now.Sub(m.ReturnTime.Time) < stableTurn || !d.stableFailure(d.judges).exists()
}

// awaitUpdate says what an update waits for. New keys needn't wait for one that is blocked.
func (d *decider) awaitUpdate(u *update) {
	stalledFor := d.now.Sub(d.memory.Progress.Time.Time)
	idle := u.starting == 0 && u.recovering == 0
	switch {
	case idle && u.obstacle.exists() && stalledFor >= stallTime:
		d.verdict.Facts.Update = store.UpdateBlocked
		d.wait(store.WaitRoom, "The update to release %s can't go on: %s. Remove that cause, or commit other keys.", d.release, u.obstacle.Text)
	case idle && stalledFor > d.advice.Timeout:
		d.verdict.Facts.Update = store.UpdateBlocked
		d.wait(store.WaitRoom, "The update to release %s makes no progress, but no new pod fails. "+
			"Look for an old pod that is unready or slow to stop, and delete it.", d.release)
	default:
		d.wait(store.WaitProgress, "The workloads are getting release %s: %d of %d new pods are ready.", d.release, d.memory.Progress.Ready, u.wanted)
	}
	// An update without a new pod only waits for an old one to stop.
	looksBroken := u.young == 0 && (!idle || d.memory.FailsOnStable)
	if u.down && len(u.working) == 0 && looksBroken && stalledFor >= stallTime {
		d.verdict.Facts.Update = store.UpdateBlocked // No working pod would lose the candidate, and the next keys may be the fix.
	}
}

// lastBake accepts the candidate while enough pods work with it.
func (d *decider) lastBake(u *update) {
	m := &d.memory
	justFailed := m.FailureTime != nil && d.now.Sub(m.FailureTime.Time) < holdTime
	// Below this level, each delay would restart the bake.
	canDelay := d.in.Level >= store.RetryLevel
	switch {
	case u.failures > 0 && (justFailed || u.recovering > 0):
		d.wait(store.WaitProgress, "The last bake of release %s starts again, because %s. One more failure rejects it.", d.release, u.failure.text)
	case u.excusedExit.exists():
		d.wait(store.WaitProgress, "The last bake of release %s starts again, because %s.",
			d.release, u.excusedExit.text)
	case u.belowMinimum && u.starting == 0 && u.obstacle.exists():
		if !strings.HasSuffix(u.obstacle.Text, onLostNode) { // Kubernetes replaces such a pod by itself.
			d.verdict.Facts.Update = store.UpdateBlocked
		}
		d.wait(store.WaitPods, "The last bake of release %s can't end, because only %d of %d pods work: %s. Remove that cause, or lower the replicas.",
			d.release, len(u.working), u.wanted, u.obstacle.Text)
		d.plan.Reason = v1.ReasonCandidateBlocked
	case u.belowMinimum || u.starting > 0 && canDelay:
		d.wait(store.WaitPods, "The last bake of release %s waits for pods to be ready: %d of %d work.", d.release, len(u.working), u.wanted)
	case u.flapping*2 > u.wanted:
		d.wait(store.WaitPods, "The last bake of release %s waits for %d pods to stay ready for %v.", d.release, u.flapping, d.advice.Bake)
	default:
		d.verdict.State = store.ReaderAccepted
		d.say(v1.ReasonProgressing, "The workloads run release %s, which isn't stable yet. %d of %d pods work.", d.release, len(u.working), u.wanted)
	}
}
