package configexport

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"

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
	return hasNoRelease && o.hasOnlySeed() && o.hasWritten(o.object) && !o.seedsWithoutStore()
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
		wasRestarted := template != nil && o.hasRestartAnnotation(template.Annotations, &d.status)
		isRestarting := wasRestarted || slices.Contains(d.toRestart, name)
		isNamed := func(w trial.Workload) bool { return w.Kind == name.Kind && w.Name == name.Name }
		at := slices.IndexFunc(g.workloads, isNamed)
		if isRestarting && at >= 0 && o.awaitsPodReplacement(&g.workloads[at], g.podsByWorkload[name], &d.status) {
			d.ready = configsync.Reasonf(v1.ReasonSyncing,
				"The %s is current, but %s %s still has pods from before its restart, which may run other values.",
				o.target().kind, name.Kind, name.Name)
			d.wait = o.busyPeriod()
			return
		}
	}
}

// observeSeedRestart sets o.isInSeedRestart. While the store fails, a reconcile otherwise reads no pods, and the export
// would turn Ready in the middle of that restart.
func (r *reconciler) observeSeedRestart(ctx context.Context, g *group, o *observed) error {
	status := &o.export.Status
	storeFails := o.readFailure().Reason == v1.ReasonStoreUnavailable || g.unreadMember() != nil
	wasReady := meta.IsStatusConditionTrue(status.Conditions, v1.ConditionReady)
	if o.export.Spec.CopyOf == "" || status.Changes != 1 || !o.mayRestart || !storeFails || wasReady {
		return nil
	}
	for _, name := range o.export.Spec.Restart {
		w := readWorkload(ctx, r.driver.Live, o.export.Namespace, name)
		if w.readFailed {
			return fmt.Errorf("read %s %s: %w", name.Kind, name.Name, w.err)
		}
		if !w.canRestart() {
			continue
		}
		_, template := w.selectorAndTemplate()
		wasRestarted := template != nil && o.hasRestartAnnotation(template.Annotations, status)
		if !wasRestarted && !slices.Contains(status.PendingRestarts, name) {
			continue
		}
		sets, pods, err := r.listPods(ctx, o.export.Namespace, name, w)
		if apierrors.IsForbidden(err) { // A role that is only for restarts may not list pods.
			return nil
		}
		if err != nil {
			return fmt.Errorf("list the pods of %s %s: %w", name.Kind, name.Name, err)
		}
		seen := trial.Observe([]*v1.ConfigExport{o.export}, w.object, trial.Objects{Sets: sets, Pods: pods})
		if o.awaitsPodReplacement(&seen, pods, status) {
			o.isInSeedRestart = true
		}
	}
	return nil
}

// hasRestartAnnotation reports whether a pod or template was restarted for the content that a status records.
func (o *observed) hasRestartAnnotation(annotations map[string]string, status *v1.ConfigExportStatus) bool {
	return annotations[stamp.Key(o.export)] == stamp.Value(o.export, status)
}

// awaitsPodReplacement reports whether a workload runs a pod from before its restart, and will replace that pod.
// selected has the pods that the workload's selector matches.
func (o *observed) awaitsPodReplacement(w *trial.Workload, selected []corev1.Pod, status *v1.ConfigExportStatus) bool {
	// A workload such as a paused Deployment never replaces its pods by itself.
	if !w.GivesVerdict() {
		return false
	}
	// The workload's selector may also match trial pods, and the pods of a Job or of another workload.
	isOwn := map[string]bool{}
	for _, pod := range w.Pods {
		isOwn[pod.Name] = true
	}
	return slices.ContainsFunc(selected, func(pod corev1.Pod) bool {
		isRunning := pod.Status.Phase == corev1.PodRunning
		return isOwn[pod.Name] && isRunning && !o.hasRestartAnnotation(pod.Annotations, status)
	})
}
