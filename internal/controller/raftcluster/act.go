package raftcluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// This file executes the one step that package plan has chosen for a reconcile. Observations normally come from
// the controller's cache, which may lag. A live read goes to the API server instead.

// FieldManager is the name under which the operator owns fields.
const FieldManager = "conclave-operator"

// errOutdated means that the cluster has changed since the plan was made. The step changed nothing, and the next
// reconcile observes the new state.
var errOutdated = errors.New("the cluster has changed since it was observed")

// act executes the plan's step. If the step is unsafe to take from cached data, act first decides again from
// live reads, and returns errOutdated unless that plan confirms the step.
func (r *Reconciler) act(ctx context.Context, o *plan.Observed, next plan.Plan) error {
	if next.Step == nil {
		return nil
	}
	if !plan.NeedsConfirmation(o, next.Step) {
		return r.executeStep(ctx, o, next)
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
	err = r.executeStep(ctx, live, confirmed)
	// A step that writes status.operation replaces live.Cluster with the new version. The caller's status patch
	// must be based on that version, or it would conflict.
	if live.Cluster != before {
		o.Cluster = live.Cluster
	}
	return err
}

// executeStep sends the requests for a plan's step.
func (r *Reconciler) executeStep(ctx context.Context, o *plan.Observed, next plan.Plan) error {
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
	case plan.RestoreLabel:
		return r.restoreLabel(ctx, o.Pods[step.Name], o.Now)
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
	case plan.AnnotateClusterID:
		return r.annotateClusterID(ctx, o, step)
	case plan.MarkClaim:
		return r.annotateClaim(ctx, o.Claims[step.Name], v1.AnnotationRemovedMember, step.MemberID)
	case plan.DeleteClaim:
		return r.deleteByUID(ctx, named(&corev1.PersistentVolumeClaim{}, o.Cluster, step.Name), types.UID(step.UID))
	case plan.DeleteUnboundClaim:
		return r.deleteUnchanged(ctx, o.Claims[step.Name])
	case plan.ExpandClaim:
		return r.expandClaim(ctx, o.Claims[step.Name], step)
	case plan.OwnClaim:
		return r.setClaimOwnership(ctx, o, step)
	default:
		panic(fmt.Sprintf("controller: executeStep has no case for step %T", step))
	}
}
