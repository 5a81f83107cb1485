package namespaces

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

const (
	// minSyncInterval is well below the 5 s that Kubernetes waits before it empties a deleted namespace.
	minSyncInterval = 2 * time.Second
	maxSyncInterval = 30 * time.Second
	// pageSize is small, because kubectl apply keeps a copy of the values in the metadata.
	pageSize = 50
)

// finalizedKinds are the users' resources on which the operator puts finalizers.
var finalizedKinds = []string{v1.KindConfigSet, v1.KindConfigChannel}

func isOwnFinalizer(name string) bool {
	return name == v1.FinalizerKeys || name == v1.FinalizerEnvironments || name == v1.FinalizerChannel
}

// FinalizerGuard removes the operator's finalizers from the resources of a deleted namespace.
//
// Kubernetes deletes a namespace's Roles together with its resources, so the controllers can't finish. The chart
// therefore has a second, small Role in each namespace. A ClusterRole would outlast the namespace too, but it would let
// the operator edit the ConfigSets of every tenant.
//
// The guard retains the small Role, with a finalizer, for as long as any resource has a finalizer of the operator.
type FinalizerGuard struct {
	// Client must read from the API server, not from a cache.
	Client     client.WithWatch
	Namespaces []string
	// RoleName names the small Role and its RoleBinding.
	RoleName string
}

// Start runs the guard until ctx ends. It implements manager.Runnable.
func (g *FinalizerGuard) Start(ctx context.Context) error {
	var running sync.WaitGroup
	for _, namespace := range g.Namespaces {
		changed := make(chan struct{}, 1)
		for _, kind := range finalizedKinds {
			watch := func(ctx context.Context) { g.watch(ctx, namespace, kind, changed) }
			running.Go(func() { wait.NonSlidingUntilWithContext(ctx, watch, maxSyncInterval) })
		}
		running.Go(func() { g.run(ctx, namespace, changed) })
	}
	running.Wait()
	return nil
}

// watch signals each change of a resource until the watch ends. Without a watch, run only polls.
func (g *FinalizerGuard) watch(ctx context.Context, namespace, kind string, changed chan<- struct{}) {
	events, err := g.Client.Watch(ctx, metadataList(kind), client.InNamespace(namespace))
	if err != nil {
		return
	}
	defer events.Stop()
	for range events.ResultChan() {
		select {
		case changed <- struct{}{}:
		default:
		}
	}
}

// run syncs one namespace until ctx ends, and then once more. The operator may be stopping for a chart rollback,
// or because this namespace left its list. Both delete the Role, and the next operator wouldn't remove the
// Role's finalizer.
func (g *FinalizerGuard) run(ctx context.Context, namespace string, changed <-chan struct{}) {
	for {
		stopping := ctx.Err() != nil
		if err := g.Sync(context.WithoutCancel(ctx), namespace); err != nil {
			log.FromContext(ctx).Error(err, "Could not guard the finalizers", "namespace", namespace)
		}
		if stopping {
			return
		}
		select {
		case <-ctx.Done():
		case <-changed:
		case <-time.After(maxSyncInterval - minSyncInterval):
		}
		// This second wait limits the rate of syncs during a burst of changes.
		select {
		case <-ctx.Done():
		case <-time.After(minSyncInterval):
		}
	}
}

// Sync keeps a finalizer on the guard's Role and RoleBinding in one namespace for as long as a resource there
// has a finalizer of the operator. If the namespace is terminating and the controllers have lost their
// permissions, it removes the resources' finalizers, and then lets the Role go.
func (g *FinalizerGuard) Sync(ctx context.Context, namespace string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	guardRole, err := readGrant(ctx, g.Client, client.ObjectKey{Namespace: namespace, Name: g.RoleName})
	if apierrors.IsForbidden(err) || apierrors.IsNotFound(err) {
		return nil // The Role is gone.
	}
	if err != nil {
		return err
	}
	resources, err := g.listWithFinalizer(ctx, namespace)
	if err != nil {
		return err
	}
	if len(resources) == 0 {
		return guardRole.release(ctx)
	}
	if !guardRole.isTerminating() {
		return guardRole.retain(ctx)
	}
	var live corev1.Namespace
	if err := g.Client.Get(ctx, client.ObjectKey{Name: namespace}, &live); err != nil {
		return err
	}
	if live.DeletionTimestamp == nil {
		return guardRole.release(ctx) // An admin has deleted only the Role or its binding.
	}
	// The guard's Role doesn't permit listing ConfigExports, so this tests whether the controllers still have
	// their own Role.
	if err := tryList(ctx, g.Client, namespace, &v1.ConfigExport{}); !apierrors.IsForbidden(err) {
		return err // With a nil error, the controllers can still finish by themselves.
	}
	if err := g.removeFinalizers(ctx, resources); err != nil {
		return err
	}
	return guardRole.release(ctx)
}

// listWithFinalizer returns the resources of a namespace that have a finalizer of the operator.
func (g *FinalizerGuard) listWithFinalizer(ctx context.Context, namespace string) ([]client.Object, error) {
	var found []client.Object
	for _, kind := range finalizedKinds {
		next := ""
		for {
			page := metadataList(kind)
			err := g.Client.List(ctx, page, client.InNamespace(namespace), client.Limit(pageSize), client.Continue(next))
			if err != nil && !isMissingCRD(err) {
				return nil, err
			}
			for _, resource := range page.Items {
				if slices.ContainsFunc(resource.Finalizers, isOwnFinalizer) {
					// removeFinalizers needs the kind. It doesn't need the large fields, so drop them to save
					// memory.
					resource.SetGroupVersionKind(v1.GroupVersion.WithKind(kind))
					resource.Annotations = nil
					resource.ManagedFields = nil
					found = append(found, &resource)
				}
			}
			next = page.Continue
			if next == "" {
				break
			}
		}
	}
	return found, nil
}

func (g *FinalizerGuard) removeFinalizers(ctx context.Context, resources []client.Object) error {
	for _, resource := range resources {
		kind := resource.GetObjectKind().GroupVersionKind().Kind
		freed := resource.DeepCopyObject().(client.Object)
		freed.SetFinalizers(slices.DeleteFunc(freed.GetFinalizers(), isOwnFinalizer))
		patch := client.MergeFromWithOptions(resource, client.MergeFromWithOptimisticLock{})
		if err := g.Client.Patch(ctx, freed, patch); client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("remove the finalizer of %s %s: %w", kind, resource.GetName(), err)
		}
		log.FromContext(ctx).Info("Removed a finalizer in a deleted namespace; the store may keep the resource's data",
			"kind", kind, "namespace", resource.GetNamespace(), "name", resource.GetName())
	}
	return nil
}

func metadataList(kind string) *metav1.PartialObjectMetadataList {
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(v1.GroupVersion.WithKind(kind + "List"))
	return list
}
