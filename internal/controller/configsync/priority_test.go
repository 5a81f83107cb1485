package configsync

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestResourceHandlerPriorityAtStart(t *testing.T) {
	for observed, want := range map[int64]int{-1: 0, 1: 0, 2: handler.LowPriority} {
		set := &v1.ConfigSet{}
		set.Generation, set.Status.ObservedGeneration = 2, observed
		queue := priorityqueue.New[reconcile.Request]("")
		new(resourceHandler).Create(t.Context(), event.CreateEvent{Object: set, IsInInitialList: true}, queue)
		if _, got, _ := queue.GetWithPriority(); got != want {
			t.Errorf("priority with generation %d of 2 observed = %d, want %d", observed, got, want)
		}
		queue.ShutDown()
	}
}
