package resources

import (
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

// revisionHistoryLimit is how many earlier pod templates the StatefulSet keeps.
const revisionHistoryLimit = 3

// StatefulSet returns the StatefulSet that gives each member its pod and its volume.
//
//   - All pods start at once, because members wait for each other to form the cluster.
//   - The update strategy is OnDelete, because only the operator knows the leader and the members' health.
//   - Replicas is always set, or the API server would default it to 1.
//   - PVCs are retained whatever the spec says, so that deleting or scaling the StatefulSet by hand can't erase
//     a member's log. The operator applies spec.storage.retention itself.
func StatefulSet(in Input) *appsv1.StatefulSet {
	meta := objectMeta(in, in.Cluster.Name)
	meta.Annotations = merged(meta.Annotations, identityAnnotations(in))
	return &appsv1.StatefulSet{
		TypeMeta:   metav1.TypeMeta{APIVersion: "apps/v1", Kind: "StatefulSet"},
		ObjectMeta: meta,
		Spec: appsv1.StatefulSetSpec{
			Replicas:             ptr.To(in.Members),
			ServiceName:          PeersServiceName(in.Cluster.Name),
			PodManagementPolicy:  appsv1.ParallelPodManagement,
			RevisionHistoryLimit: ptr.To[int32](revisionHistoryLimit),
			UpdateStrategy:       appsv1.StatefulSetUpdateStrategy{Type: appsv1.OnDeleteStatefulSetStrategyType},
			Selector:             &metav1.LabelSelector{MatchLabels: SelectorLabels(in.Cluster.Name)},
			PersistentVolumeClaimRetentionPolicy: &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{
				WhenDeleted: appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
				WhenScaled:  appsv1.RetainPersistentVolumeClaimRetentionPolicyType,
			},
			VolumeClaimTemplates: []corev1.PersistentVolumeClaim{claimTemplate(in)},
			Template:             podTemplate(in),
		},
	}
}

// claimTemplate returns the PVC template. An existing StatefulSet keeps its values, because the template is
// immutable.
func claimTemplate(in Input) corev1.PersistentVolumeClaim {
	class := in.Cluster.Spec.Storage.StorageClassName
	size := in.Cluster.Spec.Storage.Size
	inherited := in.Cluster.Spec.InheritedMetadata
	if live := in.ClaimTemplate; live != nil {
		inherited = inheritedBy(live)
		class = live.Spec.StorageClassName
		size = live.Spec.Resources.Requests[corev1.ResourceStorage]
	}
	template := corev1.PersistentVolumeClaim{
		ObjectMeta: metav1.ObjectMeta{
			Name:   claimTemplateName,
			Labels: claimLabels(in.Cluster.Name),
		},
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes:      []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
			StorageClassName: class,
			VolumeMode:       ptr.To(corev1.PersistentVolumeFilesystem),
			Resources: corev1.VolumeResourceRequirements{
				Requests: roundQuantities(corev1.ResourceList{corev1.ResourceStorage: size}),
			},
		},
	}
	Inherit(&template, inherited)
	return template
}
