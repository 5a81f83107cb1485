package trial

import (
	"cmp"
	"slices"
	"strings"
	"time"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

const (
	// maxBackOff is how long a trial pod may stay down while its workload is down too. A new pod starts at once.
	maxBackOff = 30 * time.Second
	// maxNamedPods limits the pods in a message.
	maxNamedPods = 10
)

// run is the trial of one Deployment.
type run struct {
	name     string
	workload *Workload
	pods     []tracked
	// obstacle says why some of its pods can't run.
	obstacle Obstacle
	// waived is set if the update may begin without the pods that find no room.
	waived bool
}

// finding is the result of comparing a trial with its workload on the stable content.
type finding int

const (
	// sound: the trial hasn't failed.
	sound finding = iota
	// worse: it fails, and the stable content works.
	worse
	// noEvidence: it fails, and the stable content isn't known to work.
	noEvidence
	// outdated: it failed without evidence, and a new pod could show more.
	outdated
)

// trialName changes with whatever needs a new trial.
func (d *decider) trialName(w *Workload) string {
	candidates := ""
	for i := range d.in.Members {
		if m := &d.in.Members[i]; m.changes() {
			candidates += m.Candidate
		}
	}
	return nameOf(w.Name, d.in.Members[0].UID, d.memory.ID, candidates, d.memory.Retries, d.trialPods, w.Template)
}

// try runs the trials, and shares the candidate once they have held.
func (d *decider) try() {
	d.memory.Phase = v1.ExportTrial
	d.verdict.Facts.Trial = slices.ContainsFunc(d.affected, d.allowsTrial)
	d.judgeStable()
	d.planReturn()
	if d.anyMember(func(m *Member) bool { return m.changes() && m.Immutable }) {
		d.verdict.Facts.Update = store.UpdateBlocked
		d.wait(store.WaitRoom, "Release %s can't reach an immutable object of the group. See its export.", d.release)
		return
	}
	if !d.readyForTrial() {
		d.wait(store.WaitProgress, "The workloads get the stable content before release %s.%s", d.release, d.returnObstacle())
		return
	}
	runs := d.planRuns()
	findings := map[finding]*run{}
	for _, r := range slices.Backward(runs) {
		findings[d.compare(r)] = r
	}
	switch {
	case findings[worse] != nil:
		d.rejectTrial(findings[worse])
	case findings[outdated] != nil:
		d.memory.Retries++
		d.plan.Trials = nil
		d.wait(store.WaitProgress, "The trial of release %s starts again.%s", d.release, d.outageRemedy())
	case findings[noEvidence] != nil:
		d.excuse(runs)
		r := findings[noEvidence]
		d.wait(store.WaitRoom, "Trial %s. That is no verdict on release %s, because %s doesn't work on the stable content either. "+
			"Correct its template, the keys or what it depends on.", d.failedPods(r.name)[0].Failure, d.release, r.workload)
	default:
		d.bake(runs)
	}
}

// outageRemedy returns sentences for a trial that keeps starting again during an outage, or "".
func (d *decider) outageRemedy() string {
	if !d.memory.FailsOnStable || d.memory.Retries == 0 {
		return ""
	}
	return " Its last pod failed, and so do those on the stable content. Correct the template, the keys or what they depend on."
}

// readyForTrial reports whether the workloads are back from an earlier candidate, or can't get back.
// In an outage, a trial doesn't wait for that.
func (d *decider) readyForTrial() bool {
	cannotReturn := d.stableFailure(d.judges).exists() || d.returnObstacle() != ""
	mayBeTheCure := d.memory.FailsOnStable && !slices.ContainsFunc(d.affected, func(w *Workload) bool { return !d.allowsTrial(w) })
	return !d.anyMember((*Member).lacksStableContent) && (d.memory.SharedTime == nil || cannotReturn || mayBeTheCure)
}

// planRuns plans a trial for each affected Deployment that allows one, and forgets all other trials.
func (d *decider) planRuns() (runs []*run) {
	m := &d.memory
	d.plan.Trials = map[string]TrialPlan{}
	for _, w := range d.affected {
		d.expireRecurrences(w)
		m.Habits = habits(m.Habits).with(d.provenHabits(w))
		if d.allowsTrial(w) {
			r := d.updateRun(w)
			d.planRoom(r)
			runs = append(runs, r)
		}
	}
	isGone := func(trial string) bool { return d.plan.Trials[trial].Deployment == "" }
	m.Excused = slices.DeleteFunc(m.Excused, isGone)
	m.Pods = slices.DeleteFunc(m.Pods, func(h v1.ExportPod) bool { return isGone(h.Owner) })
	return runs
}

// observeRun returns a Deployment's trial, with the state of each pod.
func (d *decider) observeRun(w *Workload) *run {
	r := &run{name: d.trialName(w), workload: w}
	existing := d.in.Trials[r.name]
	if len(existing.Pods) < d.trialPods {
		r.obstacle = existing.Blocked
	}
	for i := range existing.Pods {
		t := d.track(w, r.name, d.withMissingKey(w, existing.Pods[i]))
		r.pods = append(r.pods, t)
		if t.state == blocked {
			r.obstacle = t.obstacle()
		}
	}
	return r
}

// updateRun records the habits and histories of a trial's pods, and returns the trial.
func (d *decider) updateRun(w *Workload) *run {
	d.learnInRescue(w, d.in.Trials[d.trialName(w)].Pods)
	r := d.observeRun(w)
	recovered := len(r.pods) > 0 && len(r.working()) == len(r.pods)
	if recovered && slices.Contains(d.memory.Excused, r.name) {
		d.memory.Excused = slices.DeleteFunc(d.memory.Excused, func(name string) bool { return name == r.name })
		d.forgetHistories(r.name)
		for i := range r.pods {
			r.pods[i].forgive()
		}
	}
	d.recordHistories(r.name, r.pods)
	return r
}

// compare holds a trial's failure against the candidate only if the stable content works.
func (d *decider) compare(r *run) finding {
	b := d.stable[r.workload]
	// A pod that starts together with the trial's may be about to fail like it.
	settled := d.now.Sub(b.workingSince) >= holdTime
	stableWorks := b.works && settled && !b.failure.exists()
	excused := slices.Contains(d.memory.Excused, r.name)
	switch {
	case len(d.failedPods(r.name)) == 0:
		return sound
	case stableWorks && !excused:
		return worse
	case stableWorks: // The cause may have been common to all pods, and has passed.
		return outdated
	case excused && (len(r.pods) == 0 || b.working < r.workload.minimum() && r.isInLongBackOff(d.now)):
		return outdated
	}
	return noEvidence
}

// excuse records the trials that have failed without evidence.
func (d *decider) excuse(runs []*run) {
	d.memory.Excused = nil
	for _, r := range runs {
		if len(d.failedPods(r.name)) > 0 {
			d.memory.Excused = append(d.memory.Excused, r.name)
		}
	}
}

func (d *decider) rejectTrial(r *run) {
	failed := d.failedPods(r.name)[0]
	// Before the update, this workload works on the stable content, even if another one of the group fails.
	wasRescued := d.memory.FailsOnStable && isShared(d.memory.Phase)
	cause := store.CauseEvidence
	switch {
	case !failed.Worked, r.onlyStumbled(failed.Name):
		cause = store.CauseNeverWorked
	case d.stable[r.workload].sick > 0, wasRescued:
		cause = store.CauseInconclusive
	}
	d.noteFailedPod(r, failed.Name)
	d.memory.FailedInTrial = true
	f := lastFailure(&failed)
	d.reject(fault{f.reason, "trial " + f.text}, cause)
}

// bake waits until trials that haven't failed have held, and the channel allows the update.
func (d *decider) bake(runs []*run) {
	rescue := d.stableFailure(d.affected).exists()
	var working []string
	allWork, allHeld := true, true
	for _, r := range runs {
		if r.obstacle.exists() && !r.waived {
			d.wait(store.WaitRoom, "The trial of release %s can't run: %s. %s", d.release, r.obstacle.Text, d.remedy(r))
			return
		}
		working = append(working, r.working()...)
		allWork = allWork && d.hasHeld(r, 0)
		allHeld = allHeld && d.hasHeld(r, d.holdFor(r.workload))
	}
	slices.Sort(working)
	d.verdict.Facts.Pods = store.JoinPods(working)
	if allWork && len(working) == 0 {
		d.memory.NoTrial = true
		d.verdict.Facts.Trial = false
	}
	switch {
	case !allWork:
		d.wait(store.WaitProgress, "The trial of release %s waits for its pods to be ready, for up to %v.%s", d.release, d.advice.Timeout, d.outageRemedy())
	case d.triesStableAgain():
		d.wait(store.WaitRoom, "The workloads failed on release %s too, so they try it and the stable content in turn. "+
			"Correct their templates, the keys or what they depend on.", d.release)
	case !rescue && slices.ContainsFunc(d.affected, d.awaitsBaseline):
		d.wait(store.WaitProgress, "Release %s waits until the pods show whether they work on the stable content.", d.release)
	case allHeld && (d.advice.Last || rescue && d.advice.Rescue):
		d.share(runs)
	case len(working) == 0:
		d.wait(store.WaitProgress, "The workloads get release %s in the rollout's last step.", d.release)
	default:
		d.verdict.State = store.ReaderAccepted
		d.say(v1.ReasonProgressing, "Release %s is on trial in %s.", d.release, strings.Join(working[:min(len(working), maxNamedPods)], ", "))
	}
}

// awaitsBaseline reports whether a workload without a trial has only just started, or begun to fail, on
// the stable content. An update now would stop its pods before they serve, or blame the candidate for
// their failure. The wait for starting pods ends holdTime after their usual start time.
func (d *decider) awaitsBaseline(w *Workload) bool {
	pods := d.stablePods(w)
	if d.allowsTrial(w) || len(pods) == 0 {
		return false
	}
	if d.stable[w].failure.exists() {
		return !d.memory.FailsOnStable // The failure is confirmed or gone within holdTime.
	}
	hasHadTime := func(p *Pod) bool {
		return p.isSteady(d.now) || len(p.Exits) > 0 || d.now.Sub(p.Started) >= holdTime+d.usualStart()
	}
	return !slices.ContainsFunc(pods, hasHadTime)
}

// holdFor returns how long a workload's trial must hold before the update.
func (d *decider) holdFor(w *Workload) time.Duration {
	switch {
	case d.failsOnStable(w) && !w.hasReadyPod():
		return 0
	case d.failsOnStable(w):
		return min(d.advice.Bake, holdTime)
	case d.advice.Revert:
		return min(d.advice.Bake, store.RevertBake)
	}
	return d.advice.Bake
}

// hasHeld reports whether all pods of a trial have worked for a time. A waiver covers only those without room.
func (d *decider) hasHeld(r *run, hold time.Duration) bool {
	if len(r.pods) < d.trialPods && !r.waived {
		return false
	}
	return !slices.ContainsFunc(r.pods, func(t tracked) bool {
		held := t.state == works && t.heldFor(d.now) >= hold
		return !held && !(r.waived && t.state == blocked)
	})
}

// share records that the workloads get the candidate. The next decision gives it to them.
func (d *decider) share(runs []*run) {
	m := &d.memory
	m.Phase = v1.ExportUpdating
	m.SharedTime = cmp.Or(m.SharedTime, statusTime(d.now))
	if slices.ContainsFunc(d.affected, func(w *Workload) bool { return !d.stable[w].failure.exists() }) {
		m.FailingTime = nil // It stays through the update only if no workload has anything to lose.
	}
	m.ReturnTime = nil
	m.FailedPod = ""
	m.Shortages = slices.DeleteFunc(m.Shortages, func(s v1.ExportShortage) bool {
		return !slices.ContainsFunc(runs, func(r *run) bool { return r.waived && r.workload.Name == s.Deployment })
	})
	d.verdict.Facts.Trial = false
	d.verdict.Facts.Pods = ""
	d.wait(store.WaitProgress, "The workloads are getting release %s.", d.release)
}

// working names the trial's pods that work.
func (r *run) working() (names []string) {
	for i := range r.pods {
		if r.pods[i].state == works {
			names = append(names, r.pods[i].Name)
		}
	}
	return names
}

// onlyStumbled reports whether a pod failed at its start, and has recovered while the operator was down.
func (r *run) onlyStumbled(name string) bool {
	return slices.ContainsFunc(r.pods, func(t tracked) bool {
		untilReady := t.readySince().Sub(t.Started) // The failed run needed about as long.
		endedEarly := func(e Exit) bool { return e.runTime()-untilReady < holdTime }
		return t.Name == name && t.state == works && slices.ContainsFunc(t.Exits, endedEarly)
	})
}

func (r *run) isInLongBackOff(now time.Time) bool {
	return slices.ContainsFunc(r.pods, func(t tracked) bool { return t.isDown() && now.Sub(t.lastExit().Finished) >= maxBackOff })
}
