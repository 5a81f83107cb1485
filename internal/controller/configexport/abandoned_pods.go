package configexport

import "context"

// mayHaveStuckPod reports whether an export has a StatefulSet that lacks an available pod.
// It is false if the export is paused or the operator may not restart workloads, because o.workloads is then empty.
func (o *observed) mayHaveStuckPod() bool {
	for name, w := range o.workloads {
		if name.Kind == "StatefulSet" && w.hasMissingOrOutdatedPods() {
			return true
		}
	}
	return false
}

// deleteAbandonedPods lets a rollback or a fix reach the StatefulSets of an export with spec.copyOf, even while the
// store is down. A StatefulSet waits forever for a broken pod, and the copy may be why that pod broke: the copy lacked
// a new key, or was never made.
func (r *reconciler) deleteAbandonedPods(ctx context.Context, o *observed) error {
	if o.export.Spec.CopyOf == "" || o.export.Spec.Rollout == nil || !o.isAdmitted() || !o.mayHaveStuckPod() {
		return nil
	}
	for _, name := range o.existingWorkloads() {
		listed := o.pods[name]
		if err := r.deleteStuck(ctx, o, listed.pods, listed.workload.AbandonedPods(o.now)); err != nil {
			return err
		}
	}
	return nil
}
