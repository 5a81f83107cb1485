package resources

import (
	"maps"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// ManagedBy is the label that every object of the operator carries, and the
// value of that label. Of all kinds but pods and volume claims the operator's cache
// holds nothing else.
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

// labelInstance tells a cluster's objects from those of others.
const labelInstance = "app.kubernetes.io/instance"

// SelectorLabels match the pods of a cluster. They can't change in the life of a
// StatefulSet, so there is only one.
func SelectorLabels(cluster string) map[string]string {
	return map[string]string{v1.LabelCluster: cluster}
}

// Labels are on every object of a cluster.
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

// claimLabels are on the claims of a cluster, which outlive it. They lack the label by which Argo CD
// may know what it has made: it would delete them, which nobody owns, once the RaftCluster is gone.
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

// identityAnnotations note who the cluster is on the objects that hold it
// together, so that each can be made again from the others.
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
