package plan

import (
	"fmt"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// ClaimCount returns how many ordinals, from 0, have claims that matter to an existing cluster. They
// cover the recorded members, spec.replicas, and the target of the operation.
func ClaimCount(observed *Observed) int32 {
	names := observed.Cluster.Spec.Replicas
	if members, ok := recordedMembers(observed); ok {
		names = max(names, members)
	}
	if op := observed.Cluster.Status.Operation; op != nil {
		if ordinal, ok := resources.PodOrdinal(observed.Cluster.Name, op.Target); ok {
			names = max(names, ordinal+1)
		}
	}
	return min(names, v1.MaxReplicas)
}

// isOurs reports whether a claim has the cluster's label, from the StatefulSet or from a user. The
// operator never deletes any other claim.
func isOurs(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return claim.Labels[v1.LabelCluster] == cluster.Name
}

// notOurs returns the message for a claim that lacks the cluster's label.
func notOurs(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) string {
	return fmt.Sprintf("volume claim %s doesn't belong to this cluster. Save any data that it holds. Then delete it, or assign it to the cluster with the label %s=%s",
		claim.Name, v1.LabelCluster, cluster.Name)
}
