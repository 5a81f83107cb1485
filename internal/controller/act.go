package controller

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/plan"
)

// FieldManager is the name under which the operator owns fields.
const FieldManager = "conclave-operator"

// errOutdated means that the cluster is no longer what the plan was based on.
// Nothing was changed; the next pass sees what is there now.
var errOutdated = errors.New("the cluster has changed since it was observed")

// act takes a step. If the step needs confirmation, act first decides again from live reads.
func (r *Reconciler) act(ctx context.Context, o *plan.Observed, next plan.Plan) error {
	if next.Step == nil {
		return nil
	}
	if !plan.NeedsConfirmation(o, next.Step) {
		return r.take(ctx, o, next)
	}
	live, err := r.observeThrough(ctx, client.ObjectKeyFromObject(o.Cluster), r.Live)
	if err != nil {
		return err
	}
	if live == nil || live.Cluster.UID != o.Cluster.UID || live.Cluster.DeletionTimestamp != nil {
		return errOutdated
	}
	confirmed := plan.Decide(live, r.DefaultImage)
	if !confirmed.Confirms(next.Step) {
		return errOutdated
	}
	before := live.Cluster
	err = r.take(ctx, live, confirmed)
	if live.Cluster != before { // the step wrote the journal, and the status must be patched on top of it
		o.Cluster = live.Cluster
	}
	return err
}

// take makes the requests of a plan's step.
func (r *Reconciler) take(ctx context.Context, o *plan.Observed, next plan.Plan) error {
	switch step := next.Step.(type) {
	case plan.CreateSecrets:
		return r.createSecrets(ctx, step)
	case plan.StoreCertificates:
		return r.storeCertificates(ctx, o, step)
	case plan.ApplyObjects:
		return r.applyObjects(ctx, o, step)
	case plan.DeleteObjects:
		return r.deleteObjects(ctx, step)
	case plan.AdoptObjects:
		return r.adoptObjects(ctx, o, step)
	case plan.WriteOperation:
		return r.writeOperation(ctx, o, step.Operation)
	case plan.ChangeMembership:
		return r.changeMembership(ctx, o, step)
	case plan.TransferLeadership:
		return r.transferLeadership(ctx, o, step)
	case plan.ChangeStore:
		return r.changeStore(ctx, o, step)
	case plan.LeaveService:
		return r.setServiceAnnotation(ctx, o.Pods[step.Name], v1.AnnotationLeftService, o.Now)
	case plan.RejoinService:
		return r.setServiceAnnotation(ctx, o.Pods[step.Name], v1.AnnotationLeftService, time.Time{})
	case plan.RestartPod:
		return r.deleteByUID(ctx, named(&corev1.Pod{}, o.Cluster, step.Name), types.UID(step.UID))
	case plan.DeletePod:
		return r.deleteByUID(ctx, named(&corev1.Pod{}, o.Cluster, step.Name), types.UID(step.UID))
	case plan.TakeUpgradeSlot:
		return r.takeUpgradeSlot(ctx, o, step)
	case plan.Resize:
		return r.resize(ctx, o, next.Resized(step))
	case plan.DeleteStatefulSet:
		return r.deleteUnchanged(ctx, o.StatefulSet())
	case plan.StampClaims:
		return r.stampClaims(ctx, o, step)
	case plan.MarkClaim:
		return r.annotateClaim(ctx, o.Claims[step.Name], v1.AnnotationRemovedMember, step.MemberID)
	case plan.DeleteClaim:
		return r.deleteByUID(ctx, named(&corev1.PersistentVolumeClaim{}, o.Cluster, step.Name), types.UID(step.UID))
	case plan.DeleteUnboundClaim:
		return r.deleteUnchanged(ctx, o.Claims[step.Name])
	case plan.ExpandClaim:
		return r.expandClaim(ctx, o.Claims[step.Name], step)
	case plan.OwnClaim:
		return r.ownClaim(ctx, o, step)
	default:
		panic(fmt.Sprintf("controller: take has no case for step %T", step))
	}
}
