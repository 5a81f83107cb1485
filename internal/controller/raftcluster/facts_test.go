package raftcluster

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// The fake members and the tests' checks don't borrow these facts from package plan,
// so that a mistake there can't hide itself.

const (
	roleLeader  = "Leader"
	roleVoter   = "Voter"
	roleLearner = "Learner"

	serviceDrainTime = 5 * time.Second
)

func podImage(pod *corev1.Pod) string { return pod.Spec.Containers[0].Image }

func isLeftOver(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Annotations[v1.AnnotationRemovedMember] != ""
}

func isTied(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return slices.ContainsFunc(claim.OwnerReferences, func(owner metav1.OwnerReference) bool {
		return owner.UID == cluster.UID
	})
}

func goesWithCluster(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return cluster.Spec.Storage.Retention.WhenDeleted == v1.RetentionDelete &&
		claim.Labels[v1.LabelCluster] == cluster.Name && claim.Spec.DataSource == nil && claim.Spec.DataSourceRef == nil
}

func waitsForNode(claim *corev1.PersistentVolumeClaim) bool {
	return slices.ContainsFunc(claim.Status.Conditions, func(c corev1.PersistentVolumeClaimCondition) bool {
		return c.Type == corev1.PersistentVolumeClaimFileSystemResizePending && c.Status == corev1.ConditionTrue
	})
}
