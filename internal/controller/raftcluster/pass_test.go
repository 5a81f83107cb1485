package raftcluster

import (
	"encoding/json"
	"errors"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// publishedKeys returns a read of the signing keys that never gets old, for an operator that can't read them.
func publishedKeys() plan.KeySetRead {
	keys, err := plan.NewKeySet("issuer", []json.RawMessage{[]byte(`{"kid":"a"}`)}, time.Now())
	if err != nil {
		panic(err)
	}
	return plan.KeySetRead{KeySet: keys, Tried: time.Now().AddDate(100, 0, 0)}
}

// reconciler makes one whose passes a test calls itself. It reads live.
func (c *fakeCluster) reconciler() *Reconciler {
	return &Reconciler{
		Client:       c.admin,
		Live:         c.admin,
		Members:      c.members,
		Events:       events.NewFakeRecorder(100),
		DefaultImage: fixture.Image,
		signingKeys:  keySource{last: publishedKeys()},
	}
}

func TestStaleObservationRestartsNoPod(t *testing.T) {
	c, r, _, passes := memoryCluster(t, 3)
	passes(tier.ShortSize(20, 60))
	view, err := r.observe(t.Context(), client.ObjectKeyFromObject(c.resource()))
	c.must(err)
	// The view says that the pods are outdated and all there.
	set := view.StatefulSet().DeepCopy()
	set.Status.UpdateRevision = "revision-2"
	view.Owned[plan.OwnedKey(set, "cfg")] = set
	next := plan.Decide(view, fixture.Image)
	restart, ok := next.Step.(plan.RestartPod)
	if !ok || restart.Name != "cfg-1" || restart.UID != string(view.Pods["cfg-1"].UID) {
		t.Fatalf("the plan is %T %v %v", next.Step, next.Step, next.Why)
	}
	refused := func(why string) {
		t.Helper()
		if err := r.act(t.Context(), view, next); !errors.Is(err, errOutdated) {
			t.Errorf("acting %s gives %v", why, err)
		}
	}
	refused("on a view with another StatefulSet")
	c.roll("revision-2")
	c.must(c.admin.Delete(t.Context(), named(&corev1.Pod{}, c.resource(), "cfg-2")))
	refused("while another pod is away")
	c.makePod(set, 2)
	c.must(c.admin.Delete(t.Context(), named(&corev1.Pod{}, c.resource(), "cfg-1")))
	live := set.DeepCopy()
	live.Status.UpdateRevision = "revision-1"
	c.makePod(live, 1)
	refused("on a pod that has been made anew")
	c.must(c.get(&corev1.Pod{}, "cfg-1"))
}

// memoryCluster returns a cluster on an in-memory API server, an operator, the Raft group, and a function that
// runs a number of reconciles with simulation steps in between.
func memoryCluster(t *testing.T, replicas int32) (*fakeCluster, *Reconciler, *group, func(times int)) {
	t.Helper()
	cluster := fixture.Cluster(replicas)
	cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled // the client in memory can't apply one
	api, members := apiInMemory(t, cluster), &fakeMembers{}
	c := &fakeCluster{
		t:           t,
		environment: &environment{admin: api, members: members},
		namespace:   cluster.Namespace,
		name:        cluster.Name,
	}
	r, g := c.reconciler(), &group{}
	r.Events = &events.FakeRecorder{} // which keeps none
	return c, r, g, func(times int) {
		t.Helper()
		for range times {
			_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: client.ObjectKeyFromObject(cluster)})
			c.must(err)
			if c.get(&appsv1.StatefulSet{}, c.name) == nil {
				c.simulate(g)
			}
		}
	}
}

func TestResourceThatIsBeingDeletedIsLeftToTheGarbageCollector(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.ready(t)
	cluster := c.resource()
	before := cluster.DeepCopy()
	cluster.Finalizers = []string{"test.example/hold"}
	c.must(e.admin.Patch(t.Context(), cluster, client.MergeFrom(before)))
	c.must(e.admin.Delete(t.Context(), cluster))
	// The shared operator may see the Service's deletion before the RaftCluster's, and recreate the Service.
	// This reconcile sees both.
	eventually(t, func() string {
		c.must(client.IgnoreNotFound(e.admin.Delete(t.Context(), named(&corev1.Service{}, cluster, "cfg"))))
		if _, err := c.reconciler().Reconcile(t.Context(),
			ctrl.Request{NamespacedName: client.ObjectKeyFromObject(cluster)}); err != nil {
			return err.Error()
		}
		if err := c.get(&corev1.Service{}, "cfg"); !apierrors.IsNotFound(err) {
			return "the Service came back"
		}
		return ""
	})
}

// settledObservation is the original of observeSettled's copies. Making it takes 20 reconciles.
var settledObservation struct {
	sync.Mutex
	observed *plan.Observed
}

// observeSettled returns an observation of a healthy cluster of three members. The caller may edit it.
func observeSettled(t *testing.T) *plan.Observed {
	t.Helper()
	settledObservation.Lock()
	defer settledObservation.Unlock()
	if settledObservation.observed == nil {
		settledObservation.observed = settleAndObserve(t)
	}
	return fixture.DeepCopy(settledObservation.observed)
}

// settleAndObserve reconciles a new cluster of three members until it is at rest, and observes it.
func settleAndObserve(t *testing.T) *plan.Observed {
	t.Helper()
	c, r, _, passes := memoryCluster(t, 3)
	passes(20)
	o, err := r.observe(t.Context(), client.ObjectKeyFromObject(c.resource()))
	c.must(err)
	if next := plan.Decide(o, fixture.Image); !next.Settled {
		t.Fatalf("the cluster has not settled: %v", next.Why)
	}
	return o
}
