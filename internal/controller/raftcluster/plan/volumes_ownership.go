package plan

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// This file decides which PVCs get an owner reference to the RaftCluster, and so are
// deleted with it. The StatefulSet never owns a PVC.
//
// If the StatefulSet owned the PVCs, deleting only the StatefulSet would erase a live cluster's data. The operator
// could instead delete the PVCs itself, with a finalizer on the RaftCluster. But that finalizer would block the
// deletion of the namespace while the operator is down.

// Ownership says whether a PVC is deleted with the RaftCluster.
type Ownership string

// A PVC goes through these states in order.
const (
	// ClaimFree outlives the RaftCluster.
	ClaimFree Ownership = "free"
	// ClaimAnnounced has AnnotationGoesWith, with the RaftCluster's UID, but no owner reference yet.
	//
	// This state guards against a delayed request to add the owner, such as from an operator that was frozen. If the
	// user has switched to Retain meanwhile, the operator has removed the annotation. That changed the PVC's resource
	// version, so the delayed request fails.
	//
	// One race remains. If the policy is still Delete, and the user runs "kubectl delete --cascade=orphan" to keep the
	// PVCs, a delayed request can add the deleted RaftCluster as owner. Kubernetes then deletes the PVC.
	ClaimAnnounced Ownership = "announced"
	// ClaimTied has the annotation and the owner reference.
	ClaimTied Ownership = "tied"
)

// shouldDeleteWithCluster reports whether a PVC should be deleted with the RaftCluster. A PVC that a
// user provided always stays, whatever the spec says.
func shouldDeleteWithCluster(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return cluster.Spec.Storage.Retention.WhenDeleted == v1.RetentionDelete && !isUserProvided(cluster, claim)
}

// isOwnedByCluster reports whether a PVC has an owner reference to this RaftCluster.
func isOwnedByCluster(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return slices.ContainsFunc(claim.OwnerReferences, func(owner metav1.OwnerReference) bool {
		return owner.UID == cluster.UID
	})
}

// belongsToEarlierCluster reports whether a PVC belongs to an earlier RaftCluster of the same name.
// The garbage collector deletes it, unless it has another owner.
func belongsToEarlierCluster(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return slices.ContainsFunc(claim.OwnerReferences, func(owner metav1.OwnerReference) bool {
		return owner.UID != cluster.UID && refersToClusterName(&owner, cluster)
	})
}

// awaitsGarbageCollection reports whether the garbage collector is about to delete a PVC because its owners
// are gone. The caller has checked that the cluster has no StatefulSet.
func awaitsGarbageCollection(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return !isOwnedByCluster(cluster, claim) && (ownedByStatefulSet(claim) || belongsToEarlierCluster(cluster, claim))
}

// hasObsoleteStatefulSetOwner reports whether the StatefulSet still owns a PVC although its retention
// policy is now Retain. An older operator set up that ownership. The StatefulSet controller removes it only
// from PVCs that have a pod, so the operator must free the rest.
func hasObsoleteStatefulSetOwner(o *Observed, claim *corev1.PersistentVolumeClaim) bool {
	set := o.StatefulSet()
	if set == nil || !metav1.IsControlledBy(set, o.Cluster) {
		return false
	}
	policy := set.Spec.PersistentVolumeClaimRetentionPolicy
	if policy == nil || policy.WhenDeleted != appsv1.RetainPersistentVolumeClaimRetentionPolicyType {
		return false
	}
	return slices.ContainsFunc(claim.OwnerReferences, func(owner metav1.OwnerReference) bool {
		return isStatefulSetOf(o.Cluster, &owner)
	})
}

func isStatefulSetOf(cluster *v1.RaftCluster, owner *metav1.OwnerReference) bool {
	return owner.Kind == "StatefulSet" && owner.APIVersion == appsv1.SchemeGroupVersion.String() &&
		owner.Name == cluster.Name
}

// memberClaims returns the sorted names of the PVCs of current and former members, except those
// that are being deleted.
func memberClaims(o *Observed) []string {
	return slices.DeleteFunc(sortedNames(o.Claims), func(name string) bool {
		_, hasOrdinal := resources.ClaimOrdinal(o.Cluster.Name, name)
		return !hasOrdinal || o.Claims[name].DeletionTimestamp != nil
	})
}

// removeWrongClaimOwner returns the step that frees the next PVC from a wrong owner: this RaftCluster although the PVC
// should stay, an earlier RaftCluster of the same name, or the StatefulSet. It comes before all other work,
// because the owner's deletion could destroy the data at any moment.
//
// PVCs are freed from the highest ordinal down, and owned from the lowest up. So if the RaftCluster is deleted
// halfway, the PVC of ordinal 0 goes with it, and a later RaftCluster sees the gap. If only that PVC remained
// instead, it would look like a complete cluster of one member.
func removeWrongClaimOwner(o *Observed) (Step, explanation) {
	for _, name := range slices.Backward(memberClaims(o)) {
		claim := o.Claims[name]
		if hasWrongOwner(o, claim) {
			step := OwnClaim{Name: name, UID: string(claim.UID), To: ClaimFree}
			return step, step.info(o).why
		}
	}
	return nil, explanation{}
}

// hasWrongOwner reports whether a PVC has, or is about to get, an owner with which it must not be deleted.
func hasWrongOwner(o *Observed, claim *corev1.PersistentVolumeClaim) bool {
	if belongsToEarlierCluster(o.Cluster, claim) {
		// Leave an earlier RaftCluster's PVC to the garbage collector while this one has no ConfigMap or
		// StatefulSet, and so doesn't use it.
		return len(ownedConfigMapAndSet(o)) > 0
	}
	announcedOwner := claim.Annotations[v1.AnnotationGoesWith]
	if announcedOwner != "" && announcedOwner != string(o.Cluster.UID) {
		return true // It is annotated for another RaftCluster.
	}
	ownedOrAnnounced := isOwnedByCluster(o.Cluster, claim) || announcedOwner != ""
	if ownedOrAnnounced && !shouldDeleteWithCluster(o.Cluster, claim) {
		return true // It should outlive this RaftCluster.
	}
	return hasObsoleteStatefulSetOwner(o, claim)
}

// ownNextClaim adds a step that gives the next PVC its annotation or its owner reference, if the plan has no
// step yet. This isn't urgent: until then, a deletion keeps too much data, never too little.
func (p Plan) ownNextClaim(o *Observed) Plan {
	if p.Step != nil {
		return p
	}
	for _, name := range memberClaims(o) {
		claim := o.Claims[name]
		if isOwnedByCluster(o.Cluster, claim) || !shouldDeleteWithCluster(o.Cluster, claim) {
			continue
		}
		step := OwnClaim{Name: name, UID: string(claim.UID), To: ClaimAnnounced}
		if claim.Annotations[v1.AnnotationGoesWith] != "" {
			step.To = ClaimTied
		}
		p.Step = step
		p.RequeueAfter = RequeueAfterStep
		if p.Settled {
			p.Settled, p.Why = false, step.info(o).why
		}
		break
	}
	return p
}

// describeOwnedClaims returns a message suffix that names the PVCs which would now be deleted with
// the RaftCluster.
func describeOwnedClaims(o *Observed) string {
	names := slices.DeleteFunc(sortedNames(o.Claims), func(name string) bool {
		return !isOwnedByCluster(o.Cluster, o.Claims[name])
	})
	if len(names) == 0 {
		return ""
	}
	return "; deleted with the RaftCluster: " + strings.Join(names, ", ")
}

// WithOwnership returns a copy of a PVC in the given state. It keeps unrelated owners. The owner
// reference sets neither controller nor blockOwnerDeletion, so the RaftCluster's deletion doesn't
// wait for the PVC.
func WithOwnership(
	cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim, to Ownership,
) *corev1.PersistentVolumeClaim {
	claim = claim.DeepCopy()
	claim.OwnerReferences = slices.DeleteFunc(claim.OwnerReferences, func(owner metav1.OwnerReference) bool {
		return owner.UID == cluster.UID || refersToClusterName(&owner, cluster) || isStatefulSetOf(cluster, &owner)
	})
	delete(claim.Annotations, v1.AnnotationGoesWith)
	if to != ClaimFree {
		metav1.SetMetaDataAnnotation(&claim.ObjectMeta, v1.AnnotationGoesWith, string(cluster.UID))
	}
	if to == ClaimTied {
		claim.OwnerReferences = append(claim.OwnerReferences, metav1.OwnerReference{
			APIVersion: v1.GroupVersion.String(), Kind: v1.KindRaftCluster, Name: cluster.Name, UID: cluster.UID,
		})
	}
	return claim
}

// ownedByStatefulSet reports whether a StatefulSet owns a PVC, which is then deleted with it. A
// StatefulSet from an older operator may own PVCs until this operator applies it again.
func ownedByStatefulSet(claim *corev1.PersistentVolumeClaim) bool {
	return slices.ContainsFunc(claim.OwnerReferences, func(owner metav1.OwnerReference) bool {
		return owner.Kind == "StatefulSet" && owner.APIVersion == appsv1.SchemeGroupVersion.String()
	})
}
