package plan

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

// restoredWorld has a new RaftCluster without a status, and objects without owners.
func restoredWorld(t *testing.T) *world {
	w := settledWorld(t, 3)
	w.Cluster.UID, w.Cluster.Status = "11111111-2222-4333-8444-555555555555", v1.RaftClusterStatus{}
	for _, object := range w.Owned {
		object.SetOwnerReferences(nil)
	}
	return w
}

func TestRestoredObjectsAreAdopted(t *testing.T) {
	for interruptedAfter := range len(restoredWorld(t).Owned) {
		w := restoredWorld(t)
		plan := Decide(w.Observed, fixture.Image)
		plan.Step = AdoptObjects{plan.Step.(AdoptObjects).Objects[:interruptedAfter]}
		w.take(plan)
		if plan := w.run(); !plan.Settled || w.Cluster.Status.ClusterID != fixture.ClusterID {
			t.Fatalf("ends with %v as cluster %s", plan.Why, w.Cluster.Status.ClusterID)
		}
		if steps := strings.Join(w.steps, ", "); strings.Contains(steps, "restart") || strings.Contains(steps, "secrets") {
			t.Errorf("steps: %s", steps)
		}
	}
}

func TestAdoptionNeedsLabelsAndMatchingClaims(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*world)
		says   string
	}{
		"no claims": {func(w *world) { clear(w.Claims) }, "no volume claim carries a cluster ID"},
		"another ID": {func(w *world) { w.ConfigMap().Annotations[v1.AnnotationClusterID] = "ffff" },
			"ffff on ConfigMap cfg-config"},
		"mixed claims": {func(w *world) { w.Claims["data-cfg-1"].Annotations[v1.AnnotationClusterID] = "ffff" },
			"ffff on PersistentVolumeClaim data-cfg-1"},
		"no labels": {func(w *world) { w.ConfigMap().Labels = nil },
			"ConfigMap cfg-config already exists and doesn't belong to this RaftCluster"},
		"another owner": {func(w *world) { w.ConfigMap().OwnerReferences = []metav1.OwnerReference{{UID: "x"}} },
			"doesn't belong to this RaftCluster"},
		"being deleted": {func(w *world) { w.ConfigMap().DeletionTimestamp = ptr.To(metav1.Now()) }, "is being deleted"},
		"paused":        {func(w *world) { w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused }, "Paused"},
	} {
		t.Run(name, func(t *testing.T) {
			w := restoredWorld(t)
			test.change(w)
			if plan := Decide(w.Observed, fixture.Image); plan.Step != nil || !strings.Contains(plan.Why.Message, test.says) {
				t.Errorf("step %T, %v; want no step and %q", plan.Step, plan.Why, test.says)
			}
		})
	}
}
