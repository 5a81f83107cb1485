package raftcluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// volumes simulates the provisioner and the kubelets: each call advances an expansion by one stage. It fails the
// test if the provisioner has to expand two volumes at once.
func (c *fakeCluster) volumes() {
	c.t.Helper()
	var claims corev1.PersistentVolumeClaimList
	c.must(c.admin.List(c.t.Context(), &claims, client.InNamespace(c.namespace)))
	var under []string
	for i := range claims.Items {
		claim := &claims.Items[i]
		before := claim.DeepCopy()
		switch {
		case claim.Status.Capacity == nil:
			fixture.FinishResize(claim)
		case plan.IsExpanding(claim) && waitsForNode(claim):
			fixture.FinishResize(claim)
		case plan.IsExpanding(claim):
			under = append(under, claim.Name)
			fixture.AwaitNodeResize(claim)
		default:
			continue
		}
		c.must(c.admin.Status().Patch(c.t.Context(), claim, client.MergeFrom(before)))
	}
	if len(under) > 1 {
		c.t.Fatalf("%v grow at a time", under)
	}
}

// enlarge asks for larger volumes.
func (c *fakeCluster) enlarge(size string) {
	c.t.Helper()
	cluster := c.resource()
	before := cluster.DeepCopy()
	cluster.Spec.Storage.Size = resource.MustParse(size)
	cluster.Generation++ // as an API server would
	c.must(c.admin.Patch(c.t.Context(), cluster, client.MergeFrom(before)))
}

// sizes are what the volumes have, in the order of their claims' names.
func (c *fakeCluster) sizes() string {
	c.t.Helper()
	var claims corev1.PersistentVolumeClaimList
	c.must(c.admin.List(c.t.Context(), &claims, client.InNamespace(c.namespace)))
	var sizes []string
	for _, claim := range claims.Items {
		sizes = append(sizes, claim.Status.Capacity.Storage().String())
	}
	return strings.Join(sizes, " ")
}

func TestVolumesGrowDespiteFaultsOfEveryCall(t *testing.T) {
	tier.Long(t)
	for seed := range uint64(2) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			cluster := fixture.Cluster(3)
			cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled // the client in memory can't apply one
			api := apiInMemory(t, cluster)
			f := &faults{random: rand.New(rand.NewPCG(seed, 2)), seen: map[string]client.Object{}}
			members := &fakeMembers{}
			c := &fakeCluster{
				t:           t,
				environment: &environment{admin: api, members: members},
				namespace:   cluster.Namespace,
				name:        cluster.Name,
			}
			r := &Reconciler{
				Client: f.client(api, true), Live: f.client(api, false), Members: faultyMembers{members, f},
				Events: &events.FakeRecorder{}, DefaultImage: fixture.Image,
				signingKeys: keySource{last: publishedKeys()},
			}
			g := &group{}
			passes := func(oneIn int) {
				f.oneIn = oneIn
				for range 80 {
					_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(cluster)})
					if err != nil && f.oneIn == 0 {
						t.Fatal(err)
					}
					c.checkVoters(g)
					if c.get(&appsv1.StatefulSet{}, c.name) == nil {
						c.simulate(g)
						c.volumes()
					}
				}
			}
			passes(0)
			c.enlarge("2Gi")
			passes(6)
			c.resize(5)
			c.enlarge("3Gi")
			passes(6)
			passes(0)
			c.isSettled(g, 5)
			if got := c.sizes(); got != "3Gi 3Gi 3Gi 3Gi 3Gi" {
				t.Errorf("the volumes have %s", got)
			}
			if f.injected < 50 {
				t.Errorf("only %d calls failed", f.injected)
			}
		})
	}
}

// The class of the volumes doesn't let them grow, until somebody changes that.
func TestRejectedExpansionBlocksNothing(t *testing.T) {
	tier.Long(t)
	const words = "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize"
	cluster := fixture.Cluster(3)
	cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled // the client in memory can't apply one
	api := apiInMemory(t, cluster)
	allowed, tries := false, 0
	strict := interceptor.NewClient(api, interceptor.Funcs{
		Patch: func(
			ctx context.Context, c client.WithWatch, object client.Object, patch client.Patch, opts ...client.PatchOption,
		) error {
			if claim, ok := object.(*corev1.PersistentVolumeClaim); ok &&
				claim.Spec.Resources.Requests.Storage().String() == "2Gi" && claim.Status.Capacity.Storage().String() == "1Gi" {
				tries++
				if !allowed {
					return apierrors.NewForbidden(schema.GroupResource{Resource: "persistentvolumeclaims"},
						claim.Name, errors.New(words))
				}
			}
			return c.Patch(ctx, object, patch, opts...)
		},
	})
	members, now := &fakeMembers{}, time.Now()
	c := &fakeCluster{
		t:           t,
		environment: &environment{admin: api, members: members},
		namespace:   cluster.Namespace,
		name:        cluster.Name,
	}
	r := &Reconciler{
		Client:       strict,
		Live:         api,
		Members:      members,
		Events:       &events.FakeRecorder{},
		DefaultImage: fixture.Image,
		signingKeys:  keySource{last: publishedKeys()},
		Now:          func() time.Time { return now },
	}
	g := &group{}
	passes := func() {
		for range 60 {
			_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(cluster)})
			c.must(err)
			if c.get(&appsv1.StatefulSet{}, c.name) == nil {
				c.simulate(g)
				c.volumes()
			}
		}
	}
	passes()
	c.enlarge("2Gi")
	passes()
	conditions := c.resource().Status.Conditions
	told := meta.FindStatusCondition(conditions, v1.ConditionVolumesReady)
	want := "the API server refused to expand claim data-cfg-0, data-cfg-1, data-cfg-2 to 2Gi: " + words
	if told.Status != metav1.ConditionFalse || told.Reason != v1.ReasonVolumeExpansionRefused || told.Message != want {
		t.Errorf("unexpected condition %+v", told)
	}
	if meta.IsStatusConditionTrue(conditions, v1.ConditionStalled) || tries != 3 {
		t.Errorf("asked %d times for three claims, with conditions %+v", tries, conditions)
	}
	before := c.resource().ResourceVersion
	now = now.Add(plan.RequeueStalled)
	passes()
	if tries != 6 || c.resource().ResourceVersion != before {
		t.Errorf("asked %d times in two minutes, and the status has changed meanwhile: %t",
			tries, c.resource().ResourceVersion != before)
	}

	c.resize(5)
	passes()
	c.isSettled(g, 5)
	if got := slices.Repeat([]string{"1Gi"}, 5); c.sizes() != strings.Join(got, " ") {
		t.Errorf("the volumes have %s", c.sizes())
	}

	allowed, now = true, now.Add(plan.RequeueStalled)
	passes()
	c.isSettled(g, 5)
	told = meta.FindStatusCondition(c.resource().Status.Conditions, v1.ConditionVolumesReady)
	if c.sizes() != "2Gi 2Gi 2Gi 2Gi 2Gi" || told.Reason != v1.ReasonAllVolumesBound {
		t.Errorf("once it is allowed the volumes have %s, and %+v is told", c.sizes(), told)
	}
}
