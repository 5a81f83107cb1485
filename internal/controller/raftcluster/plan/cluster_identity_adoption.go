package plan

import (
	"fmt"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// Decide first checks who owns the objects with the cluster's names, such as its StatefulSet. The operator stops at
// another owner's object, waits for an object that is being deleted, and adopts an object that was restored without an
// owner.

// checkOwners returns a blocker unless this RaftCluster controls every object in o.Owned, and none
// is being deleted.
func checkOwners(o *Observed) *blocker {
	var foreign, leaving []string
	var orphans []Object
	for _, key := range sortedNames(o.Owned) {
		object := o.Owned[key]
		if toleratesOtherOwner(o, object) {
			continue
		}
		controller := metav1.GetControllerOf(object)
		ours := controller != nil && controller.UID == o.Cluster.UID
		orphaned := isOrphan(o.Cluster, object)
		deleting := object.GetDeletionTimestamp() != nil
		switch {
		case deleting && (ours || orphaned):
			leaving = append(leaving, Describe(object))
		case ours:
			continue
		case orphaned:
			orphans = append(orphans, object)
		case refersToClusterName(controller, o.Cluster):
			// An owner with this name but another UID is a deleted RaftCluster, whose objects go with it.
			leaving = append(leaving, Describe(object))
		default:
			foreign = append(foreign, Describe(object))
		}
	}
	if len(foreign) > 0 {
		return stalled(v1.ReasonNameConflict, "%s already exists and doesn't belong to this RaftCluster. Give this RaftCluster another name, or delete the object if nothing needs it",
			strings.Join(foreign, ", "))
	}
	if len(leaving) > 0 {
		return waiting(v1.ReasonWaitingForDeletion, "%s is being deleted", strings.Join(leaving, ", "))
	}
	if len(orphans) > 0 {
		return planAdoption(o, orphans)
	}
	return nil
}

// toleratesOtherOwner reports whether the operator can continue even if it doesn't control this object.
func toleratesOtherOwner(o *Observed, object Object) bool {
	switch object.(type) {
	case *networkingv1.NetworkPolicy:
		// The user may have their own policy of this name.
		return o.Cluster.Spec.NetworkPolicy.Mode == v1.NetworkPolicyDisabled
	case *policyv1.PodDisruptionBudget:
		return resources.IsBudgetDisabled(o.Cluster)
	case *batchv1.CronJob:
		// A conflict over the CronJob stops only backups, and BackupsCurrent reports it.
		return true
	}
	return false
}

// refersToClusterName reports whether an owner reference is to a RaftCluster with this one's name. It doesn't
// compare UIDs, so it also matches a deleted predecessor.
func refersToClusterName(owner *metav1.OwnerReference, cluster *v1.RaftCluster) bool {
	return owner != nil && owner.Kind == v1.KindRaftCluster && owner.Name == cluster.Name &&
		strings.HasPrefix(owner.APIVersion, v1.GroupVersion.Group+"/")
}

// isOrphan reports whether an object has the cluster's labels and no owner. Backup
// tools such as Velero restore objects that way.
func isOrphan(cluster *v1.RaftCluster, object Object) bool {
	labels := object.GetLabels()
	return len(object.GetOwnerReferences()) == 0 &&
		labels[v1.LabelCluster] == cluster.Name && labels[resources.LabelManagedBy] == resources.ManagedBy
}

// planAdoption returns a blocker whose remedy adopts all orphans. If they may not belong with the existing PVCs,
// it returns a stalled blocker instead, and none is adopted.
func planAdoption(o *Observed, orphans []Object) *blocker {
	if problem := adoptionProblem(o); problem != "" {
		return stalled(v1.ReasonNameConflict,
			"the operator can't adopt the objects of an earlier cluster: %s. Restore the volume claims that belong to them. %s. "+
				"Delete the objects only if you don't need their CA and tokens: %s",
			problem, adoptionAdvice, describeAll(orphans))
	}
	adopting := waiting(v1.ReasonAdoptingObjects, "adopting objects that have no owner: %s", describeAll(orphans))
	adopting.remedy = AdoptObjects{Objects: orphans}
	return adopting
}

// adoptionProblem explains why the orphans can't be adopted. It returns "" if the PVCs carry one cluster ID and
// no object carries another. Of the objects, only the ConfigMap and the StatefulSet have an ID.
func adoptionProblem(o *Observed) string {
	ids := map[string][]string{}
	note := func(object Object) {
		if id := object.GetAnnotations()[v1.AnnotationClusterID]; id != "" {
			ids[id] = append(ids[id], Describe(object))
		}
	}
	for _, name := range memberClaims(o) {
		if claim := o.Claims[name]; !isRetained(claim) && !belongsToEarlierCluster(o.Cluster, claim) {
			note(claim)
		}
	}
	if len(ids) == 0 {
		return "no volume claim carries a cluster ID"
	}
	for _, key := range sortedNames(o.Owned) {
		note(o.Owned[key])
	}
	if len(ids) > 1 {
		return fmt.Sprintf("the cluster IDs differ (%s)", describeIDs(ids))
	}
	return ""
}
