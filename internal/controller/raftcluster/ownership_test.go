package raftcluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A user's PVC may have only the cluster label. After its member's removal, only a list finds it. If the cached
// list differed from the live one, the PVC would never be freed, and live reads would confirm no plan.
func TestCacheHoldsAllThatIsListed(t *testing.T) {
	for kind, held := range CacheOptions(nil).ByObject {
		switch kind.(type) {
		case *corev1.Pod, *corev1.PersistentVolumeClaim:
			if !held.Label.Matches(labels.Set(selector(fixture.Cluster(3)))) {
				t.Errorf("the cache leaves out some of %T: it holds those of %q", kind, held.Label)
			}
		}
	}
}

func TestStaleObservationAddsNoPVCOwner(t *testing.T) {
	c, r, _, passes := memoryCluster(t, 3)
	passes(tier.ShortSize(20, 60))
	retain := func(policy v1.RetentionPolicy) {
		cluster := c.resource()
		cluster.Spec.Storage.Retention.WhenDeleted = policy
		c.must(c.admin.Update(t.Context(), cluster))
	}
	retain(v1.RetentionDelete)
	passes(1) // the claim is announced
	view, err := r.observe(t.Context(), client.ObjectKeyFromObject(c.resource()))
	c.must(err)
	next := plan.Decide(view, fixture.Image)
	if step, ok := next.Step.(plan.OwnClaim); !ok || step.To != plan.ClaimTied {
		t.Fatalf("the plan is %T %v", next.Step, next.Why)
	}
	retain(v1.RetentionRetain)
	if err := r.act(t.Context(), view, next); !errors.Is(err, errOutdated) {
		t.Errorf("acting after a change of mind gives %v", err)
	}
	if got := c.tied(); got != "" {
		t.Errorf("%s would go with the RaftCluster", got)
	}
}

// tied names the claims that belong to the resource.
func (c *fakeCluster) tied() string {
	c.t.Helper()
	var claims corev1.PersistentVolumeClaimList
	c.must(c.admin.List(c.t.Context(), &claims, client.InNamespace(c.namespace)))
	var names []string
	for i := range claims.Items {
		if isTied(c.resource(), &claims.Items[i]) {
			names = append(names, claims.Items[i].Name)
		}
	}
	return strings.Join(names, " ")
}

// On a real API server, with the operator's own rights.
func TestVolumesFollowTheRetentionOnAnAPIServer(t *testing.T) {
	tier.CI(t)
	e := apiServer(t)
	c := e.ready(t)
	for _, test := range []struct {
		policy v1.RetentionPolicy
		want   string
	}{{v1.RetentionDelete, "data-cfg-0 data-cfg-1 data-cfg-2"}, {v1.RetentionRetain, ""}} {
		before := c.resource()
		after := before.DeepCopy()
		after.Spec.Storage.Retention.WhenDeleted = test.policy
		c.must(e.admin.Patch(t.Context(), after, client.MergeFrom(before)))
		eventually(t, func() string {
			if got := c.tied(); got != test.want {
				return fmt.Sprintf("with %s %q go with the RaftCluster", test.policy, got)
			}
			return ""
		})
		c.awaitCondition(v1.ConditionReconciling, metav1.ConditionFalse, v1.ReasonSettled)
	}
	if refused := e.refused.Load(); refused != nil {
		t.Error(*refused)
	}
}

// Somebody deletes the StatefulSet of a RaftCluster whose volumes are to go with it. The
// RaftCluster is still there, and so is its data.
func TestStatefulSetDeletionKeepsVolumes(t *testing.T) {
	cluster := fixture.Cluster(3)
	cluster.Spec.NetworkPolicy.Mode = v1.NetworkPolicyDisabled // the client in memory can't apply one
	cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete
	cluster.Spec.Image.Reference = fixture.Image
	api := apiInMemory(t, cluster)
	w := newWalk(t, &environment{admin: api}, cluster, 1, inMemory(api))
	w.converge(3)
	before := w.voterState().claims
	set := &appsv1.StatefulSet{}
	w.must(w.get(set, w.name))
	w.deleteThisSet(set, false)
	w.run(10)
	w.converge(3)
	if after := w.voterState().claims; !slices.Equal(before, after) {
		w.fail("the volumes of %v have become those of %v", before, after)
	}
}
