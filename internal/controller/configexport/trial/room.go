package trial

import (
	"fmt"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// planRoom plans a trial's pods, and waives those that have found no room for too long.
func (d *decider) planRoom(r *run) {
	w := r.workload
	d.plan.Trials[r.name] = TrialPlan{Deployment: w.Name, Pods: d.trialPods}
	if d.mustYield(r) {
		d.plan.Trials[r.name] = TrialPlan{Deployment: w.Name}
		shortage := w.shortage()
		r.obstacle = Obstacle{shortage.Lacks, fmt.Sprintf("the pods of %s go first, and %s", w, shortage.Text)}
	}

	m := &d.memory
	i := d.shortageIndex(w)
	// A pod that was just created may still turn out to have no node.
	hasRoom := len(r.pods) >= d.trialPods && !slices.ContainsFunc(r.pods, func(t tracked) bool { return !t.hasRun() })
	switch {
	case r.obstacle.Lacks != "" && i < 0:
		m.Shortages = append(m.Shortages, v1.ExportShortage{Deployment: w.Name, Time: *statusTime(d.now)})
	case r.obstacle.Lacks != "":
		r.waived = d.mayWaive(w, &m.Shortages[i])
	case hasRoom && i >= 0:
		m.Shortages = slices.Delete(m.Shortages, i, i+1)
	}
}

func (d *decider) shortageIndex(w *Workload) int {
	return slices.IndexFunc(d.memory.Shortages, func(s v1.ExportShortage) bool { return w.Kind == "Deployment" && s.Deployment == w.Name })
}

// mustYield reports whether a trial must leave its room to a real pod. The only ready pod stays.
func (d *decider) mustYield(r *run) bool {
	servesAlone := !r.workload.hasReadyPod() && slices.ContainsFunc(r.pods, func(t tracked) bool { return t.Ready })
	return r.workload.shortage().exists() && !servesAlone
}

// mayWaive reports whether a Deployment may get the candidate without the trial that finds no room.
func (d *decider) mayWaive(w *Workload, shortage *v1.ExportShortage) bool {
	lasted := d.now.Sub(shortage.Time.Time)
	switch {
	case d.requireTrial:
		return false
	case d.failsOnStable(w): // Its failing pods hold the room, and the candidate may be their cure.
		return lasted >= holdTime
	}
	return !d.advice.NeedsTrial && w.MaxUnavailable > 0 && lasted >= d.advice.Timeout
}

// remedy says how a trial that can't run ends.
func (d *decider) remedy(r *run) string {
	skip := "set spec.rollout.trialPods to 0"
	if len(d.in.Members) > 1 {
		skip += " in each export of the group"
	}
	switch {
	case r.obstacle.Lacks == "":
		return "Remove that cause, or " + skip + "."
	case r.workload.MaxUnavailable == 0:
		return fmt.Sprintf("An update of %s needs that room too. Make room, or raise its maxUnavailable and %s.", r.workload, skip)
	case d.requireTrial:
		return "spec.rollout.requireTrial keeps it waiting. Make room, or " + skip + "."
	case d.advice.NeedsTrial:
		return "A retry needs a trial. Make room, or " + skip + "."
	}
	return fmt.Sprintf("After %v without room, the update begins without it. To go on sooner, make room, or %s.", d.advice.Timeout, skip)
}
