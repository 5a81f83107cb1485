package configexport

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configexport/stamp"
	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// With spec.copyOf, an export's first content (the seed) comes from the original ConfigMap, without a rollout. A pod
// may start before that: on a copy that an earlier installation left, or without a copy if its reference is optional.
// This file restarts such pods, and keeps the export unready until they are gone.

// seedRestartIsBlocked reports whether the export has delivered only its seed, and delivers nothing more because
// its channel has no release. That lasts for as long as the store refuses the keys.
func (o *observed) seedRestartIsBlocked() bool {
	hasNoRelease := o.copyState == awaitingRelease && o.stable.failure.Reason == v1.ReasonSourceEmpty
	hasOnlySeed := o.export.Status.AwaitsRelease && o.export.Status.Changes == 1
	return hasNoRelease && hasOnlySeed && o.hasWritten(o.object) && !o.seedsWithoutStore()
}

// restartForSeed restarts the pending workloads. If the export has created its copy, it skips those without a pod
// from before the copy, whose optional reference let it start. If the pods are unknown, it waits for the store.
func (g *group) restartForSeed(o *observed, d *delivery) {
	if !o.rollout.podsListed {
		return
	}
	created := o.object.GetCreationTimestamp().Time
	startedWithoutCopy := func(pod corev1.Pod) bool {
		// The timestamps have whole seconds, so a pod of the same second may be the older one.
		isOlder := !pod.CreationTimestamp.After(created)
		return isOlder && pod.DeletionTimestamp == nil && trial.UsesOptionally(&pod.Spec, o.export)
	}
	for _, name := range o.existingWorkloads() {
		mayRunOtherContent := !o.hasCreatedObject() || slices.ContainsFunc(g.podsByWorkload[name], startedWithoutCopy)
		if mayRunOtherContent && slices.Contains(d.status.PendingRestarts, name) {
			d.toRestart = append(d.toRestart, name)
		}
	}
	d.status.PendingRestarts = nil
}

// awaitSeedRestart keeps a delivery from reporting Synced while a pod from before the seed's restart runs. No rollout
// watches that restart, and Helm doesn't wait again for a workload that it has seen ready.
func (g *group) awaitSeedRestart(o *observed, d *delivery) {
	if o.export.Spec.CopyOf == "" || d.status.Changes != 1 || d.ready.Reason != v1.ReasonSynced {
		return
	}
	for _, name := range o.existingWorkloads() {
		_, template := o.workloads[name].selectorAndTemplate()
		wasRestarted := template != nil && hasRestartAnnotation(template.Annotations, o, d)
		isRestarting := wasRestarted || slices.Contains(d.toRestart, name)
		if isRestarting && g.awaitsPodReplacement(name, o, d) {
			d.ready = configsync.Reasonf(v1.ReasonSyncing,
				"The %s is current, but %s %s still has pods from before its restart, which may run other values.",
				o.target().kind, name.Kind, name.Name)
			d.wait = o.busyPeriod()
			return
		}
	}
}

// hasRestartAnnotation reports whether a pod or template was restarted for a delivery's content.
func hasRestartAnnotation(annotations map[string]string, o *observed, d *delivery) bool {
	return annotations[stamp.Key(o.export)] == stamp.Value(o.export, &d.status)
}

// awaitsPodReplacement reports whether a workload runs a pod from before its restart, and will replace that pod.
func (g *group) awaitsPodReplacement(name v1.Workload, o *observed, d *delivery) bool {
	at := slices.IndexFunc(g.workloads, func(w trial.Workload) bool { return w.Kind == name.Kind && w.Name == name.Name })
	// A workload such as a paused Deployment never replaces its pods by itself.
	if at < 0 || !g.workloads[at].GivesVerdict() {
		return false
	}
	// The workload's selector may also match trial pods, and the pods of a Job or of another workload.
	isOwn := map[string]bool{}
	for _, pod := range g.workloads[at].Pods {
		isOwn[pod.Name] = true
	}
	return slices.ContainsFunc(g.podsByWorkload[name], func(pod corev1.Pod) bool {
		isRunning := pod.Status.Phase == corev1.PodRunning
		return isOwn[pod.Name] && isRunning && !hasRestartAnnotation(pod.Annotations, o, d)
	})
}
