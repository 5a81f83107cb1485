package trial

import (
	"fmt"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// This file handles a cluster without capacity for trial pods. The trial yields, by scaling to zero, if the Deployment
// needs the capacity, and may be waived (skipped) if the shortage lasts.
//
// A failing Deployment waits only 10 s for capacity for its trial, whatever its strategy. Its own failing pods use
// that capacity, and a plain Deployment would replace them.
//
// A retry waits for replicas and capacity, even if that delays a good change. The last trial failed, so an untried
// update would probably deliver a crash.

// planCapacity sets the number of a trial's pods, and records since when they have lacked a node, quota or
// volume. If that lasts too long, it waives the trial: the update may begin without those pods.
func (d *decider) planCapacity(trial *trackedTrial) {
	w := trial.workload
	d.plan.Trials[trial.name] = TrialPlan{Deployment: w.Name, Pods: d.trialPods}
	if d.mustYield(trial) {
		d.plan.Trials[trial.name] = TrialPlan{Deployment: w.Name, Pods: 0}
		shortage := w.shortage()
		trial.blocker = Blocker{Lacks: shortage.Lacks, Text: fmt.Sprintf("the pods of %s go first, and %s", w, shortage.Text)}
	}
	d.trackShortage(trial)
}

// trackShortage records since when a trial has lacked capacity, and waives it once the shortage has lasted too long.
func (d *decider) trackShortage(trial *trackedTrial) {
	tried := &d.state.candidate
	w := trial.workload
	i := d.shortageIndex(w)
	isRecorded := i >= 0
	lacksCapacity := trial.blocker.Lacks != "" // Other blockers, such as a missing image, don't count.
	// A pod that was just created may still turn out to have no node. So a shortage ends only once all trial
	// pods exist, and have started a container.
	allPodsStarted := len(trial.pods) >= d.trialPods &&
		!slices.ContainsFunc(trial.pods, func(pod trackedPod) bool { return !pod.hasRun() })
	switch {
	case lacksCapacity && !isRecorded:
		// The shortage is new, so start its timer.
		tried.shortages = append(tried.shortages, v1.ExportShortage{Deployment: w.Name, Time: *statusTime(d.now)})
	case lacksCapacity:
		trial.waived = d.mayWaive(w, &tried.shortages[i])
	case allPodsStarted && isRecorded:
		tried.shortages = slices.Delete(tried.shortages, i, i+1)
	}
}

// shortageIndex returns the index of w's entry in the candidate's shortages, or -1.
func (d *decider) shortageIndex(w *Workload) int {
	return slices.IndexFunc(d.state.candidate.shortages, func(s v1.ExportShortage) bool {
		return w.Kind == "Deployment" && s.Deployment == w.Name
	})
}

// mustYield reports whether a trial must scale to zero, because the workload's own pods lack capacity. But if a
// trial pod is ready and none of the workload's pods is, the trial stays, since nothing else can serve.
func (d *decider) mustYield(trial *trackedTrial) bool {
	servesAlone := !trial.workload.hasReadyPod() &&
		slices.ContainsFunc(trial.pods, func(pod trackedPod) bool { return pod.Ready })
	return trial.workload.shortage().exists() && !servesAlone
}

// mayWaive reports whether a Deployment may get the candidate without its trial, which lacks capacity.
func (d *decider) mayWaive(w *Workload, shortage *v1.ExportShortage) bool {
	lasted := d.now.Sub(shortage.Time.Time)
	switch {
	case d.requireTrial:
		return false
	case d.failsOnStable(w): // Its failing pods use the capacity, and the candidate may fix them.
		return lasted >= outageDelay
	}
	// Otherwise, waive the trial after the timeout. But with a maxUnavailable of 0, the update would need the same
	// extra capacity as the trial.
	return !d.offer.needsTrial && w.MaxUnavailable > 0 && lasted >= d.offer.timeout
}

// blockedTrialRemedy returns advice for the user about a trial that can't run.
func (d *decider) blockedTrialRemedy(trial *trackedTrial) string {
	skip := "set spec.rollout.trialPods to 0"
	if len(d.exports) > 1 {
		skip += " in each export of the group"
	}
	switch {
	case trial.blocker.Lacks == "":
		return "Remove that cause, or " + skip + "."
	case trial.workload.MaxUnavailable == 0:
		return fmt.Sprintf("An update of %s needs that room too. Make room, or raise its maxUnavailable and %s.",
			trial.workload, skip)
	case d.requireTrial:
		return "spec.rollout.requireTrial keeps it waiting. Make room, or " + skip + "."
	case d.offer.needsTrial:
		return "A retry needs a trial. Make room, or " + skip + "."
	}
	return fmt.Sprintf("After %v without room, the update begins without the trial. To go on sooner, make room, or %s.",
		d.offer.timeout, skip)
}
