package namespaces

import (
	"context"
	"fmt"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
)

// Deleting a namespace also deletes the Roles that let the operator remove its finalizers there. FinalizerGuard
// (the guard) therefore has its own Role and RoleBinding. This file keeps those two alive with a finalizer, and
// releases them when the guard no longer needs them.

// grantFinalizer retains the guard's Role and RoleBinding. RBAC honors both while they are terminating.
const grantFinalizer = "conclave.dev/remove-finalizers"

// grant is the Role and the RoleBinding that give the guard its permissions in one namespace.
type grant struct {
	client  client.Client
	role    *rbacv1.Role
	binding *rbacv1.RoleBinding
}

func readGrant(ctx context.Context, c client.Client, key client.ObjectKey) (*grant, error) {
	g := &grant{client: c, role: &rbacv1.Role{}, binding: &rbacv1.RoleBinding{}}
	if err := c.Get(ctx, key, g.role); err != nil {
		return nil, err
	}
	if err := c.Get(ctx, key, g.binding); err != nil {
		return nil, err
	}
	return g, nil
}

func (g *grant) isTerminating() bool {
	return g.role.DeletionTimestamp != nil || g.binding.DeletionTimestamp != nil
}

// retain adds the finalizer to both objects. It also makes the Role own the binding, which release needs.
func (g *grant) retain(ctx context.Context) error {
	binding := g.binding.DeepCopy()
	controllerutil.AddFinalizer(binding, grantFinalizer)
	blocking := controllerutil.WithBlockOwnerDeletion(true)
	if err := controllerutil.SetOwnerReference(g.role, binding, g.client.Scheme(), blocking); err != nil {
		return err
	}
	if err := g.patch(ctx, g.binding, binding); err != nil {
		return err
	}
	role := g.role.DeepCopy()
	controllerutil.AddFinalizer(role, grantFinalizer)
	return g.patch(ctx, g.role, role)
}

// release removes the finalizer from both objects.
//
// Once either object is gone, the operator may no longer patch the other. A terminating Role would vanish with
// its finalizer, and leave the binding's finalizer in place forever. So release first deletes the Role again, in
// the foreground. The garbage collector then keeps the Role until the binding, which it owns, is gone.
func (g *grant) release(ctx context.Context) error {
	if g.role.DeletionTimestamp != nil && controllerutil.ContainsFinalizer(g.role, grantFinalizer) {
		foreground := client.PropagationPolicy(metav1.DeletePropagationForeground)
		if err := g.client.Delete(ctx, g.role, foreground); err != nil {
			return fmt.Errorf("delete Role %s: %w", g.role.Name, err)
		}
		if err := g.client.Get(ctx, client.ObjectKeyFromObject(g.role), g.role); err != nil {
			return err
		}
		if !controllerutil.ContainsFinalizer(g.role, metav1.FinalizerDeleteDependents) {
			return nil // The namespace controller's own delete request has won. The next sync retries.
		}
	}
	role := g.role.DeepCopy()
	controllerutil.RemoveFinalizer(role, grantFinalizer)
	if err := g.patch(ctx, g.role, role, client.MergeFromWithOptimisticLock{}); err != nil {
		return err
	}
	// This patch has no lock, because the garbage collector may have touched the binding meanwhile.
	binding := g.binding.DeepCopy()
	controllerutil.RemoveFinalizer(binding, grantFinalizer)
	return g.patch(ctx, g.binding, binding)
}

// patch sends the difference between two versions of an object, if there is any.
func (g *grant) patch(ctx context.Context, live, wanted client.Object, options ...client.MergeFromOption) error {
	if equality.Semantic.DeepEqual(live, wanted) {
		return nil
	}
	if err := g.client.Patch(ctx, wanted, client.StrategicMergeFrom(live, options...)); err != nil {
		return fmt.Errorf("change the finalizers of %T %s: %w", live, live.GetName(), err)
	}
	return nil
}
