package raftcluster

import (
	"fmt"
	"reflect"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

func internInput(name, image, volumeSize string) resources.Input {
	cluster := fixture.Cluster(3)
	cluster.Name = name
	cluster.Spec.Storage.Size = *fixture.Quantity(volumeSize)
	return resources.Input{Cluster: cluster, Members: 3, Voters: 3, DefaultImage: image}
}

func claimFromTemplate(in resources.Input) *corev1.PersistentVolumeClaim {
	claim := &resources.StatefulSet(in).Spec.VolumeClaimTemplates[0]
	claim.Status.Capacity = corev1.ResourceList{corev1.ResourceStorage: *fixture.Quantity("8Gi")}
	return claim
}

// asCached returns an object as a cache with the given options stores it.
func asCached[T client.Object](t *testing.T, options cache.Options, object T) T {
	t.Helper()
	var transform func(any) (any, error)
	if _, isCluster := any(object).(*v1.RaftCluster); isCluster {
		transform = options.DefaultTransform
	}
	for kind, settings := range options.ByObject {
		if reflect.TypeOf(kind) == reflect.TypeOf(object) {
			transform = settings.Transform
		}
	}
	if transform == nil {
		t.Fatalf("the cache has no settings for %T", object)
	}
	stored, err := transform(object)
	if err != nil {
		t.Fatal(err)
	}
	return stored.(T)
}

// withConditions returns a RaftCluster whose first message depends on the image, and whose second depends on its name.
func withConditions(in resources.Input) *v1.RaftCluster {
	cluster := in.Cluster.DeepCopy()
	cluster.Status.Conditions = []metav1.Condition{
		{Type: v1.ConditionReady, Status: metav1.ConditionTrue, Reason: "Ready", Message: "It runs " + in.DefaultImage},
		{Type: v1.ConditionStalled, Status: metav1.ConditionFalse, Reason: "False", Message: cluster.Name + "-0 leads"},
	}
	return cluster
}

func TestInterningChangesOnlyManagedFields(t *testing.T) {
	options := CacheOptions(nil)
	var want, got []client.Object
	for _, in := range []resources.Input{
		internInput("a", "example.test/node:1", "1Gi"),
		internInput("b", "example.test/node:1", "1Gi"),
		internInput("a", "example.test/node:2", "2Gi"),
	} {
		for _, object := range []client.Object{
			resources.StatefulSet(in), resources.ClientService(in), resources.PeersService(in), resources.ConfigMap(in),
			resources.ServiceAccount(in), resources.PodDisruptionBudget(in), resources.NetworkPolicy(in),
			claimFromTemplate(in), withConditions(in), &appsv1.StatefulSet{},
		} {
			want = append(want, object.DeepCopyObject().(client.Object))
			object.SetManagedFields([]metav1.ManagedFieldsEntry{{Manager: "kubectl"}})
			got = append(got, asCached(t, options, object))
		}
	}
	// The comparison comes last, so that it also catches a later object that overwrites an earlier one's fields.
	for i := range want {
		if !reflect.DeepEqual(got[i], want[i]) {
			t.Errorf("the cache holds\n%+v\nwant\n%+v", got[i], want[i])
		}
	}
}

func TestCachedObjectsShareEqualFields(t *testing.T) {
	options := CacheOptions(nil)
	a := internInput("a", fixture.Image, "1Gi")
	b := internInput("b", fixture.Image, "1Gi")
	setA := asCached(t, options, resources.StatefulSet(a))
	setB := asCached(t, options, resources.StatefulSet(b))
	serviceA := asCached(t, options, resources.PeersService(a))
	claimA := asCached(t, options, claimFromTemplate(a))
	claimB := asCached(t, options, claimFromTemplate(b))
	ruleA := asCached(t, options, resources.NetworkPolicy(a)).Spec.Ingress[0]
	ruleB := asCached(t, options, resources.NetworkPolicy(b)).Spec.Ingress[0]
	readyA := asCached(t, options, withConditions(a)).Status.Conditions[0]
	readyB := asCached(t, options, withConditions(b)).Status.Conditions[0]
	members := setA.Spec.Selector.MatchLabels
	spread := setA.Spec.Template.Spec.TopologySpreadConstraints[0]
	for field, pair := range map[string][2]any{
		"labels":           {setA.Labels, serviceA.Labels},
		"owner references": {setA.OwnerReferences, serviceA.OwnerReferences},
		"containers":       {setA.Spec.Template.Spec.Containers, setB.Spec.Template.Spec.Containers},
		"storage requests": {claimA.Spec.Resources.Requests, claimB.Spec.Resources.Requests},
		"capacity":         {claimA.Status.Capacity, claimB.Status.Capacity},
		"policy ports":     {ruleA.Ports, ruleB.Ports},
		"peer selector":    {members, ruleA.From[0].PodSelector.MatchLabels},
		"spread selector":  {members, spread.LabelSelector.MatchLabels},
		"messages":         {readyA.Message, readyB.Message},
	} {
		first := reflect.ValueOf(pair[0])
		second := reflect.ValueOf(pair[1])
		if first.Len() == 0 || first.Pointer() != second.Pointer() {
			t.Errorf("the objects don't share their %s: %v and %v", field, first, second)
		}
	}
}

func TestInternPoolIsBounded(t *testing.T) {
	pool := newInternPool()
	for i := range maxInternedValues + 1 {
		intern(pool, map[string]string{"name": fmt.Sprint(i)})
	}
	if size := pool.values.Len(); size != maxInternedValues {
		t.Errorf("the pool holds %d values, want %d", size, maxInternedValues)
	}
}
