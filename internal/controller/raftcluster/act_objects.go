package raftcluster

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// tokenBytes is the length of a token before it is written in hexadecimal.
const tokenBytes = 32

// createSecrets creates Secrets, each with a new random token. Create fails if a Secret exists, so no token is
// ever overwritten.
func (r *Reconciler) createSecrets(ctx context.Context, step plan.CreateSecrets) error {
	for _, name := range step.Names {
		token := make([]byte, tokenBytes)
		if _, err := rand.Read(token); err != nil {
			return fmt.Errorf("generate a token: %w", err)
		}
		secret := resources.TokenSecret(step.Input, name, hex.EncodeToString(token))
		if err := r.Client.Create(ctx, secret, client.FieldOwner(FieldManager)); err != nil {
			return fmt.Errorf("create Secret %s: %w", name, err)
		}
	}
	return nil
}

// applyObjects applies the step's objects in order, and stops at the first error.
func (r *Reconciler) applyObjects(ctx context.Context, o *plan.Observed, step plan.ApplyObjects) error {
	for _, object := range step.Objects {
		if err := r.apply(ctx, o, object, o.Owned[plan.OwnedKey(object, object.GetName())]); err != nil {
			return fmt.Errorf("apply %s: %w", plan.Describe(object), err)
		}
	}
	return nil
}

func (r *Reconciler) resize(ctx context.Context, o *plan.Observed, set *appsv1.StatefulSet) error {
	if err := r.apply(ctx, o, set, o.StatefulSet()); err != nil {
		return fmt.Errorf("resize StatefulSet %s to %d pods: %w", set.Name, *set.Spec.Replicas, err)
	}
	return nil
}

// apply writes object by server-side apply. live is the observed object, or nil. The request fails if live has
// been replaced. For ConfigMaps, Secrets and the StatefulSet it fails after any change, so that a stale
// observation can't restore an earlier initial state, replica count or certificate.
//
// The result may differ from the request: admission may mutate it, and other field managers may have inserted
// items into a list. apply remembers such a result. Otherwise the operator would reapply the object forever and
// never reach another step.
func (r *Reconciler) apply(ctx context.Context, o *plan.Observed, object, live client.Object) error {
	request := &unstructured.Unstructured{Object: plan.Content(object)}
	if live != nil {
		request.SetUID(live.GetUID())
		switch object.(type) {
		case *corev1.ConfigMap, *corev1.Secret, *appsv1.StatefulSet:
			request.SetResourceVersion(live.GetResourceVersion())
		}
	}
	if err := r.Client.Apply(ctx, client.ApplyConfigurationFromUnstructured(request),
		client.FieldOwner(FieldManager), client.ForceOwnership); err != nil {
		return &applyError{error: err, object: object}
	}
	// Apply has replaced the content of request with the stored object.
	if !plan.IsUpToDate(object, request) {
		result := plan.ApplyResult{Hash: plan.AppliedHash(object), Version: request.GetResourceVersion()}
		r.state.applyResults.set(client.ObjectKeyFromObject(o.Cluster), request.GetUID(), result)
	}
	return nil
}

// deleteObjects deletes the observed objects by UID, so a newer object of the same name is safe.
func (r *Reconciler) deleteObjects(ctx context.Context, step plan.DeleteObjects) error {
	for _, object := range step.Objects {
		if err := r.deleteByUID(ctx, object, object.GetUID()); err != nil {
			return err
		}
	}
	return nil
}

// adoptObjects adds the owner to objects that are still as they were observed. It
// changes nothing else, so Secrets keep their data.
func (r *Reconciler) adoptObjects(ctx context.Context, o *plan.Observed, step plan.AdoptObjects) error {
	// The garbage collector would delete objects that a deleted RaftCluster adopts.
	live := &v1.RaftCluster{}
	if err := r.Live.Get(ctx, client.ObjectKeyFromObject(o.Cluster), live); err != nil {
		return fmt.Errorf("read the resource: %w", err)
	}
	if live.UID != o.Cluster.UID || live.DeletionTimestamp != nil {
		return errOutdated
	}
	for _, object := range step.Objects {
		adopted := object.DeepCopyObject().(client.Object)
		adopted.SetOwnerReferences([]metav1.OwnerReference{resources.OwnerReference(o.Cluster)})
		patch := client.MergeFromWithOptions(object, client.MergeFromWithOptimisticLock{})
		if err := r.Client.Patch(ctx, adopted, patch, client.FieldOwner(FieldManager)); err != nil {
			return fmt.Errorf("adopt %s: %w", plan.Describe(object), err)
		}
		r.recordEvents(o.Cluster, plan.AdoptionEvent(adopted))
	}
	return nil
}

// updateEvictionGuard updates the PDB to account for voters that the leader can't reach. It reports whether to
// reconcile again soon, because no Kubernetes event announces that a voter is reachable again. A failure must
// not delay the plan's step, so the caller only reports it.
func (r *Reconciler) updateEvictionGuard(ctx context.Context, o *plan.Observed, next plan.Plan) (bool, error) {
	pdb := plan.GuardedPDB(o, next)
	if pdb == nil {
		return o.GuardsEvictions(), nil
	}
	if err := r.apply(ctx, o, pdb, o.Owned[plan.OwnedKey(pdb, pdb.Name)]); err != nil {
		ctrl.LoggerFrom(ctx).Error(err, "Could not update the disruption budget")
		return true, fmt.Errorf("apply %s: %w", plan.Describe(pdb), err)
	}
	return true, nil
}

// deleteUnchanged deletes an object, unless it was changed or replaced since it was observed.
func (r *Reconciler) deleteUnchanged(ctx context.Context, object client.Object) error {
	uid := object.GetUID()
	version := object.GetResourceVersion()
	if err := r.Client.Delete(ctx, object, client.Preconditions{UID: &uid, ResourceVersion: &version}); err != nil {
		return fmt.Errorf("delete %s: %w", plan.Describe(object), err)
	}
	return nil
}

func (r *Reconciler) deleteByUID(ctx context.Context, object client.Object, uid types.UID) error {
	if err := r.Client.Delete(ctx, object, client.Preconditions{UID: &uid}); err != nil {
		return fmt.Errorf("delete %s: %w", plan.Describe(object), err)
	}
	return nil
}

// storeCertificates writes the Secret of the CAs, then the Secret of the certificates that they issued. It
// updates a Secret only if it is unchanged since the observation, and creates one only if none exists, so two
// operators can't mix their CAs and certificates.
func (r *Reconciler) storeCertificates(ctx context.Context, o *plan.Observed, step plan.StoreCertificates) error {
	wanted, differs, err := plan.NextSecrets(o, step.Input)
	if err != nil {
		return err
	}
	for i, live := range []*corev1.Secret{o.Certificates.Authorities, o.Certificates.Leaves} {
		secret := wanted[i]
		switch {
		case !differs[i]:
		case live == nil:
			err = r.Client.Create(ctx, secret, client.FieldOwner(FieldManager))
		default:
			err = r.apply(ctx, o, secret, live)
		}
		if err != nil {
			return fmt.Errorf("store Secret %s: %w", secret.Name, err)
		}
	}
	return nil
}

// applyError is the error of a server-side apply, with the object that was sent.
type applyError struct {
	error
	object plan.Object
}

func (e *applyError) Unwrap() error { return e.error }
