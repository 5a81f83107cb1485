package plan

import (
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
)

func TestStatefulSetToRecreateOnlyForRefusedPVC(t *testing.T) {
	w := settledWorld(t, 3)
	expect := func(when string, want bool) {
		t.Helper()
		o := w.copied()
		if got := StatefulSetToRecreate(o, Decide(o, fixture.Image)) != nil; got != want {
			t.Errorf("%s: got %v, want %v", when, got, want)
		}
	}
	w.Cluster.Spec.InheritedMetadata.Labels = map[string]string{"team": "pay"}
	w.run()
	expect("all PVCs exist", false)
	delete(w.Pods, "cfg-2")
	delete(w.Claims, "data-cfg-2")
	expect("a PVC is missing", false)
	w.Warnings = map[string]string{"cfg-2": "the label team is required"}
	expect("a PVC is refused", true)
	w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused
	expect("paused", false)
}
