package plan

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// correctStorageClass returns the next step that corrects the StorageClass or size of a cluster that never
// started. It deletes the StatefulSet before the PVCs, because the StatefulSet would recreate them
// unchanged. An explanation without a step means that the operator waits.
//
// It acts only if no data can be lost: no leader was ever seen, no PVC is bound, and no pod is
// scheduled. Otherwise the class stays, and VolumesReady says so.
func correctStorageClass(o *Observed, id identity) (Step, explanation) {
	if id.bootstrapped || !neverStoredData(o) {
		return nil, explanation{}
	}
	set := o.StatefulSet()
	template := o.claimTemplate()
	if template != nil && !ptr.Equal(template.Spec.StorageClassName, o.Cluster.Spec.Storage.StorageClassName) {
		return DeleteStatefulSet{UID: string(set.UID)}, explainf(v1.ReasonCorrectingStorageClass,
			"deleting StatefulSet %s, which requests volumes%s", set.Name, ofClass(template.Spec.StorageClassName))
	}
	if template != nil && hasAnotherSize(o, template) {
		return DeleteStatefulSet{UID: string(set.UID)}, explainf(v1.ReasonCorrectingStorageClass,
			"deleting StatefulSet %s, which requests volumes of %s", set.Name, template.Spec.Resources.Requests.Storage())
	}
	var deleting []string
	for _, name := range sortedNames(o.Claims) {
		claim := o.Claims[name]
		// Admission may round a PVC's size, so a PVC from a correct template may differ from the spec. Deleting
		// it would only make the StatefulSet create the same PVC again. So sizes count only while there is no
		// StatefulSet.
		wrong := hasAnotherClass(o, claim) || (set == nil && hasAnotherSize(o, claim))
		switch {
		case isUserProvided(o.Cluster, claim) || !wrong:
			continue
		case claim.DeletionTimestamp != nil:
			deleting = append(deleting, name)
		default:
			return DeleteUnboundClaim{Name: name, UID: string(claim.UID)},
				explainf(v1.ReasonCorrectingStorageClass, "deleting claim %s, which requests %s%s",
					name, claim.Spec.Resources.Requests.Storage(), ofClass(claim.Spec.StorageClassName))
		}
	}
	if len(deleting) > 0 {
		return nil, explainf(v1.ReasonCorrectingStorageClass, "claim %s is being deleted", strings.Join(deleting, ", "))
	}
	return nil, explanation{}
}

// isUserProvided reports whether a user made a PVC: it lacks the cluster's label, or has a data
// source.
func isUserProvided(cluster *v1.RaftCluster, claim *corev1.PersistentVolumeClaim) bool {
	return !hasClusterLabel(cluster, claim) || claim.Spec.DataSource != nil || claim.Spec.DataSourceRef != nil
}

// neverStoredData reports whether deleting the StatefulSet and its PVCs is safe. No PVC may be
// bound and no pod scheduled, so nothing can have been written. And the StatefulSet must own no
// user-provided PVC, which would be deleted with it.
func neverStoredData(o *Observed) bool {
	for _, claim := range o.Claims {
		if claim.Status.Phase != corev1.ClaimPending || claim.Spec.VolumeName != "" {
			return false
		}
		if isUserProvided(o.Cluster, claim) && ownedByStatefulSet(claim) {
			return false
		}
	}
	for _, pod := range o.Pods {
		if pod.Spec.NodeName != "" {
			return false
		}
	}
	return true
}

// hasAnotherClass reports whether a PVC's StorageClass differs from the spec's. If the spec names
// none, Kubernetes writes the default class into the PVC. Such a PVC counts as correct while the
// StatefulSet exists, because its template asked for the default.
func hasAnotherClass(o *Observed, claim *corev1.PersistentVolumeClaim) bool {
	wanted := o.Cluster.Spec.Storage.StorageClassName
	if wanted == nil && o.StatefulSet() != nil {
		return false
	}
	return !ptr.Equal(claim.Spec.StorageClassName, wanted)
}

func hasAnotherSize(o *Observed, claim *corev1.PersistentVolumeClaim) bool {
	return claim.Spec.Resources.Requests.Storage().Value() != o.Cluster.Spec.Storage.Size.Value()
}

// ofClass returns a message suffix that names a StorageClass.
func ofClass(class *string) string {
	if class != nil {
		return fmt.Sprintf(" of StorageClass %q", *class)
	}
	return " of the default StorageClass"
}

// classUnchangeable returns the reason and message of VolumesReady if the spec's StorageClass changed too late
// for correctStorageClass. Otherwise it returns the zero value.
func classUnchangeable(o *Observed, id identity) explanation {
	template := o.claimTemplate()
	if template == nil || ptr.Equal(template.Spec.StorageClassName, o.Cluster.Spec.Storage.StorageClassName) {
		return explanation{}
	}
	if !id.bootstrapped && neverStoredData(o) {
		return explanation{} // correctStorageClass can still change it.
	}
	var unbound []string
	for ordinal := range id.podCount {
		name := resources.ClaimName(o.Cluster.Name, ordinal)
		if claim := o.Claims[name]; claim != nil && claim.Status.Phase == corev1.ClaimPending {
			unbound = append(unbound, name)
		}
	}
	return explainf(v1.ReasonStorageClassUnchangeable, "the operator can't replace volumes%s with volumes%s (revert spec.storage.storageClassName), because volumes, scheduled pods or user-provided claims already exist%s",
		ofClass(template.Spec.StorageClassName), ofClass(o.Cluster.Spec.Storage.StorageClassName),
		describeWarnings(o, unbound))
}
