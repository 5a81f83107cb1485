package trial

import (
	"fmt"
	"slices"
	"time"
)

// firstRestart is how long the kubelet may take for a container's first restart, which has no back-off.
const firstRestart = 5 * time.Second

// planKeptPods keeps the last failed trial pod for its log, and discards all others.
func (d *decider) planKeptPods() {
	m := &d.memory
	keysMovedOn := d.advice.Rollout == 0 && !d.anyMember(func(member *Member) bool { return !member.KeysAreStable })
	if keysMovedOn || d.somePodLacksQuota() || d.failedPod() == nil {
		m.FailedPod = ""
		m.FailedContainer = ""
	}
	for i := range d.in.Kept {
		p := &d.in.Kept[i]
		switch {
		case p.Name != m.FailedPod:
			d.plan.Discard = append(d.plan.Discard, p.Name)
		case p.Ended != "":
		case d.shouldStop(p):
			d.plan.Stop = p.Name
		default:
			d.plan.Busy = true
		}
	}
	if p := d.failedPodInTrial(); p != nil {
		d.plan.Keep = p.Name
		d.plan.Busy = true
		if !d.shouldStop(p) {
			d.plan.KeepRunning = d.advice.Bake
		}
	}
}

// somePodLacksQuota includes the trials. A stopped pod still counts for a quota of objects.
func (d *decider) somePodLacksQuota() bool {
	for name := range d.plan.Trials {
		if d.in.Trials[name].Blocked.Lacks == Quota {
			return true
		}
	}
	return slices.ContainsFunc(d.judges, func(w *Workload) bool { return w.Blocked.Lacks == Quota })
}

// shouldStop lets a crashed container run until it is down again. A stopped pod keeps only its last run's log.
func (d *decider) shouldStop(p *Pod) bool {
	mustNotRun := slices.ContainsFunc(d.in.Workloads, func(w Workload) bool { return w.hasNoReplicas() || w.shortage().exists() })
	last := p.lastExit()
	if mustNotRun || last == nil || len(d.plan.Trials) > 0 {
		return true
	}
	return last.Down && (last.Count > 1 || d.now.Sub(last.Finished) >= firstRestart)
}

// failedPod returns the pod that the memory names, or nil if that is gone.
func (d *decider) failedPod() *Pod {
	if kept := podNamed(d.in.Kept, d.memory.FailedPod); kept != nil {
		return kept
	}
	return d.failedPodInTrial()
}

func (d *decider) failedPodInTrial() *Pod {
	for _, trial := range d.in.Trials {
		if p := podNamed(trial.Pods, d.memory.FailedPod); p != nil {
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

// logCommand returns the command that prints why a failed pod failed.
func (d *decider) logCommand(p *Pod) string {
	command := fmt.Sprintf("kubectl -n %s logs %s", d.in.Namespace, p.Name)
	container := d.memory.FailedContainer
	runsAgain := slices.ContainsFunc(p.Exits, func(e Exit) bool { return e.Container == container && !e.Down })
	switch {
	case container == "":
		return command + " --all-containers"
	case runsAgain && p.Ended == "":
		return command + " -c " + container + " --previous"
	}
	return command + " -c " + container
}

// noteFailedPod names a trial's failed pod for planKeptPods, unless it has no log.
func (d *decider) noteFailedPod(r *run, name string) {
	p := podNamed(d.in.Trials[r.name].Pods, name)
	if p == nil || d.withMissingKey(r.workload, *p).LacksKey != "" {
		return
	}
	d.memory.FailedPod = name
	d.memory.FailedContainer = ""
	if crash := d.standardFor(r.workload).habits.lastCrash(p); crash != nil {
		d.memory.FailedContainer = crash.Container
	}
}
