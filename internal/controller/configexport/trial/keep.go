package trial

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// A failed trial is deleted, but one of its pods is detached, stopped and kept, so that the user can read its log.
//
// A stopped pod has only the log of its last run. If a container crashed at second 20 and restarted at second 21,
// the stop leaves a log without the crash. So the kubelet reports the end of each crash's log in the pod's status, and
// the operator saves that in an annotation, because the stop may erase it from the status too.

// ReportCrashLogs makes the kubelet put the last 80 lines of a crashed container's log, up to 2 KiB, into the pod's
// status. It leaves a pod that reads a Secret unchanged: a program may log the password that it crashes on, and more
// people and tools may read a pod than its log.
func ReportCrashLogs(pod *corev1.PodSpec) {
	isSecret := func(r reference) bool { return r.kind == v1.TargetSecret }
	if slices.ContainsFunc(append(variableReferences(pod), volumeReferences(pod)...), isSecret) {
		return
	}
	for _, containers := range [][]corev1.Container{pod.InitContainers, pod.Containers} {
		for i := range containers {
			containers[i].TerminationMessagePolicy = corev1.TerminationMessageFallbackToLogsOnError
		}
	}
}

// planRetainedPods plans to keep the last failed trial pod, and to delete all other retained pods. It gives up that pod
// too once the user reverts the change, or another pod lacks quota.
func (d *decider) planRetainedPods() {
	// The user has reverted the change if no rollout runs, and the store's current keys give every export the
	// configuration that it already has.
	keysDiffer := func(e *decodedExport) bool { return !e.KeysAreStable }
	keysReverted := !d.offer.isRunning() && !slices.ContainsFunc(d.exports, keysDiffer)
	if keysReverted || d.somePodLacksQuota() || d.failedPod() == nil {
		d.state.failedPod = keptPod{}
	}
	for i := range d.in.Kept {
		if name := d.in.Kept[i].Name; name != d.state.failedPod.name {
			d.plan.Discard = append(d.plan.Discard, name)
		}
	}
	if p := d.failedPodInTrial(); p != nil {
		d.plan.Keep = p.Name
		d.plan.Busy = true
		for _, exit := range p.Exits {
			if exit.Container == d.state.failedPod.container {
				d.plan.CrashLog = exit.Message
			}
		}
	}
}

// somePodLacksQuota reports whether a quota blocks a pod of a trial or workload. A retained pod may be the cause,
// because even a stopped pod counts for an object quota.
func (d *decider) somePodLacksQuota() bool {
	for name := range d.plan.Trials {
		if d.in.Trials[name].Blocked.Lacks == Quota {
			return true
		}
	}
	return slices.ContainsFunc(d.monitored, func(w *Workload) bool { return w.Blocked.Lacks == Quota })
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

// failedPodNote says how to read the log of the failed trial pod p.
func (d *decider) failedPodNote(p *Pod) string {
	note := fmt.Sprintf("To see why its trial failed, run `%s`.",
		p.logCommand(d.in.Namespace, d.state.failedPod.container, true /* stops */))
	if !p.HasCrashLog && d.plan.CrashLog == "" {
		return note
	}
	return fmt.Sprintf("%s If that log lacks the crash, run `kubectl -n %s get pod %s -o jsonpath='{.metadata.annotations.%s}'`.",
		note, d.in.Namespace, p.Name, strings.ReplaceAll(v1.AnnotationCrashLog, ".", `\.`))
}

// logCommand returns the command that prints why the pod failed. container names the container that exited, or is "".
// If the pod stops, it loses the log of its previous run. kubectl logs fails for a container that hasn't started, such
// as a container that waits for an init container.
func (p *Pod) logCommand(namespace, container string, stops bool) string {
	command := fmt.Sprintf("kubectl -n %s logs %s", namespace, p.Name)
	runsAgain := slices.ContainsFunc(p.Exits, func(e Exit) bool { return e.Container == container && !e.Down })
	switch {
	case p.MissingKeyMessage != "", !p.hasRun():
		return fmt.Sprintf("kubectl -n %s describe pod %s", namespace, p.Name)
	case container == "" && len(p.Unready) > 0:
		return command + " -c " + p.Unready[0]
	case container == "":
		return command + " --all-containers --ignore-errors"
	case runsAgain && !stops:
		return command + " -c " + container + " --previous"
	}
	return command + " -c " + container
}

// recordFailedPod records a trial's failed pod for planRetainedPods, unless the pod has no log. That is the case if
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
