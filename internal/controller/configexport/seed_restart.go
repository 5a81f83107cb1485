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
	restarted := stamp.Value(o.export, &d.status)
	isOlder := func(pod corev1.Pod) bool {
		isRunning := pod.DeletionTimestamp == nil && pod.Status.Phase == corev1.PodRunning
		isTrial := pod.Labels[v1.LabelTrial] != "" || pod.Labels[v1.LabelFailedTrial] != ""
		return isRunning && !isTrial && pod.Annotations[stamp.Key(o.export)] != restarted
	}
	for _, name := range o.existingWorkloads() {
		_, template := o.workloads[name].selectorAndTemplate()
		wasRestarted := template != nil && template.Annotations[stamp.Key(o.export)] == restarted
		isRestarting := wasRestarted || slices.Contains(d.toRestart, name)
		// A workload such as a paused Deployment never replaces its pods by itself.
		replacesPods := g.anyWorkloadOf(o, func(w *trial.Workload) bool {
			return w.Kind == name.Kind && w.Name == name.Name && w.GivesVerdict()
		})
		if isRestarting && replacesPods && slices.ContainsFunc(g.podsByWorkload[name], isOlder) {
			d.ready = configsync.Reasonf(v1.ReasonSyncing,
				"The %s is current, but %s %s still has pods from before its restart, which may run other values.",
				o.target().kind, name.Kind, name.Name)
			d.wait = o.busyPeriod()
			return
		}
	}
}
