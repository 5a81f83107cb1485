package plan

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// This file decides which volume claims are deleted with the RaftCluster: those that it
// owns. No claim belongs to the StatefulSet: see docs/contribute/design.md#operator.

// Ownership is how far a claim is on the way to go with the RaftCluster.
type Ownership string

// The states of ownership, in the order in which a claim passes them.
const (
	ClaimFree Ownership = "free"
	// A claim is announced before it is tied, and no longer is once it is freed. So a
	// request to tie it that comes late, from an operator that was paused, finds a claim that has
	// changed, and is void.
	ClaimAnnounced Ownership = "announced"
	ClaimTied      Ownership = "tied"
)

// goesWithCluster tells whether a member's claim is to be deleted with the RaftCluster. What
// somebody has made stays, whatever the spec says.
func goesWithCluster(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return cluster.Spec.Storage.Retention.WhenDeleted == v1.RetentionDelete && !isUserProvided(cluster, claim)
}

// isTied tells whether a claim belongs to the RaftCluster.
func isTied(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return slices.ContainsFunc(claim.OwnerReferences, func(owner metav1.OwnerReference) bool { return owner.UID == cluster.UID })
}

// belongsToEarlier tells whether a claim belongs to an earlier RaftCluster of the same name.
// The garbage collector deletes it, unless it has another owner.
func belongsToEarlier(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return slices.ContainsFunc(claim.OwnerReferences, func(owner metav1.OwnerReference) bool {
		return owner.UID != cluster.UID && isEarlierCluster(&owner, cluster)
	})
}

// isCollected tells whether the garbage collector is about to delete a claim of a cluster
// that has no StatefulSet: all that it belongs to is gone.
func isCollected(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return !isTied(cluster, claim) && (ownedByStatefulSet(claim) || belongsToEarlier(cluster, claim))
}

// isLeftToSet tells whether a claim belongs to the StatefulSet though that retains its
// claims by now: an earlier operator made it. Its controller takes itself off those that have
// a pod, and off no others.
func isLeftToSet(o *Observed, claim *corev1.PersistentVolumeClaim) bool {
	set := o.StatefulSet()
	if set == nil || !metav1.IsControlledBy(set, o.Cluster) {
		return false
	}
	policy := set.Spec.PersistentVolumeClaimRetentionPolicy
	return policy != nil && policy.WhenDeleted == appsv1.RetainPersistentVolumeClaimRetentionPolicyType &&
		slices.ContainsFunc(claim.OwnerReferences, func(owner metav1.OwnerReference) bool { return isSetOf(o.Cluster, &owner) })
}

func isSetOf(cluster *v1.RaftCluster, owner *metav1.OwnerReference) bool {
	return owner.Kind == "StatefulSet" && owner.APIVersion == appsv1.SchemeGroupVersion.String() && owner.Name == cluster.Name
}

// memberClaims are the names of the claims that members have or had and that are there to
// stay, in order.
func memberClaims(o *Observed) []string {
	return slices.DeleteFunc(sortedNames(o.Claims), func(name string) bool {
		_, numbered := resources.ClaimOrdinal(o.Cluster.Name, name)
		return !numbered || o.Claims[name].DeletionTimestamp != nil
	})
}

// freeClaim frees the next claim that is to outlive the RaftCluster and wouldn't, or that an
// earlier one of the same name, or the StatefulSet, has a hold on. It is urgent whatever else
// there is to do: data may go at any moment that is to stay. Only what belongs to an earlier
// one, and isn't used by this one yet, is to go.
//
// The last is freed first, and the first tied first. Whoever deletes the RaftCluster in
// between keeps a set without its beginning, which nobody takes for a whole one.
func freeClaim(o *Observed) (Step, verdict) {
	for _, name := range slices.Backward(memberClaims(o)) {
		claim := o.Claims[name]
		announced := claim.Annotations[v1.AnnotationGoesWith]
		held := isTied(o.Cluster, claim) || announced != ""
		switch {
		case belongsToEarlier(o.Cluster, claim) && len(holders(o)) == 0:
		case held && !goesWithCluster(o.Cluster, claim), announced != "" && announced != string(o.Cluster.UID),
			belongsToEarlier(o.Cluster, claim), isLeftToSet(o, claim):
			step := OwnClaim{name, string(claim.UID), ClaimFree}
			return step, step.traits(o).why
		}
	}
	return nil, verdict{}
}

// tie adds to a plan that has nothing else to do that a claim is to go with the
// RaftCluster. That can wait: meanwhile too much would be kept, not too little.
func (p Plan) tie(o *Observed) Plan {
	if p.Step != nil {
		return p
	}
	for _, name := range memberClaims(o) {
		claim := o.Claims[name]
		if isTied(o.Cluster, claim) || !goesWithCluster(o.Cluster, claim) {
			continue
		}
		step := OwnClaim{name, string(claim.UID), ClaimAnnounced}
		if claim.Annotations[v1.AnnotationGoesWith] != "" {
			step.To = ClaimTied
		}
		p.Step, p.RequeueAfter = step, RequeueAfterStep
		if p.Settled {
			p.Settled, p.Why = false, step.traits(o).why
		}
		break
	}
	return p
}

// goingWithCluster names the claims that would go with the RaftCluster now, to end a
// message with.
func goingWithCluster(o *Observed) string {
	names := slices.DeleteFunc(sortedNames(o.Claims), func(name string) bool { return !isTied(o.Cluster, o.Claims[name]) })
	if len(names) == 0 {
		return ""
	}
	return "; deleted with the RaftCluster: " + strings.Join(names, ", ")
}

// WithOwnership is a claim in another state of ownership. Owners of other kinds stay. The
// RaftCluster isn't the claim's controller, and its end doesn't wait for the claim's.
func WithOwnership(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim, to Ownership) *corev1.PersistentVolumeClaim {
	claim = claim.DeepCopy()
	claim.OwnerReferences = slices.DeleteFunc(claim.OwnerReferences, func(owner metav1.OwnerReference) bool {
		return owner.UID == cluster.UID || isEarlierCluster(&owner, cluster) || isSetOf(cluster, &owner)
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
