package raftcluster

import (
	"context"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// mirrored rewrites an applied StatefulSet's image, like an admission policy for a registry mirror.
func mirrored(request runtime.ApplyConfiguration) error {
	fields := request.(runtime.Unstructured).UnstructuredContent()
	containers, found, err := unstructured.NestedSlice(fields, "spec", "template", "spec", "containers")
	if !found || err != nil {
		return err
	}
	containers[0].(map[string]any)["image"] = "mirror.test/conclave:1.0.0"
	return unstructured.SetNestedSlice(fields, containers, "spec", "template", "spec", "containers")
}

// The operator accepts an object that admission has mutated, and continues with other steps.
func TestMutatedObjectIsAppliedOncePerChange(t *testing.T) {
	tier.Long(t)
	admit := func(runtime.ApplyConfiguration) error { return nil }
	for name, test := range map[string]struct {
		admit  func(runtime.ApplyConfiguration) error
		change func(*fakeCluster)
	}{
		"somebody's port comes first": {admit, func(c *fakeCluster) {
			service := &corev1.Service{}
			c.must(c.get(service, "cfg"))
			service.Spec.Ports = slices.Insert(service.Spec.Ports, 0, corev1.ServicePort{
				Name: "theirs", Port: 9000, Protocol: corev1.ProtocolTCP,
			})
			c.must(c.admin.Update(c.t.Context(), service))
		}},
		"admission changes each request": {mirrored, func(*fakeCluster) {}},
	} {
		t.Run(name, func(t *testing.T) {
			c, r, g, passes := memoryCluster(t, 3)
			applied := 0
			r.Client = interceptor.NewClient(c.admin.(client.WithWatch), interceptor.Funcs{
				Apply: func(
					ctx context.Context, c client.WithWatch, object runtime.ApplyConfiguration, opts ...client.ApplyOption,
				) error {
					applied++
					if err := test.admit(object); err != nil {
						return err
					}
					return c.Apply(ctx, object, opts...)
				},
			})
			passes(60)
			c.isSettled(g, 3)
			test.change(c)
			c.resize(5)
			passes(60)
			c.isSettled(g, 5)
			before := applied
			passes(60)
			if applied != before {
				t.Errorf("objects of a cluster at rest are applied %d times", applied-before)
			}
			// What is changed is still put right.
			service := &corev1.Service{}
			c.must(c.get(service, "cfg"))
			service.Spec.Selector = map[string]string{"app": "theirs"}
			c.must(c.admin.Update(t.Context(), service))
			passes(60)
			c.must(c.get(service, "cfg"))
			if service.Spec.Selector[v1.LabelCluster] != "cfg" {
				t.Errorf("the Service selects %v", service.Spec.Selector)
			}
		})
	}
}

func TestForeignServicePortBlocksNothingOnAnAPIServer(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.create(t, e.namespace(t), v1.RaftClusterSpec{})
	c.start()
	c.awaitCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonAllGood)
	service := &corev1.Service{}
	c.must(c.get(service, "cfg"))
	service.Spec.Ports = slices.Insert(service.Spec.Ports, 0, corev1.ServicePort{
		Name: "theirs", Port: 9000, Protocol: corev1.ProtocolTCP,
	})
	c.must(e.admin.Update(t.Context(), service))
	c.resize(5)
	awaitObject(c, &appsv1.StatefulSet{}, "cfg", func(set *appsv1.StatefulSet) bool { return *set.Spec.Replicas == 4 })
	c.must(c.get(service, "cfg"))
	if service.Spec.Ports[0].Name != "theirs" || len(service.Spec.Ports) != 3 {
		t.Errorf("the ports have become %+v", service.Spec.Ports)
	}
}
