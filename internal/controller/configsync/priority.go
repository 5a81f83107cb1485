package configsync

import (
	"context"

	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// resourceHandler enqueues the resources of a controller's own kind.
//
// controller-runtime gives a low priority to the resources that exist when the controller starts, and reconciles them
// only while no other is queued. A resource that was created or edited before the start keeps the normal priority
// here. It would otherwise get no status for as long as the controller is busy.
type resourceHandler struct {
	handler.EnqueueRequestForObject
}

// Create implements handler.EventHandler.
func (h *resourceHandler) Create(
	ctx context.Context, e event.CreateEvent, queue workqueue.TypedRateLimitingInterface[reconcile.Request],
) {
	e.IsInInitialList = e.IsInInitialList && hasObservedSpec(e.Object)
	h.EnqueueRequestForObject.Create(ctx, e, queue)
}

// hasObservedSpec reports whether a resource's status describes its current spec.
func hasObservedSpec(resource client.Object) bool {
	var status v1.SyncStatus
	switch resource := resource.(type) {
	case *v1.ConfigSet:
		status = resource.Status.SyncStatus
	case *v1.ConfigChannel:
		status = resource.Status.SyncStatus
	case *v1.ConfigExport:
		status = resource.Status.SyncStatus
	}
	return status.ObservedGeneration == resource.GetGeneration()
}
