package raftcluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// annotateClusterID records the cluster ID on the step's PVCs.
func (r *Reconciler) annotateClusterID(ctx context.Context, o *plan.Observed, step plan.AnnotateClusterID) error {
	for _, name := range step.Names {
		if err := r.annotateClaim(ctx, o.Claims[name], v1.AnnotationClusterID, step.ClusterID); err != nil {
			return err
		}
	}
	return nil
}

// annotateClaim sets one annotation on a PVC. It patches, because the StatefulSet controller manages the rest of
// the PVC.
func (r *Reconciler) annotateClaim(ctx context.Context, claim *corev1.PersistentVolumeClaim, key, value string) error {
	marked := claim.DeepCopy()
	metav1.SetMetaDataAnnotation(&marked.ObjectMeta, key, value)
	patch := client.MergeFromWithOptions(claim, client.MergeFromWithOptimisticLock{})
	if err := r.Client.Patch(ctx, marked, patch, client.FieldOwner(FieldManager)); err != nil {
		return fmt.Errorf("annotate volume claim %s: %w", claim.Name, err)
	}
	return nil
}

// expansionError means that the API server refused to expand a PVC. It is reported in the status, because quick
// retries wouldn't help.
type expansionError struct{ error }

func (e expansionError) Unwrap() error { return e.error }

// reason returns the API server's message without the PVC's name, so that several PVCs can share it.
func (e expansionError) reason() string {
	var status apierrors.APIStatus
	if !errors.As(e.error, &status) {
		return e.Error()
	}
	message := status.Status().Message
	if _, reason, ok := strings.Cut(message, " is forbidden: "); ok {
		return reason
	}
	return message
}

// expandClaim sets a PVC's storage request to the step's size.
func (r *Reconciler) expandClaim(
	ctx context.Context, claim *corev1.PersistentVolumeClaim, step plan.ExpandClaim,
) error {
	size, err := resource.ParseQuantity(step.Size)
	if err != nil {
		return fmt.Errorf("size of volume claim %s: %w", step.Name, err)
	}
	larger := claim.DeepCopy()
	larger.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: size}
	patch := client.MergeFromWithOptions(claim, client.MergeFromWithOptimisticLock{})
	err = r.Client.Patch(ctx, larger, patch, client.FieldOwner(FieldManager))
	if isRejected(err) {
		return expansionError{err}
	}
	if err != nil {
		return fmt.Errorf("expand volume claim %s: %w", step.Name, err)
	}
	return nil
}

// setClaimOwnership changes a PVC's ownership, unless the PVC has changed since it was observed.
func (r *Reconciler) setClaimOwnership(ctx context.Context, o *plan.Observed, step plan.OwnClaim) error {
	claim := o.Claims[step.Name]
	patch := client.MergeFromWithOptions(claim, client.MergeFromWithOptimisticLock{})
	if err := r.Client.Patch(ctx, plan.WithOwnership(o.Cluster, claim, step.To),
		patch, client.FieldOwner(FieldManager)); err != nil {
		return fmt.Errorf("change the owners of volume claim %s: %w", step.Name, err)
	}
	return nil
}
