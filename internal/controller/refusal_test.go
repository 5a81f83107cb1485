package controller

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
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/plan"
	"github.com/conclave-dev/conclave/test/tier"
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
