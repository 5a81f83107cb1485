package trial

import (
	"fmt"
	"slices"
)

// A failed trial is deleted, but one of its pods is detached, stopped and kept, so that the user can read its log.

// planKeptPods plans to keep the last failed trial pod, and to delete all other kept pods. It gives up that pod
// too once the user reverts the change, or another pod lacks quota.
func (d *decider) planKeptPods() {
	// The user has reverted the change if no rollout runs, and the store's current keys give every export the
	// configuration that it already has.
	keysDiffer := func(e *decodedExport) bool { return !e.KeysAreStable }
	keysReverted := !d.offer.isRunning() && !slices.ContainsFunc(d.exports, keysDiffer)
	if keysReverted || d.somePodLacksQuota() || d.failedPod() == nil {
		d.state.failedPod = keptPod{}
	}
	for i := range d.in.Kept {
		p := &d.in.Kept[i]
		switch {
		case p.Name != d.state.failedPod.name:
			d.plan.Discard = append(d.plan.Discard, p.Name)
		case p.Ended != "":
			// The pod has already stopped.
		case d.shouldStop(p):
			d.plan.Stop = p.Name
		default:
			// Look again soon, to stop the pod while its container is down.
			d.plan.Busy = true
		}
	}
	// If the failed pod still belongs to its ReplicaSet, detach it. Unless it should stop now, it may run until
	// its next crash, but at most for the channel's bake time (how long a trial must work to pass).
	if p := d.failedPodInTrial(); p != nil {
		d.plan.Keep = p.Name
		d.plan.Busy = true
		if !d.shouldStop(p) {
			d.plan.KeepRunning = d.offer.bake
		}
	}
}

// somePodLacksQuota reports whether a quota blocks a pod of a trial or workload. A kept pod may be the cause,
// because even a stopped pod counts for an object quota.
func (d *decider) somePodLacksQuota() bool {
	for name := range d.plan.Trials {
		if d.in.Trials[name].Blocked.Lacks == Quota {
			return true
		}
	}
	return slices.ContainsFunc(d.monitored, func(w *Workload) bool { return w.Blocked.Lacks == Quota })
}

// shouldStop reports whether a failed pod should stop now. A stopped pod keeps only its last run's log. If a
// container crashed at second 20 and restarted at second 21, stopping it at second 25 would leave 4 s of log
// without the crash. So the pod runs on until the container is down again.
//
// It stops at once if it never exited, a new trial is planned, or a workload lacks capacity or has no replicas.
func (d *decider) shouldStop(p *Pod) bool {
	mustNotRun := slices.ContainsFunc(d.in.Workloads, func(w Workload) bool {
		return w.hasNoReplicas() || w.shortage().exists()
	})
	last := p.lastExit()
	if mustNotRun || last == nil || len(d.plan.Trials) > 0 {
		return true
	}
	// A first exit is followed by an immediate restart, so wait until that would have happened.
	return last.Down && (last.Count > 1 || d.now.Sub(last.Finished) >= restartTime)
}

// failedPod returns the pod that the state names as failed, or nil if it is gone.
func (d *decider) failedPod() *Pod {
	if kept := podNamed(d.in.Kept, d.state.failedPod.name); kept != nil {
		return kept
	}
	return d.failedPodInTrial()
}

// failedPodInTrial returns the failed pod if it still belongs to its trial, or nil.
func (d *decider) failedPodInTrial() *Pod {
	for _, trial := range d.in.Trials {
		if p := podNamed(trial.Pods, d.state.failedPod.name); p != nil {
			return p
		}
	}
	return nil
}

func podNamed(pods []Pod, name string) *Pod {
	for i := range pods {
		if pods[i].Name == name {
			return &pods[i]
		}
	}
	return nil
}

// logCommand returns the command that prints why the pod failed. container names the container that exited, or is "".
// kubectl logs fails for a container that hasn't started, such as one that waits for an init container.
func (p *Pod) logCommand(namespace, container string) string {
	command := fmt.Sprintf("kubectl -n %s logs %s", namespace, p.Name)
	runsAgain := slices.ContainsFunc(p.Exits, func(e Exit) bool { return e.Container == container && !e.Down })
	switch {
	case p.MissingKeyMessage != "", !p.hasRun():
		return fmt.Sprintf("kubectl -n %s describe pod %s", namespace, p.Name)
	case container == "" && len(p.Unready) > 0:
		return command + " -c " + p.Unready[0]
	case container == "":
		return command + " --all-containers --ignore-errors"
	case runsAgain && p.Ended == "":
		return command + " -c " + container + " --previous"
	}
	return command + " -c " + container
}

// recordFailedPod records a trial's failed pod for planKeptPods, unless the pod has no log. That is the case if
// it is gone, or a missing key kept it from starting.
func (d *decider) recordFailedPod(trial *trackedTrial, name string) {
	p := podNamed(d.in.Trials[trial.name].Pods, name)
	if p == nil || d.withMissingKey(trial.workload, *p).MissingKeyMessage != "" {
		return
	}
	d.state.failedPod = keptPod{name: name}
	if crash := d.criteriaFor(trial.workload).baselineExits.lastCrash(p); crash != nil {
		d.state.failedPod.container = crash.Container
	}
}
