package raftcluster

import (
	"context"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// inheritMetadata brings spec.inheritedMetadata to the objects that server-side apply can't update.
// A failure must not block the plan's steps, so it only causes an event. The next reconcile retries.
func (r *Reconciler) inheritMetadata(ctx context.Context, o *plan.Observed, next plan.Plan) {
	err := errors.Join(r.patchMetadata(ctx, o, next), r.replaceClaimTemplate(ctx, o, next))
	if err == nil || onlyOutdated(err) {
		return
	}
	ctrl.LoggerFrom(ctx).Error(err, "Could not apply the inherited metadata")
	r.recordEvents(o.Cluster, plan.Event{
		Type:    corev1.EventTypeWarning,
		Reason:  v1.ReasonRequestRefused,
		Action:  "InheritMetadata",
		Message: fmt.Sprintf("the operator can't apply spec.inheritedMetadata: %.800s", err.Error()),
	})
}

// patchMetadata patches the labels and annotations of existing Secrets and PVCs. It continues after an error.
func (r *Reconciler) patchMetadata(ctx context.Context, o *plan.Observed, next plan.Plan) error {
	var errs []error
	for _, change := range plan.MetadataPatches(o, next) {
		patch := client.MergeFromWithOptions(change.Live, client.MergeFromWithOptimisticLock{})
		if err := r.Client.Patch(ctx, change.Wanted, patch, client.FieldOwner(FieldManager)); err != nil {
			errs = append(errs, fmt.Errorf("patch %s: %w", plan.Describe(change.Live), err))
		}
	}
	return errors.Join(errs...)
}

// replaceClaimTemplate deletes a StatefulSet that needs a new PVC template, and leaves its pods running.
// A later reconcile recreates the StatefulSet, which adopts them.
func (r *Reconciler) replaceClaimTemplate(ctx context.Context, o *plan.Observed, next plan.Plan) error {
	set := plan.StatefulSetToRecreate(o, next)
	if set == nil {
		return nil
	}
	unchanged := client.Preconditions{UID: &set.UID, ResourceVersion: &set.ResourceVersion}
	keepPods := client.PropagationPolicy(metav1.DeletePropagationOrphan)
	if err := r.Client.Delete(ctx, set.DeepCopy(), unchanged, keepPods); err != nil {
		return fmt.Errorf("delete %s: %w", plan.Describe(set), err)
	}
	ctrl.LoggerFrom(ctx).Info("Recreating the StatefulSet with a new PVC template")
	return nil
}
