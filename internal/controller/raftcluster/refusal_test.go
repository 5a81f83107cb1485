package raftcluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

var errQuota = errors.New("exceeded quota: no more load balancers")

// A load balancer is beyond the quota. The cluster forms and grows all the same, the status
// tells why clients aren't served by one, and it is made once the quota allows it.
func TestRejectedServiceBlocksNothing(t *testing.T) {
	tier.Long(t)
	c, r, g, passes := memoryCluster(t, 3)
	allowed, asked := false, 0
	r.Client = interceptor.NewClient(c.admin.(client.WithWatch), interceptor.Funcs{
		Apply: func(
			ctx context.Context, c client.WithWatch, object runtime.ApplyConfiguration, opts ...client.ApplyOption,
		) error {
			request := &unstructured.Unstructured{Object: object.(runtime.Unstructured).UnstructuredContent()}
			if !allowed && request.GetKind() == "Service" && request.GetName() == "cfg" {
				asked++
				return apierrors.NewForbidden(corev1.Resource("services"), "cfg", errQuota)
			}
			return c.Apply(ctx, object, opts...)
		},
	})
	now := time.Now()
	r.Now = func() time.Time { return now }
	passes(60)
	c.resize(5)
	passes(60)
	if status := c.resource().Status; status.Voters != 5 {
		t.Errorf("%d members vote, want 5: %+v", status.Voters, status.Conditions)
	}
	stalled := meta.FindStatusCondition(c.resource().Status.Conditions, v1.ConditionStalled)
	if stalled.Reason != v1.ReasonRequestRefused || !strings.Contains(stalled.Message, errQuota.Error()) {
		t.Errorf("unexpected Stalled condition: %+v", stalled)
	}
	if asked != 1 {
		t.Errorf("within a moment it was asked for %d times, want once", asked)
	}
	version := c.resource().ResourceVersion
	now = now.Add(plan.RequeueStalled)
	if passes(60); asked != 2 || c.resource().ResourceVersion != version {
		t.Errorf("a minute later it was asked for %d times, want twice; the status has changed: %v",
			asked, c.resource().ResourceVersion != version)
	}
	allowed, now = true, now.Add(plan.RequeueStalled)
	passes(60)
	c.isSettled(g, 5)
	c.must(c.get(&corev1.Service{}, "cfg"))
}

// failApplies makes each apply of one kind return the error in failure, unless that is nil.
func failApplies(c *fakeCluster, r *Reconciler, kind string, failure *error) {
	r.Client = interceptor.NewClient(c.admin.(client.WithWatch), interceptor.Funcs{
		Apply: func(
			ctx context.Context, c client.WithWatch, object runtime.ApplyConfiguration, opts ...client.ApplyOption,
		) error {
			request := &unstructured.Unstructured{Object: object.(runtime.Unstructured).UnstructuredContent()}
			if *failure != nil && request.GetKind() == kind {
				return *failure
			}
			return c.Apply(ctx, object, opts...)
		},
	})
}

func (c *fakeCluster) conditionMessage(kind string) string {
	return meta.FindStatusCondition(c.resource().Status.Conditions, kind).Message
}

func TestFailingStepShowsItsError(t *testing.T) {
	c, r, _, passes := memoryCluster(t, 1)
	passes(2)
	var failure error = apierrors.NewInternalError(errors.New(`failed calling webhook "services.example.test"`))
	failApplies(c, r, "Service", &failure)
	now := time.Now()
	r.Now = func() time.Time { return now }
	expectError := func(when string, want bool) {
		t.Helper()
		_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(c.resource())})
		if !errors.Is(err, failure) {
			t.Fatalf("%s: Reconcile() = %v, want %v", when, err, failure)
		}
		for _, kind := range []string{v1.ConditionReady, v1.ConditionReconciling} {
			if got := c.conditionMessage(kind); strings.Contains(got, "services.example.test") != want {
				t.Errorf("%s: %s says %q, want the error in it: %t", when, kind, got, want)
			}
		}
	}
	expectError("at the first failure", false)
	now = now.Add(time.Minute)
	expectError("a minute later", true)
	failure = nil
	expectError("after the repair", false)
}

func TestRefusedBudgetNamesItsField(t *testing.T) {
	tier.Long(t)
	c, r, _, passes := memoryCluster(t, 3)
	var refusal error = apierrors.NewForbidden(corev1.Resource("poddisruptionbudgets"), "cfg", errors.New("denied"))
	failApplies(c, r, "PodDisruptionBudget", &refusal)
	passes(5)
	if got := c.conditionMessage(v1.ConditionStalled); !strings.Contains(got, "spec.disruptionBudget.mode") {
		t.Errorf("Stalled says %q, want it to name the field", got)
	}
	cluster := c.resource()
	cluster.Spec.DisruptionBudget.Mode = new(v1.DisruptionBudgetDisabled)
	c.must(c.admin.Update(t.Context(), cluster))
	passes(30)
	if ready := meta.FindStatusCondition(c.resource().Status.Conditions, v1.ConditionReady); ready.Status != "True" {
		t.Errorf("without the budget: got %+v, want a Ready cluster", ready)
	}
}
