package plan

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

func TestHoldsUpgradeSlot(t *testing.T) {
	type edit func(*v1.RaftCluster, *appsv1.StatefulSet)
	falsify := func(condition string) edit {
		return func(c *v1.RaftCluster, _ *appsv1.StatefulSet) {
			meta.FindStatusCondition(c.Status.Conditions, condition).Status = metav1.ConditionFalse
		}
	}
	pause := func(c *v1.RaftCluster, _ *appsv1.StatefulSet) { c.Spec.ReconcilePolicy = v1.ReconcilePaused }
	oldImage := func(_ *v1.RaftCluster, s *appsv1.StatefulSet) { s.Annotations[annotationImage] = "old" }
	halfway := func(_ *v1.RaftCluster, s *appsv1.StatefulSet) { s.Status.UpdatedReplicas = 1 }
	unready := func(_ *v1.RaftCluster, s *appsv1.StatefulSet) { s.Status.ReadyReplicas = 2 }
	unobserved := func(_ *v1.RaftCluster, s *appsv1.StatefulSet) { s.Generation++ }
	otherOwner := func(_ *v1.RaftCluster, s *appsv1.StatefulSet) { s.OwnerReferences[0].UID = "other" }
	for name, test := range map[string]struct {
		edits []edit
		want  bool
	}{
		"just took the slot":             {[]edit{oldImage}, true},
		"just changed its template":      {[]edit{unobserved}, true},
		"between two members":            {[]edit{halfway}, true},
		"not confirmed by the operator":  {[]edit{falsify(v1.ConditionMembersUpdated)}, true},
		"failing":                        {[]edit{unready}, true},
		"paused and failing":             {[]edit{pause, halfway, unready}, true},
		"paused without a quorum":        {[]edit{pause, halfway, falsify(v1.ConditionAvailable)}, true},
		"paused and healthy":             {[]edit{pause, halfway}, false},
		"finished, but somebody's label": {nil, false},
		"another controller's":           {[]edit{otherOwner, unready}, false},
	} {
		cluster := &v1.RaftCluster{ObjectMeta: metav1.ObjectMeta{Name: "cfg", UID: "uid"}}
		for _, kind := range []string{v1.ConditionAvailable, v1.ConditionMembersReady, v1.ConditionMembersUpdated} {
			meta.SetStatusCondition(&cluster.Status.Conditions, metav1.Condition{Type: kind, Status: metav1.ConditionTrue})
		}
		set := &appsv1.StatefulSet{
			ObjectMeta: metav1.ObjectMeta{
				Annotations:     map[string]string{annotationImage: "new"},
				OwnerReferences: []metav1.OwnerReference{resources.OwnerReference(cluster)},
			},
			Spec:   appsv1.StatefulSetSpec{Replicas: new(int32(3))},
			Status: appsv1.StatefulSetStatus{ReadyReplicas: 3, UpdatedReplicas: 3},
		}
		for _, apply := range test.edits {
			apply(cluster, set)
		}
		if got := HoldsUpgradeSlot(cluster, set, "new"); got != test.want {
			t.Errorf("HoldsUpgradeSlot(%s) = %v, want %v", name, got, test.want)
		}
	}
}
