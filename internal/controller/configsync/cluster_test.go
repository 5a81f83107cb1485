package configsync

import (
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/event"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/feature"
)

func TestAdmitAwaitsTheDeclaredRules(t *testing.T) {
	waiting := &v1.RaftCluster{Status: v1.RaftClusterStatus{
		ClusterID: "1", Store: &v1.StoreStatus{FeatureLevel: feature.MinLevel}, Access: &v1.AccessStatus{AwaitsRules: true},
	}}
	ready := waiting.DeepCopy()
	ready.Status.Access.AwaitsRules = false
	for cluster, want := range map[*v1.RaftCluster]string{waiting: v1.ReasonStoreUnavailable, ready: ""} {
		got := admit(cluster, "")
		if got.Reason != want {
			t.Errorf("admit with %+v: got %+v, want the reason %q", cluster.Status.Access, got, want)
		}
	}
	if !affectsResources.Update(event.TypedUpdateEvent[*v1.RaftCluster]{ObjectOld: waiting, ObjectNew: ready}) {
		t.Error("the end of the wait starts no reconcile")
	}
}
