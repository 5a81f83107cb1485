package trial

import (
	"fmt"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// A trial runs the candidate (new configuration) in extra pods, before the update gives it to a Deployment's own
// pods. This file handles a cluster without room for the extra pods. The trial yields, by scaling to zero, if
// the Deployment needs the room, and may be waived (skipped) if the shortage lasts.

// planCapacity sets the number of a trial's pods, and records since when they have lacked a node, quota or
// volume. If that lasts too long, it waives the trial: the update may begin without those pods.
func (d *decider) planCapacity(r *trackedTrial) {
	w := r.workload
	d.plan.Trials[r.name] = TrialPlan{Deployment: w.Name, Pods: d.trialPods}
	if d.mustYield(r) {
		d.plan.Trials[r.name] = TrialPlan{Deployment: w.Name}
		shortage := w.shortage()
		r.blocker = Blocker{shortage.Lacks, fmt.Sprintf("the pods of %s go first, and %s", w, shortage.Text)}
	}

	// The status keeps the start of each shortage between decisions. Below, Lacks names the
	// capacity that the trial is missing, and is "" if nothing or something else blocks it.
	status := &d.status
	i := d.shortageIndex(w)
	// A pod that was just created may still turn out to have no node. So a shortage ends only once all trial
	// pods exist, and have started a container.
	hasCapacity := len(r.pods) >= d.trialPods &&
		!slices.ContainsFunc(r.pods, func(t trackedPod) bool { return !t.hasRun() })
	switch {
	case r.blocker.Lacks != "" && i < 0:
		// The shortage is new, so start its timer.
		status.Shortages = append(status.Shortages, v1.ExportShortage{Deployment: w.Name, Time: *statusTime(d.now)})
	case r.blocker.Lacks != "":
		r.waived = d.mayWaive(w, &status.Shortages[i])
	case hasCapacity && i >= 0:
		status.Shortages = slices.Delete(status.Shortages, i, i+1)
	}
}

// shortageIndex returns the index of w's entry in status.rollout.shortages, or -1.
func (d *decider) shortageIndex(w *Workload) int {
	return slices.IndexFunc(d.status.Shortages, func(s v1.ExportShortage) bool {
		return w.Kind == "Deployment" && s.Deployment == w.Name
	})
}

// mustYield reports whether a trial must scale to zero, because the workload's own pods lack capacity. But if a
// trial pod is ready and none of the workload's pods is, the trial stays, since nothing else can serve.
func (d *decider) mustYield(r *trackedTrial) bool {
	servesAlone := !r.workload.hasReadyPod() && slices.ContainsFunc(r.pods, func(t trackedPod) bool { return t.Ready })
	return r.workload.shortage().exists() && !servesAlone
}

// mayWaive reports whether a Deployment may get the candidate without its trial, which lacks capacity.
func (d *decider) mayWaive(w *Workload, shortage *v1.ExportShortage) bool {
	lasted := d.now.Sub(shortage.Time.Time)
	switch {
	case d.requireTrial:
		return false
	case d.failsOnStable(w): // Its failing pods use the capacity, and the candidate may fix them.
		return lasted >= confirmTime
	}
	// Otherwise, waive the trial after the channel's timeout, with two exceptions. NeedsTrial means that this
	// candidate has failed a trial before. And with a maxUnavailable of 0, the update would need the same extra
	// capacity as the trial.
	return !d.channel.NeedsTrial && w.MaxUnavailable > 0 && lasted >= d.channel.Timeout
}

// blockedTrialRemedy returns advice for the user about a trial that can't run.
func (d *decider) blockedTrialRemedy(r *trackedTrial) string {
	skip := "set spec.rollout.trialPods to 0"
	if len(d.in.Members) > 1 {
		skip += " in each export of the group"
	}
	switch {
	case r.blocker.Lacks == "":
		return "Remove that cause, or " + skip + "."
	case r.workload.MaxUnavailable == 0:
		return fmt.Sprintf("An update of %s needs that room too. Make room, or raise its maxUnavailable and %s.", r.workload, skip)
	case d.requireTrial:
		return "spec.rollout.requireTrial keeps it waiting. Make room, or " + skip + "."
	case d.channel.NeedsTrial:
		return "A retry needs a trial. Make room, or " + skip + "."
	}
	return fmt.Sprintf("After %v without room, the update begins without the trial. To go on sooner, make room, or %s.",
		d.channel.Timeout, skip)
}
