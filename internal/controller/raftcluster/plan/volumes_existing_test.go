package plan

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// recreatedWorld holds a new RaftCluster and the volumes of an earlier one with three members.
func recreatedWorld(t *testing.T) *world {
	w := settledWorld(t, 3)
	membership := w.membership
	w.forget()
	w.membership = membership
	return w
}

func (w *world) expectOldCluster() {
	w.t.Helper()
	w.expectMembers(w.run(), 3)
	if got := w.Cluster.Status.ClusterID; got != fixture.ClusterID {
		w.t.Errorf("got cluster ID %s, want %s", got, fixture.ClusterID)
	}
	if got := w.memberSteps(); strings.Contains(got, "delete data-") {
		w.t.Errorf("got steps %q, want no deleted PVC", got)
	}
}

func TestExistingClaimsMajoritySuffices(t *testing.T) {
	for _, name := range []string{"data-cfg-0", "data-cfg-1", "data-cfg-2"} {
		t.Run(name+" is lost", func(t *testing.T) {
			w := recreatedWorld(t)
			delete(w.Claims, name)
			w.expectOldCluster()
		})
		t.Run(name+" was bound again", func(t *testing.T) {
			w := recreatedWorld(t)
			delete(w.Claims[name].Annotations, v1.AnnotationClusterID)
			w.expectOldCluster()
		})
	}
}

func TestExistingClaimsAdoptedByAdvice(t *testing.T) {
	w := recreatedWorld(t)
	for _, claim := range w.Claims {
		delete(claim.Annotations, v1.AnnotationClusterID)
	}
	w.run()
	w.expectSteps()
	w.expectMessage(v1.ConditionReady, v1.AnnotationClusterID+"=ID")
	for _, claim := range w.Claims {
		claim.Annotations[v1.AnnotationClusterID] = fixture.ClusterID
	}
	w.expectOldCluster()
}

func TestExistingClaimsUnbound(t *testing.T) {
	type pvc = corev1.PersistentVolumeClaim
	for name, test := range map[string]struct {
		change  func(*pvc)
		stalled bool
	}{
		"left by a failed install": {func(*pvc) {}, false},
		"names a volume":           {func(c *pvc) { c.Spec.VolumeName = "old" }, true},
		"selects a volume":         {func(c *pvc) { c.Spec.Selector = &metav1.LabelSelector{} }, true},
		"restores a snapshot":      {func(c *pvc) { c.Spec.DataSource = &corev1.TypedLocalObjectReference{} }, true},
		"written by a user":        {func(c *pvc) { c.Labels = resources.SelectorLabels("cfg") }, true},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, 3)
			claim := w.addClaim(0)
			claim.Status.Phase = corev1.ClaimPending
			test.change(claim)
			if got := Decide(w.Observed, fixture.Image); got.Stalled != test.stalled {
				t.Errorf("got stalled %v (%v), want %v", got.Stalled, got.Why, test.stalled)
			}
		})
	}
}
