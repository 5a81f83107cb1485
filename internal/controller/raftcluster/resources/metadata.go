package resources

import (
	"maps"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Every object that the operator creates has the label LabelManagedBy with the value ManagedBy. The cache
// selects owned objects by this label, except pods and PVCs.
const (
	LabelManagedBy = "app.kubernetes.io/managed-by"
	ManagedBy      = "conclave-operator"
)

// LabelComponent is ComponentNode on the pods that the client Service selects. It has another value
// while a member is about to be removed, or is silent. All other selectors use only LabelCluster.
const (
	LabelComponent   = "app.kubernetes.io/component"
	ComponentNode    = "node"
	ComponentLeaving = "leaving-node"
	ComponentSilent  = "silent-node"
)

// AnnotationLabelRestored is the time when the operator last gave a pod ComponentNode back, to find out whether
// the other value cuts its member off.
const AnnotationLabelRestored = "conclave.dev/label-restored"

// labelInstance holds the cluster's name.
const labelInstance = "app.kubernetes.io/instance"

// SelectorLabels returns the labels that select a cluster's pods. A StatefulSet's selector is immutable, so it
// uses only one label.
func SelectorLabels(cluster string) map[string]string {
	return map[string]string{v1.LabelCluster: cluster}
}

// Labels returns the labels of a cluster's objects.
func Labels(cluster string) map[string]string {
	labels := map[string]string{
		"app.kubernetes.io/name":    "conclave",
		labelInstance:               cluster,
		"app.kubernetes.io/part-of": "conclave",
		LabelComponent:              ComponentNode,
		LabelManagedBy:              ManagedBy,
	}
	maps.Copy(labels, SelectorLabels(cluster))
	return labels
}

// claimLabels returns the labels of a cluster's PVCs, which may outlive it. They omit the instance label, by
// which Argo CD may track its objects: it would prune the ownerless PVCs once the RaftCluster is gone.
func claimLabels(cluster string) map[string]string {
	labels := Labels(cluster)
	delete(labels, labelInstance)
	return labels
}

// objectMeta is the metadata of an owned object.
func objectMeta(in Input, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Name:            name,
		Namespace:       in.Cluster.Namespace,
		Labels:          merged(in.Cluster.Spec.InheritedMetadata.Labels, Labels(in.Cluster.Name)),
		Annotations:     merged(in.Cluster.Spec.InheritedMetadata.Annotations),
		OwnerReferences: []metav1.OwnerReference{OwnerReference(in.Cluster)},
	}
}

// identityAnnotations returns the annotations that record the cluster's identity. Both the ConfigMap and the
// StatefulSet carry them, so that either can be recreated from the other.
func identityAnnotations(in Input) map[string]string {
	annotations := map[string]string{
		v1.AnnotationClusterID: in.ClusterID,
		v1.AnnotationMembers:   strconv.Itoa(int(in.Members)),
	}
	if in.InitialState == StateExisting {
		annotations[v1.AnnotationBootstrapped] = "true"
	}
	if in.Secured {
		annotations[v1.AnnotationTLS] = string(v1.TLSOperator)
	}
	if in.Identity {
		annotations[v1.AnnotationIdentity] = "true"
	}
	if in.InitialAccessMode != "" {
		annotations[v1.AnnotationInitialAccessMode] = in.InitialAccessMode
	}
	if in.HoldsForRules {
		annotations[AnnotationHoldsForRules] = "true"
	}
	if in.Restore != "" {
		annotations[v1.AnnotationRestore] = string(in.Restore)
	}
	return annotations
}

// OwnerReference makes the RaftCluster an object's controller.
func OwnerReference(cluster *v1.RaftCluster) metav1.OwnerReference {
	return metav1.OwnerReference{
		APIVersion:         v1.GroupVersion.String(),
		Kind:               v1.KindRaftCluster,
		Name:               cluster.Name,
		UID:                cluster.UID,
		Controller:         ptr.To(true),
		BlockOwnerDeletion: ptr.To(true),
	}
}
