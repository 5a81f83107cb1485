package plan

import (
	"cmp"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// HoldsUpgradeSlot reports whether a StatefulSet with LabelUpgrading makes other clusters wait. cluster is the
// RaftCluster of the same name.
//
// The label alone proves nothing: any team can set it, and the operator can't remove it from a paused cluster.
// A failing cluster keeps its slot, because the new image may be the cause.
func HoldsUpgradeSlot(cluster *v1.RaftCluster, set *appsv1.StatefulSet, defaultImage string) bool {
	if !metav1.IsControlledBy(set, cluster) {
		return false
	}
	replicas := ptr.Deref(set.Spec.Replicas, 1)
	isCurrent := set.Status.ObservedGeneration == set.Generation
	// The StatefulSet's status notices a deleted pod before the RaftCluster's does.
	isHealthy := isCurrent && set.Status.ReadyReplicas == replicas &&
		meta.IsStatusConditionTrue(cluster.Status.Conditions, v1.ConditionMembersReady) &&
		meta.IsStatusConditionTrue(cluster.Status.Conditions, v1.ConditionAvailable)
	if !isHealthy {
		return true
	}
	if cluster.Spec.ReconcilePolicy == v1.ReconcilePaused {
		return false
	}
	hasWantedImage := set.Annotations[annotationImage] == cmp.Or(cluster.Spec.Image.Reference, defaultImage)
	isFinished := hasWantedImage && set.Status.UpdatedReplicas == replicas &&
		meta.IsStatusConditionTrue(cluster.Status.Conditions, v1.ConditionMembersUpdated)
	return !isFinished
}
