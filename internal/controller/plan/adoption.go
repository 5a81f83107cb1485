package plan

import (
	"fmt"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/resources"
)

// isOrphan reports whether an object has the cluster's labels and no owner. Backup
// tools such as Velero restore objects that way.
func isOrphan(cluster *v1.RaftCluster, object Object) bool {
	labels := object.GetLabels()
	return len(object.GetOwnerReferences()) == 0 &&
		labels[v1.LabelCluster] == cluster.Name && labels[resources.LabelManagedBy] == resources.ManagedBy
}

// planAdoption adopts all orphans or none.
func planAdoption(o *Observed, orphans []Object) *obstacle {
	if problem := adoptionProblem(o); problem != "" {
		return stalled(v1.ReasonNameConflict,
			"the operator can't adopt the objects of an earlier cluster: %s. Restore the volume claims that belong to them. %s. "+
				"Delete the objects only if you don't need their CA and tokens: %s",
			problem, adoptionAdvice, describeAll(orphans))
	}
	adopting := waiting(v1.ReasonAdoptingObjects, "adopting objects that have no owner: %s", describeAll(orphans))
	adopting.remedy = AdoptObjects{orphans}
	return adopting
}

// adoptionProblem is empty if the volume claims carry one cluster ID and no object
// carries another. Only the ConfigMap and the StatefulSet have an ID.
func adoptionProblem(o *Observed) string {
	ids := map[string][]string{}
	note := func(object Object) {
		if id := object.GetAnnotations()[v1.AnnotationClusterID]; id != "" {
			ids[id] = append(ids[id], Describe(object))
		}
	}
	for _, name := range memberClaims(o) {
		if claim := o.Claims[name]; !isRetained(claim) && !belongsToEarlier(o.Cluster, claim) {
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
