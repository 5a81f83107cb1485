package plan

import (
	"maps"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/resources"
)

// MetadataPatch holds an observed object, and a copy with the labels and annotations that it should have.
type MetadataPatch struct{ Live, Wanted Object }

// MetadataPatches returns the patches that bring spec.inheritedMetadata to existing Secrets and PVCs.
// The other objects get it by server-side apply.
func MetadataPatches(o *Observed, plan Plan) []MetadataPatch {
	if !plan.hasAppliedObjects() {
		return nil
	}
	var objects []Object
	for _, key := range sortedNames(o.Owned) {
		if secret, ok := o.Owned[key].(*corev1.Secret); ok && metav1.IsControlledBy(secret, o.Cluster) {
			objects = append(objects, secret)
		}
	}
	for _, name := range sortedNames(o.Claims) {
		if claim := o.Claims[name]; hasClusterLabel(o.Cluster, claim) && claim.DeletionTimestamp == nil {
			objects = append(objects, claim)
		}
	}
	var patches []MetadataPatch
	for _, live := range objects {
		wanted := live.DeepCopyObject().(Object)
		resources.Inherit(wanted, o.Cluster.Spec.InheritedMetadata)
		if !sameMetadata(live, wanted) {
			patches = append(patches, MetadataPatch{Live: live, Wanted: wanted})
		}
	}
	return patches
}

// StatefulSetToRecreate returns the StatefulSet if it needs a new PVC template, and otherwise nil.
//
// An admission policy may refuse PVCs that lack the labels or annotations of spec.inheritedMetadata. The
// template is immutable, so only a new StatefulSet can add them. The operator goes that far only if a member has
// no PVC, and a warning event shows that its pod is stuck.
func StatefulSetToRecreate(o *Observed, plan Plan) *appsv1.StatefulSet {
	template := o.claimTemplate()
	if template == nil || !plan.hasAppliedObjects() {
		return nil
	}
	if resources.HasInherited(template, o.Cluster.Spec.InheritedMetadata) {
		return nil
	}
	if len(changedObjects(o, []Object{plan.image.state.statefulSet(plan.input)})) > 0 {
		return nil // The new StatefulSet would also change the pods.
	}
	for ordinal := range plan.input.Members {
		member := resources.PodName(o.Cluster.Name, ordinal)
		if o.claimOf(member) == nil && o.Warnings[member] != "" {
			return o.StatefulSet()
		}
	}
	return nil
}

// hasAppliedObjects reports whether the cluster is neither paused nor blocked, and needs no step.
func (p Plan) hasAppliedObjects() bool {
	return p.input.Cluster != nil && p.Step == nil
}

func sameMetadata(a, b Object) bool {
	return maps.Equal(a.GetLabels(), b.GetLabels()) && maps.Equal(a.GetAnnotations(), b.GetAnnotations())
}
