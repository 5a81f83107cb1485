package raftcluster

import (
	"errors"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// Without a priority in the result, a RaftCluster keeps that of its last event for ever.
func TestStepsGoBeforePollsInTheQueue(t *testing.T) {
	conflict := apierrors.NewConflict(schema.GroupResource{Resource: "statefulsets"}, "cfg", errors.New("changed"))
	for name, c := range map[string]struct {
		next plan.Plan
		err  error
		want int
	}{
		"the next step":           {plan.Plan{RequeueAfter: plan.RequeueAfterStep}, nil, 0},
		"a step after a conflict": {plan.Plan{RequeueAfter: plan.RequeueAfterStep}, conflict, 0},
		"a starting cluster":      {plan.Plan{RequeueAfter: plan.RequeueStarting}, nil, handler.LowPriority},
		"a degraded cluster":      {plan.Plan{RequeueAfter: plan.RequeueDegraded}, nil, handler.LowPriority},
		"a settled cluster":       {plan.Plan{RequeueAfter: plan.RequeueSettled}, nil, handler.LowPriority},
	} {
		got, err := requeueResult(c.next, c.err)
		if err != nil || got.Priority == nil {
			t.Errorf("%s: %+v, %v; want a priority", name, got, err)
		} else if *got.Priority != c.want {
			t.Errorf("%s has the priority %d, want %d", name, *got.Priority, c.want)
		}
	}
}
