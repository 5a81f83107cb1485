package plan

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/fixture"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// owner is a reference to a RaftCluster named cfg.
func owner(uid types.UID) metav1.OwnerReference {
	return metav1.OwnerReference{APIVersion: "conclave.dev/v1", Kind: "RaftCluster", Name: "cfg", UID: uid}
}

func TestVolumesGoWithTheRaftClusterWhileTheSpecSaysSo(t *testing.T) {
	w := settledWorld(t, 3)
	theirs := metav1.OwnerReference{APIVersion: "example.test/v1", Kind: "Application", Name: "cfg", UID: "theirs"}
	w.Claims["data-cfg-1"].OwnerReferences = []metav1.OwnerReference{theirs}
	w.Cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete
	w.run()
	w.expectSteps("announced data-cfg-0", "tied data-cfg-0", "announced data-cfg-1",
		"tied data-cfg-1", "announced data-cfg-2", "tied data-cfg-2")
	if got := w.Claims["data-cfg-1"].OwnerReferences; !slices.Equal(got,
		[]metav1.OwnerReference{theirs, owner(w.Cluster.UID)}) {
		t.Errorf("claim data-cfg-1 belongs to %+v", got)
	}
	if got := w.message(v1.ConditionVolumesReady); !strings.HasSuffix(got,
		"; deleted with the RaftCluster: data-cfg-0, data-cfg-1, data-cfg-2") {
		t.Errorf("unexpected message: %s", got)
	}
	w.steps = nil
	w.Cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionRetain
	w.run()
	w.expectSteps("free data-cfg-2", "free data-cfg-1", "free data-cfg-0")
	if got := w.Claims["data-cfg-1"].OwnerReferences; !slices.Equal(got, []metav1.OwnerReference{theirs}) {
		t.Errorf("in the end claim data-cfg-1 belongs to %+v", got)
	}
	if got := w.message(v1.ConditionVolumesReady); got != "all 3 volume claims are bound" {
		t.Errorf("in the end it is told: %s", got)
	}
}

// Users rely on this message before they delete a RaftCluster, so other volume problems must not hide it.
func TestOwnedPVCsListedDespiteOtherProblems(t *testing.T) {
	for name, breakIt := range map[string]func(*world){
		"another StorageClass":  func(w *world) { w.Cluster.Spec.Storage.StorageClassName = ptr.To("fast") },
		"a volume that is lost": func(w *world) { w.Claims["data-cfg-1"].Status.Phase = corev1.ClaimLost },
		"a volume that grows":   func(w *world) { w.Claims["data-cfg-1"].Status.Capacity = amount("1Mi") },
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			w.Cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete
			w.run()
			breakIt(w)
			if got := w.message(v1.ConditionVolumesReady); !strings.HasSuffix(got,
				"; deleted with the RaftCluster: data-cfg-0, data-cfg-1, data-cfg-2") {
				t.Errorf("unexpected message: %s", got)
			}
		})
	}
}

func TestReconcilingLastsUntilTheVolumesFollowTheRetention(t *testing.T) {
	w := settledWorld(t, 1)
	w.Cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete
	for _, wanted := range []v1.RetentionPolicy{v1.RetentionDelete, v1.RetentionRetain} {
		w.Cluster.Spec.Storage.Retention.WhenDeleted = wanted
		plan := Decide(w.Observed, fixture.Image)
		w.Cluster.Status = Status(w.Observed, plan)
		w.expectCondition(v1.ConditionReconciling, "True", v1.ReasonSettingRetention)
		w.run()
		w.expectCondition(v1.ConditionReconciling, "False", v1.ReasonSettled)
	}
}

func TestMembersUpdatedAccurateWhileFreeingPVCs(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete
	w.run()
	w.Cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionRetain
	w.Cluster.Spec.Image.Reference = "example.test/conclave:2.0.0"
	w.expectCondition(v1.ConditionReconciling, "True", v1.ReasonSettingRetention)
	w.expectCondition(v1.ConditionMembersUpdated, "Unknown", v1.ReasonNotObserved)
	w.expectCondition(v1.ConditionReady, "Unknown", v1.ReasonNotObserved)
}

func TestUserPVCsOutliveCluster(t *testing.T) {
	for name, change := range map[string]func(*corev1.PersistentVolumeClaim){
		"without the label": func(claim *corev1.PersistentVolumeClaim) { claim.Labels = nil },
		"of a snapshot": func(claim *corev1.PersistentVolumeClaim) {
			claim.Spec.DataSource = &corev1.TypedLocalObjectReference{Kind: "VolumeSnapshot", Name: "before"}
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 3)
			change(w.Claims["data-cfg-0"])
			w.Cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete
			w.run()
			w.expectSteps("announced data-cfg-1", "tied data-cfg-1", "announced data-cfg-2", "tied data-cfg-2")
			change(w.Claims["data-cfg-2"])
			w.run()
			w.expectSteps("announced data-cfg-1", "tied data-cfg-1", "announced data-cfg-2",
				"tied data-cfg-2", "free data-cfg-2")
		})
	}
}

// A claim that carries the cluster's label under a name of its own is somebody's affair.
func TestClaimsThatAreNoMembersKeepTheirOwners(t *testing.T) {
	w := settledWorld(t, 1)
	for name, owners := range map[string][]metav1.OwnerReference{"exports": {owner(w.Cluster.UID)}, "reports": nil} {
		w.Claims[name] = &corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: resources.Labels("cfg"), OwnerReferences: owners},
		}
	}
	w.run()
	w.Cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete
	w.run()
	w.expectSteps("announced data-cfg-0", "tied data-cfg-0")
}

// A user who sets Retain and then deletes a stalled RaftCluster must keep the data.
func TestVolumesAreFreedFirstOfAll(t *testing.T) {
	for name, breakIt := range map[string]func(*world){
		"while objects are to be applied": func(w *world) { w.Cluster.Spec.Pod.Annotations = map[string]string{"a": "b"} },
		"with an invalid spec":            func(w *world) { w.Cluster.Spec.Raft.HeartbeatIntervalMilliseconds = 1_000_000 },
		"beside somebody else's Service":  func(w *world) { w.Owned["*v1.Service/cfg"].SetOwnerReferences(nil) },
		"while there are two cluster IDs": func(w *world) { w.ConfigMap().Annotations[v1.AnnotationClusterID] = "another" },
	} {
		t.Run(name, func(t *testing.T) {
			w := settledWorld(t, 1)
			claim := w.Claims["data-cfg-0"]
			claim.OwnerReferences = []metav1.OwnerReference{owner(w.Cluster.UID)}
			breakIt(w)
			if step := Decide(w.Observed, fixture.Image).Step; step != (OwnClaim{"data-cfg-0", string(claim.UID), ClaimFree}) {
				t.Errorf("the first step is %#v", step)
			}
			w.Cluster.Spec.ReconcilePolicy = v1.ReconcilePaused
			if step := Decide(w.Observed, fixture.Image).Step; step != nil {
				t.Errorf("while paused the step is %#v", step)
			}
		})
	}
}

// Somebody has brought back the claim of a member as a backup had it, with an owner that
// is no more. The garbage collector may come at any moment.
func TestVolumeInUseIsTakenFromAnEarlierRaftCluster(t *testing.T) {
	for wanted, steps := range map[v1.RetentionPolicy][]string{
		v1.RetentionRetain: {"free data-cfg-1"},
		v1.RetentionDelete: {"free data-cfg-1", "announced data-cfg-1", "tied data-cfg-1"},
	} {
		t.Run(string(wanted), func(t *testing.T) {
			w := settledWorld(t, 3)
			w.Cluster.Spec.Storage.Retention.WhenDeleted = wanted
			w.run()
			w.steps = nil
			w.Claims["data-cfg-1"].OwnerReferences = []metav1.OwnerReference{owner("earlier")}
			w.run()
			w.expectSteps(steps...)
		})
	}
}

// An earlier operator made the StatefulSet with whenDeleted: Delete, and kept the volume of a
// member that it removed. The StatefulSet's controller only looks at claims that have a pod.
func TestVolumeWithoutAPodIsTakenFromTheStatefulSetOfAnEarlierOperator(t *testing.T) {
	w := settledWorld(t, 1)
	claim := w.addClaim(1)
	claim.Annotations = map[string]string{v1.AnnotationClusterID: fixture.ClusterID, v1.AnnotationRemovedMember: "1"}
	claim.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(w.StatefulSet(), appsv1.SchemeGroupVersion.WithKind("StatefulSet")),
	}
	w.StatefulSet().
		Spec.PersistentVolumeClaimRetentionPolicy.WhenDeleted = appsv1.DeletePersistentVolumeClaimRetentionPolicyType
	w.run()
	w.expectSteps("apply StatefulSet cfg", "free data-cfg-1") // its controller would take it back before
	if owners := w.Claims["data-cfg-1"].OwnerReferences; len(owners) > 0 {
		t.Errorf("the claim still belongs to %+v", owners)
	}
}

// Both objects that hold the cluster's identity were deleted by hand. The claims belong to
// a RaftCluster that is still there, so nobody deletes them.
func TestOwnedPVCsReusedAfterLossOfObjects(t *testing.T) {
	w := settledWorld(t, 3)
	w.Cluster.Spec.Storage.Retention.WhenDeleted = v1.RetentionDelete
	w.run()
	delete(w.Owned, OwnedKey(&appsv1.StatefulSet{}, "cfg"))
	delete(w.Owned, OwnedKey(&corev1.ConfigMap{}, resources.ConfigMapName("cfg")))
	w.expectMembers(w.run(), 3)
}
