package controller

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
	"github.com/conclave-dev/conclave/internal/controller/plan"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// tokenBytes is the length of a token before it is written in hexadecimal.
const tokenBytes = 32

// createSecrets makes Secrets with a new token each. Create refuses where one
// exists, so no token is ever overwritten.
func (r *Reconciler) createSecrets(ctx context.Context, step plan.CreateSecrets) error {
	for _, name := range step.Names {
		token := make([]byte, tokenBytes)
		if _, err := rand.Read(token); err != nil {
			return fmt.Errorf("draw a token: %w", err)
		}
		secret := resources.TokenSecret(step.Input, name, hex.EncodeToString(token))
		if err := r.Client.Create(ctx, secret, client.FieldOwner(FieldManager)); err != nil {
			return fmt.Errorf("create Secret %s: %w", name, err)
		}
	}
	return nil
}

func (r *Reconciler) applyObjects(ctx context.Context, o *plan.Observed, step plan.ApplyObjects) error {
	for _, object := range step.Objects {
		err := r.apply(ctx, o, object, o.Owned[plan.OwnedKey(object, object.GetName())])
		if refused(err) && plan.IsClientService(o.Cluster, object) {
			err = &serviceRefusal{err, plan.AppliedHash(object)}
		}
		if err != nil {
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

// apply sends an object by server-side apply. It is refused when the object has
// been replaced by another since it was observed and, for ConfigMaps, Secrets and the
// StatefulSet, when it has changed at all: an old view must bring back neither an
// earlier initial state nor an earlier number of pods nor an earlier certificate.
//
// What comes of it may be something else: admission may change each request, and others
// may have put items of their own between those of a list. That is remembered, or it
// would be applied again for ever, and nothing else would be done.
func (r *Reconciler) apply(ctx context.Context, o *plan.Observed, object, live client.Object) error {
	request := &unstructured.Unstructured{Object: plan.Content(object)}
	if live != nil {
		request.SetUID(live.GetUID())
		switch object.(type) {
		case *corev1.ConfigMap, *corev1.Secret, *appsv1.StatefulSet:
			request.SetResourceVersion(live.GetResourceVersion())
		}
	}
	if err := r.Client.Apply(ctx, client.ApplyConfigurationFromUnstructured(request), client.FieldOwner(FieldManager), client.ForceOwnership); err != nil {
		return err
	}
	if !plan.IsUpToDate(object, request) {
		result := plan.ApplyResult{Hash: plan.AppliedHash(object), Version: request.GetResourceVersion()}
		r.memory.applyResults.note(client.ObjectKeyFromObject(o.Cluster), request.GetUID(), result)
	}
	return nil
}

// deleteObjects deletes the very objects that were observed, and no others that
// have taken their names since.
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
		r.record(o.Cluster, plan.AdoptionEvent(adopted))
	}
	return nil
}

// guardEvictions updates the budget's guard and reports whether it needs another
// pass soon: no Kubernetes event announces that a voter is back in touch. A failure
// must not delay the pass's step, so it is only logged.
func (r *Reconciler) guardEvictions(ctx context.Context, o *plan.Observed, next plan.Plan) bool {
	budget := plan.GuardedBudget(o, next)
	if budget == nil {
		return o.GuardsEvictions()
	}
	if err := r.apply(ctx, o, budget, o.Owned[plan.OwnedKey(budget, budget.Name)]); err != nil {
		ctrl.LoggerFrom(ctx).Error(err, "Could not update the disruption budget")
	}
	return true
}

// deleteUnchanged deletes the very object that was observed, if it is still what it was
// then.
func (r *Reconciler) deleteUnchanged(ctx context.Context, object client.Object) error {
	uid, version := object.GetUID(), object.GetResourceVersion()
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

// storeCertificates writes the authorities, then what they issued. What exists is
// changed only if it is as it was observed, and made only if nothing is there: two
// operators can't mix what each of them issued.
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

// serviceRefusal is the API server's answer to a Service with a hash.
type serviceRefusal struct {
	error
	hash string
}

func (e *serviceRefusal) Unwrap() error { return e.error }
