package plan

import (
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file decides whether a RaftCluster may start on PVCs that exist before its ConfigMap and StatefulSet, as
// after a user has deleted and recreated the RaftCluster. Such PVCs may hold the only copy of the data.

// checkExistingClaims returns a blocker unless the RaftCluster may start on the existing PVCs. None may be about
// to disappear, and their cluster IDs must agree. Then one of these must hold:
//
//   - The status has a cluster ID, so this RaftCluster has only lost its objects.
//   - Most members have a PVC with the ID, such as ordinals 0 and 2 of three.
//   - The PVCs look like a complete smaller cluster, such as ordinal 0 alone: no lower ordinal's PVC is missing
//     or retained, and none may hold data without an ID.
//   - No PVC can hold data.
//
// Starting on a part of the PVCs is safe: a member with an empty volume has no vote until a quorum of the old
// members adds it.
func checkExistingClaims(o *Observed) *blocker {
	claims := classifyClaims(o)
	switch {
	case len(claims.disappearing) > 0:
		return waiting(v1.ReasonWaitingForDeletion,
			"volume claims of an earlier cluster are being deleted: %s", strings.Join(claims.disappearing, ", "))
	case len(claims.byID) > 1:
		return stalled(v1.ReasonVolumeOwnershipUnknown,
			"the existing volume claims belong to different clusters: %s. %s", describeIDs(claims.byID), conflictAdvice)
	case o.Cluster.Status.ClusterID != "" || claims.haveMajority(o):
		return nil
	case len(claims.withoutID) > 0:
		return stalled(v1.ReasonVolumeOwnershipUnknown,
			"these existing volume claims may hold data, but have no cluster ID: %s. %s. To start empty instead, give this RaftCluster another name",
			strings.Join(claims.withoutID, ", "), adoptionAdvice)
	case len(claims.withID) > 0 && !hasAllClaims(o):
		return stalled(v1.ReasonVolumeOwnershipUnknown,
			"an earlier cluster of this name left too few usable volume claims: %s. Restore the missing claims, or recover the data from these; see docs/operate/volumes.md",
			strings.Join(claims.withID, ", "))
	case len(claims.withID) == 0 && len(claims.retained) > 0:
		return stalled(v1.ReasonVolumeOwnershipUnknown,
			"only the volume claims of removed members are left of an earlier cluster: %s. Restore its other claims, or give this RaftCluster another name",
			strings.Join(claims.retained, ", "))
	}
	return nil
}

// adoptionAdvice explains to a user how to mark PVCs as one cluster's.
const adoptionAdvice = "To use their data, annotate each claim with " + v1.AnnotationClusterID + "=ID. " +
	`The file "identity" on each volume has the ID; see docs/operate/volumes.md`

// existingClaims holds the names of PVCs, grouped by the state of their data.
type existingClaims struct {
	// disappearing PVCs are being deleted, or soon will be.
	disappearing []string
	// retained PVCs belong to removed members.
	retained []string
	// withoutID PVCs may hold data, but have no cluster ID.
	withoutID []string
	// withID PVCs have a cluster ID.
	withID []string
	// byID describes the PVCs of withID, by cluster ID.
	byID map[string][]string
}

// classifyClaims sorts the observed PVCs into the groups of existingClaims. An empty PVC from a failed install
// is in no group.
func classifyClaims(o *Observed) existingClaims {
	claims := existingClaims{byID: map[string][]string{}}
	for _, name := range sortedNames(o.Claims) {
		claim := o.Claims[name]
		id := claim.Annotations[v1.AnnotationClusterID]
		_, hasOrdinal := resources.ClaimOrdinal(o.Cluster.Name, name)
		// A cluster ID in the status means that this RaftCluster has run before, so its pods may have outlived
		// the StatefulSet.
		inUse := o.Cluster.Status.ClusterID != "" && o.isInUse(claim)
		switch {
		case awaitsGarbageCollection(o.Cluster, claim):
			claims.disappearing = append(claims.disappearing, name)
		case isRetained(claim):
			claims.retained = append(claims.retained, name)
		case claim.DeletionTimestamp != nil && !inUse:
			claims.disappearing = append(claims.disappearing, name)
		case hasOrdinal && id != "":
			claims.withID = append(claims.withID, name)
			claims.byID[id] = append(claims.byID[id], Describe(claim))
		case hasOrdinal && wasNeverBound(o.Cluster, claim):
			// A failed install left it. correctStorageClass replaces it if its class or size is wrong.
		default:
			claims.withoutID = append(claims.withoutID, name)
		}
	}
	return claims
}

// wasNeverBound reports whether a PVC comes from the StatefulSet's template and never had a volume.
func wasNeverBound(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	hasTemplateLabel := claim.Labels[resources.LabelManagedBy] == resources.ManagedBy
	fromTemplate := hasTemplateLabel && claim.Spec.Selector == nil && !isUserProvided(cluster, claim)
	return fromTemplate && claim.Status.Phase == corev1.ClaimPending && claim.Spec.VolumeName == ""
}

// haveMajority reports whether most of the members have a PVC with a cluster ID, and none has a retained PVC.
// The old cluster's size is unknown, so it assumes the larger of spec.replicas and what the ordinals imply.
func (c existingClaims) haveMajority(o *Observed) bool {
	members := impliedPodCount(o)
	for _, name := range c.retained {
		if ordinal, ok := resources.ClaimOrdinal(o.Cluster.Name, name); ok && ordinal < members {
			// A pod would start as the removed member, and replacing it would delete the retained data.
			return false
		}
	}
	return int32(len(c.withID)) >= resources.Quorum(max(members, o.Cluster.Spec.Replicas))
}

// isInUse reports whether a PVC's pod exists and isn't terminating. Without a StatefulSet nothing
// stops that pod, so waiting for the PVC's deletion would never end.
func (o *Observed) isInUse(claim *corev1.PersistentVolumeClaim) bool {
	ordinal, ok := resources.ClaimOrdinal(o.Cluster.Name, claim.Name)
	pod := o.Pods[resources.PodName(o.Cluster.Name, ordinal)]
	return ok && pod != nil && pod.DeletionTimestamp == nil
}

// hasAllClaims reports whether every ordinal up to the highest known member's has a PVC that isn't retained.
func hasAllClaims(o *Observed) bool {
	for ordinal := range impliedPodCount(o) {
		if claim := o.Claims[resources.ClaimName(o.Cluster.Name, ordinal)]; claim == nil || isRetained(claim) {
			return false
		}
	}
	return true
}
