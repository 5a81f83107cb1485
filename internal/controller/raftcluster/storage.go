package raftcluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/conclave-dev/conclave/internal/controller/raftcluster/plan"
)

// This file predicts on which nodes a new member would get a volume. It assumes that a provisioner serves every node.
// Without one, the member needs a spare volume: an unbound PersistentVolume that an admin has created.
//
// The rules follow FindMatchingVolume in k8s.io/component-helpers. A class that doesn't wait for the first
// consumer may bind a spare volume of any node. That can't be predicted, so one usable spare is enough there too.

const (
	noProvisioner = "kubernetes.io/no-provisioner"
	// Either of these annotations marks a default StorageClass.
	defaultClassAnnotation     = "storageclass.kubernetes.io/is-default-class"
	betaDefaultClassAnnotation = "storageclass.beta.kubernetes.io/is-default-class"
	// volumesPerPage limits the memory for one response.
	volumesPerPage = 500
)

// volumeSupply holds the volumes that new members can get. The zero value has a volume for every node.
type volumeSupply struct {
	// isStatic is set if the StorageClass has no provisioner.
	isStatic bool
	spares   []corev1.PersistentVolume
	// isPrebound is set if an admin has reserved the only spare for one member's PVC.
	isPrebound bool
}

// serves reports whether a new member would get a volume on a node.
func (s *volumeSupply) serves(node *corev1.Node) bool { return !s.isStatic || s.spareIndex(node) >= 0 }

// reserve gives a new member one spare volume of a node.
func (s *volumeSupply) reserve(node *corev1.Node) {
	if index := s.spareIndex(node); index >= 0 {
		s.spares = slices.Delete(s.spares, index, index+1)
	}
}

// spareIndex returns the index of a spare volume that a node can mount, or -1.
func (s *volumeSupply) spareIndex(node *corev1.Node) int {
	return slices.IndexFunc(s.spares, func(volume corev1.PersistentVolume) bool {
		required := ptr.Deref(volume.Spec.NodeAffinity, corev1.VolumeNodeAffinity{}).Required
		return required == nil || matchesAnyTerm(node, required)
	})
}

// observeVolumeSupply returns the volumes that a member's successor can get. With an error, it returns the zero value.
func (r *Reconciler) observeVolumeSupply(ctx context.Context, o *plan.Observed, member string) (volumeSupply, error) {
	set := o.StatefulSet()
	if set == nil || len(set.Spec.VolumeClaimTemplates) == 0 {
		return volumeSupply{}, nil
	}
	// The old PVC may differ from the template, because users can create their own.
	successor := set.Spec.VolumeClaimTemplates[0].DeepCopy()
	successor.Namespace = set.Namespace
	successor.Name += "-" + member
	classes, err := r.storageClasses.current(ctx, r.Live, o.Now, listStorageClasses)
	if err != nil {
		return volumeSupply{}, err
	}
	className := requestedClass(successor, classes)
	// Static volumes may name a class that doesn't exist, or none.
	hasProvisioner := slices.ContainsFunc(classes, func(class storagev1.StorageClass) bool {
		return class.Name == className && class.Provisioner != noProvisioner
	})
	if hasProvisioner {
		return volumeSupply{}, nil
	}
	unbound, err := r.unboundVolumes.current(ctx, r.Live, o.Now, listUnboundVolumes)
	if err != nil {
		return volumeSupply{}, err
	}
	return staticSupply(successor, className, unbound), nil
}

// staticSupply returns the unbound volumes that Kubernetes may bind to a new PVC of a class.
func staticSupply(claim *corev1.PersistentVolumeClaim, class string, unbound []corev1.PersistentVolume) volumeSupply {
	supply := volumeSupply{isStatic: true}
	for _, volume := range unbound {
		if !meetsRequests(&volume.Spec, &claim.Spec) {
			continue
		}
		owner := volume.Spec.ClaimRef
		if owner == nil && volume.Spec.StorageClassName == class {
			supply.spares = append(supply.spares, volume)
		}
		if owner != nil && owner.Namespace == claim.Namespace && owner.Name == claim.Name && owner.UID == "" {
			// The PVC gets this volume whatever its class, and even if no node can mount it.
			return volumeSupply{isStatic: true, isPrebound: true, spares: []corev1.PersistentVolume{volume}}
		}
	}
	return supply
}

// meetsRequests reports whether a volume is of the size and kind that a member's PVC requests.
func meetsRequests(volume *corev1.PersistentVolumeSpec, claim *corev1.PersistentVolumeClaimSpec) bool {
	return volume.Capacity.Storage().Cmp(*claim.Resources.Requests.Storage()) >= 0 &&
		slices.Contains(volume.AccessModes, corev1.ReadWriteOnce) &&
		ptr.Deref(volume.VolumeMode, corev1.PersistentVolumeFilesystem) == corev1.PersistentVolumeFilesystem &&
		ptr.Deref(volume.VolumeAttributesClassName, "") == ptr.Deref(claim.VolumeAttributesClassName, "")
}

// requestedClass returns the name of the StorageClass that a new PVC gets, or "".
func requestedClass(claim *corev1.PersistentVolumeClaim, classes []storagev1.StorageClass) string {
	if name := namedClass(&claim.ObjectMeta, claim.Spec.StorageClassName); name != nil {
		return *name
	}
	defaults := slices.DeleteFunc(slices.Clone(classes), func(class storagev1.StorageClass) bool {
		return class.Annotations[defaultClassAnnotation] != "true" && class.Annotations[betaDefaultClassAnnotation] != "true"
	})
	if len(defaults) == 0 {
		return ""
	}
	// Of several default classes, Kubernetes takes the newest, and then the first by name.
	return slices.MinFunc(defaults, func(a, b storagev1.StorageClass) int {
		return cmp.Or(b.CreationTimestamp.Compare(a.CreationTimestamp.Time), strings.Compare(a.Name, b.Name))
	}).Name
}

// namedClass returns the StorageClass that a PVC or a volume names. A deprecated annotation overrides the spec's field.
func namedClass(metadata *metav1.ObjectMeta, field *string) *string {
	if name, annotated := metadata.Annotations[corev1.BetaStorageClassAnnotation]; annotated {
		return &name
	}
	return field
}

func listStorageClasses(ctx context.Context, reader client.Reader) ([]storagev1.StorageClass, error) {
	var classes storagev1.StorageClassList
	if err := reader.List(ctx, &classes); err != nil {
		return nil, fmt.Errorf("list StorageClasses: %w", err)
	}
	return classes.Items, nil
}

// listUnboundVolumes returns the volumes in the phase Available. Each has only its spec, which names its class.
func listUnboundVolumes(ctx context.Context, reader client.Reader) ([]corev1.PersistentVolume, error) {
	var unbound []corev1.PersistentVolume
	for next := ""; ; {
		var page corev1.PersistentVolumeList
		if err := reader.List(ctx, &page, client.Limit(volumesPerPage), client.Continue(next)); err != nil {
			return nil, fmt.Errorf("list PersistentVolumes: %w", err)
		}
		for _, volume := range page.Items {
			if volume.Status.Phase == corev1.VolumeAvailable && volume.DeletionTimestamp == nil {
				volume.Spec.StorageClassName = *namedClass(&volume.ObjectMeta, &volume.Spec.StorageClassName)
				unbound = append(unbound, corev1.PersistentVolume{Spec: volume.Spec})
			}
		}
		next = page.Continue
		if next == "" {
			return unbound, nil
		}
	}
}
