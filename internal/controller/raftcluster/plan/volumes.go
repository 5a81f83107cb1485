package plan

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// ClaimCount returns how many ordinals, from 0, have PVCs that matter to an existing cluster. They
// cover the recorded members, spec.replicas, and the target of the operation.
func ClaimCount(observed *Observed) int32 {
	count := observed.Cluster.Spec.Replicas
	if members, ok := recordedPodCount(observed); ok {
		count = max(count, members)
	}
	if op := observed.Cluster.Status.Operation; op != nil {
		if ordinal, ok := resources.PodOrdinal(observed.Cluster.Name, op.Target); ok {
			count = max(count, ordinal+1)
		}
	}
	return min(count, v1.MaxReplicas)
}

// hasClusterLabel reports whether a PVC has the cluster's label, from the StatefulSet or from a user. The
// operator never deletes any other PVC.
func hasClusterLabel(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return claim.Labels[v1.LabelCluster] == cluster.Name
}

// foreignClaimMessage returns the message for a PVC that lacks the cluster's label.
func foreignClaimMessage(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) string {
	return fmt.Sprintf("volume claim %s doesn't belong to this cluster. Save any data that it holds. Then delete it, or assign it to the cluster with the label %s=%s",
		claim.Name, v1.LabelCluster, cluster.Name)
}

// isRetained reports whether a PVC was retained when its member was removed.
func isRetained(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Annotations[v1.AnnotationRemovedMember] != ""
}

// heldMemberData reports whether a PVC may hold a member's data, and a scale-in hasn't marked it as retained.
// The operator annotates the members' PVCs with the cluster ID once the cluster has had a leader.
func heldMemberData(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Annotations[v1.AnnotationClusterID] != "" && !isRetained(claim)
}

// isMissingOrDeleting reports whether a PVC is missing or being deleted.
func isMissingOrDeleting(claim *corev1.PersistentVolumeClaim) bool {
	return claim == nil || claim.DeletionTimestamp != nil
}

func isBound(claim *corev1.PersistentVolumeClaim) bool {
	return claim.Status.Phase == corev1.ClaimBound
}
