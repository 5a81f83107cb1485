package configexport

import (
	"cmp"
	"context"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/conclave-dev/conclave/internal/controller/configexport/trial"
)

// defaultTimeout is how long a pod may take to get ready while the channel's timeout is unknown.
const defaultTimeout = 5 * time.Minute

// deleteAbandonedPods lets a rollback or a fix reach the StatefulSets of an export with spec.copyOf, even while the
// store is down. A StatefulSet waits forever for a broken pod, and the copy may be why that pod broke: the copy lacked
// a new key, or was never made.
func (r *reconciler) deleteAbandonedPods(ctx context.Context, o *observed) error {
	spec := &o.export.Spec
	isActive := spec.Rollout != nil && o.mayRestart && o.isAdmitted() && !o.isPaused()
	if spec.CopyOf == "" || !isActive {
		return nil
	}
	for _, name := range spec.Restart {
		if name.Kind != "StatefulSet" {
			continue
		}
		w, wasRead := o.workloads[name]
		if !wasRead {
			w = readWorkload(ctx, r.driver.Live, o.export.Namespace, name)
		}
		if !w.canRestart() || !w.hasMissingOrOutdatedPods() {
			continue
		}
		_, pods, err := r.listPods(ctx, o.export.Namespace, name, w)
		if err != nil && !apierrors.IsForbidden(err) { // A role that is only for restarts may not list pods.
			return err
		}
		set, _ := w.object.(*appsv1.StatefulSet)
		timeout := cmp.Or(o.rollout.reply.Channel.Timeout, defaultTimeout)
		abandoned := trial.AbandonedPods(set, pods, o.recordedRollout().FailsOnStable, o.now, timeout)
		if err := r.deleteStuck(ctx, o, pods, abandoned); err != nil {
			return err
		}
	}
	return nil
}
