package raftcluster

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/api/equality"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// updateStatus patches the status if it has changed, and records the resulting events. The patch fails if the
// resource has changed meanwhile. The next reconcile then writes a newer status.
func (r *Reconciler) updateStatus(ctx context.Context, o *plan.Observed, next plan.Plan) error {
	status := plan.Status(o, next)
	before := o.Cluster
	if equality.Semantic.DeepEqual(before.Status, status) {
		return nil
	}
	after := before.DeepCopy()
	after.Status = status
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	if err := r.Client.Status().Patch(ctx, after, patch, client.FieldOwner(FieldManager)); err != nil {
		return fmt.Errorf("write the status: %w", err)
	}
	r.recordEvents(after, plan.StatusEvents(before.Status, status)...)
	r.recordEvents(after, plan.AccessEvents(o, status.Access)...)
	return nil
}

// reportStep logs what the reconcile did and records the step's event.
func (r *Reconciler) reportStep(ctx context.Context, o *plan.Observed, next plan.Plan, actErr error) {
	log := ctrl.LoggerFrom(ctx)
	switch {
	case isRejected(actErr):
		reason, _ := next.DescribeStep(o)
		log.Error(actErr, "The API server refused a step", "reason", reason)
	case next.Step == nil || actErr != nil:
		log.V(1).Info("Reconciled without a change", "reason", next.Why.Reason, "message", next.Why.Message)
	default:
		reason, message := next.DescribeStep(o)
		log.Info("Executed a reconcile step", "reason", reason, "message", message)
		r.recordEvents(o.Cluster, next.StepEvents(o)...)
	}
}

func (r *Reconciler) recordEvents(cluster *v1.RaftCluster, events ...plan.Event) {
	for _, event := range events {
		r.Events.Eventf(cluster, event.Related, event.Type, event.Reason, event.Action, "%s", event.Message)
	}
}
