package raftcluster

import (
	"errors"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

func TestUpgradeSlotTakenSinceObservation(t *testing.T) {
	c, r, _, passes := memoryCluster(t, 3)
	passes(20)
	r.DefaultImage = "example.test/conclave:next"
	r.upgrades.limit = 1
	observed, err := r.observe(t.Context(), client.ObjectKeyFromObject(c.resource()))
	c.must(err)
	next := plan.Decide(observed, r.DefaultImage)
	step, ok := next.Step.(plan.TakeUpgradeSlot)
	if !ok {
		t.Fatalf("got step %T (%v), want TakeUpgradeSlot", next.Step, next.Why)
	}

	other := step.Set.DeepCopyObject().(*appsv1.StatefulSet)
	other.Namespace = "other"
	owner := &v1.RaftCluster{ObjectMeta: metaOf("other", c.name)}
	c.must(c.admin.Create(t.Context(), owner))
	other.OwnerReferences[0].UID = owner.UID
	c.must(c.admin.Create(t.Context(), other))
	if err := r.act(t.Context(), observed, next); !errors.Is(err, errOutdated) {
		t.Fatalf("act: got %v, want %v", err, errOutdated)
	}
	passes(2)
	c.awaitCondition(v1.ConditionReady, metav1.ConditionTrue, v1.ReasonUpgradePending)

	// The StatefulSet keeps its labels and its controller, but holds no slot without a RaftCluster.
	c.must(c.admin.Delete(t.Context(), owner))
	passes(2)
	var set appsv1.StatefulSet
	c.must(c.get(&set, c.name))
	if got := set.Spec.Template.Spec.Containers[0].Image; got != r.DefaultImage {
		t.Errorf("got image %s, want %s", got, r.DefaultImage)
	}
}
