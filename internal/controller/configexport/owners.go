package configexport

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// ownerAnnotation holds ownerHash on each object that an export controls. Backup tools such as
// Velero restore annotations, but neither UIDs nor owner references.
const ownerAnnotation = "conclave.dev/owner"

// ownerHash identifies the export without its UID. It is empty if the store can't be opened.
func (o *observed) ownerHash() string {
	if o.clusterID == "" {
		return ""
	}
	return fmt.Sprintf("%.16x", sha256.Sum256([]byte(o.clusterID+"/"+o.key().String())))
}

// isOrphan reports whether an object was controlled by an export, and now has no owner. object may be nil.
func isOrphan(object client.Object) bool {
	if object == nil || len(object.GetOwnerReferences()) > 0 {
		return false
	}
	return isAdoptable(object) && object.GetAnnotations()[ownerAnnotation] != ""
}

// isRestored reports whether an object belongs to the export, but has lost its owner reference, as in a restore
// from a backup. object may be nil.
func (o *observed) isRestored(object client.Object) bool {
	return isOrphan(object) && object.GetAnnotations()[ownerAnnotation] == o.ownerHash()
}

// takeControl makes the export an object's only owner.
func (o *observed) takeControl(object client.Object) {
	object.SetOwnerReferences(ownedBy(o.export, v1.GroupVersion.WithKind(v1.KindConfigExport)))
	o.annotateOwner(object)
}

func (o *observed) annotateOwner(object client.Object) {
	if hash := o.ownerHash(); hash != "" {
		object.SetAnnotations(labels.Merge(object.GetAnnotations(), labels.Set{ownerAnnotation: hash}))
	}
}

// withOwners returns a copy of the export's ConfigMap or Secret with the owners that it should have. With
// retention.ownedByWorkloads, those are the workloads and the export, so it stays until all are deleted.
func (o *observed) withOwners(object client.Object) client.Object {
	workloads := o.existingWorkloads()
	if o.isOwnedByWorkloads() && len(workloads) > 0 {
		object = o.withoutExportOwner(object)
		// A workload that has left spec.restart stays an owner, because its pods may still use the object.
		for _, name := range workloads {
			workload := o.workloads[name].object
			addOwner(object, workloadKind(name.Kind, workload), workload)
		}
		// A deploy tool that renames the only workload deletes it before the new one is an owner.
		// Without this reference, Kubernetes would then delete the object.
		addOwner(object, v1.GroupVersion.WithKind(v1.KindConfigExport), o.export)
		return object
	}
	object = cloneObject(object)
	hasAdoptLabel := object.GetLabels()[v1.LabelAdopt] == o.export.Name
	switch {
	case o.mustDisown(object):
		return o.withoutExportOwner(object)
	case o.owns(object):
		o.annotateOwner(object)
	case hasAdoptLabel:
		// The user has lent the object to the export with this label, and removing the label must revoke that.
		// If ownerAnnotation stayed, isRestored would be true after that removal, and the export would keep
		// writing.
		delete(object.GetAnnotations(), ownerAnnotation)
	case o.isRestored(object):
		o.takeControl(object)
	}
	return object
}

func workloadKind(kind string, workload client.Object) schema.GroupVersionKind {
	version := workload.GetObjectKind().GroupVersionKind().GroupVersion()
	if version.Empty() { // Typed objects lack it.
		version = appsv1.SchemeGroupVersion
	}
	return version.WithKind(kind)
}

// addOwner gives an object another owner, which isn't its controller.
func addOwner(object client.Object, kind schema.GroupVersionKind, owner client.Object) {
	references := object.GetOwnerReferences()
	if slices.ContainsFunc(references, func(r metav1.OwnerReference) bool { return r.UID == owner.GetUID() }) {
		return
	}
	reference := metav1.OwnerReference{
		APIVersion: kind.GroupVersion().String(), Kind: kind.Kind, Name: owner.GetName(), UID: owner.GetUID(),
	}
	object.SetOwnerReferences(append(references, reference))
}

// updateOwners corrects the owners of a group's objects. It is separate from the write of the content,
// which must continue if the admission plugin OwnerReferencesPermissionEnforcement forbids this change.
func (r *reconciler) updateOwners(ctx context.Context, g *group, next []decision) error {
	for i, o := range g.exports {
		current := o.object
		if written := next[i].delivery.object; written != nil {
			current = written
		}
		mayBeForeign := o.export.Status.Digest == "" && !o.isAdmitted()
		// Users must be able to delete an export and keep its object, even while it is paused, or without a working store.
		if !o.mustDisown(current) && (o.isPaused() || mayBeForeign || !o.hasWritten(current)) {
			continue
		}
		if err := r.patchOwners(ctx, o, current, o.withOwners(current)); err != nil {
			return err
		}
		if err := r.retireOldCopies(ctx, o); err != nil {
			return err
		}
	}
	return nil
}

// patchOwners writes an object's desired owners. A rejection only causes an event.
func (r *reconciler) patchOwners(ctx context.Context, o *observed, current, desired client.Object) error {
	if equality.Semantic.DeepEqual(current, desired) {
		return nil
	}
	err := r.createOrPatch(ctx, current, desired)
	if apierrors.IsForbidden(err) || apierrors.IsInvalid(err) {
		r.driver.Record(o.export, nil, corev1.EventTypeWarning, configsync.Reasonf("OwnersRefused",
			"The operator can't set the owners of %s %s: %v. On OpenShift, grant it delete on that object.",
			o.target().kind, current.GetName(), err))
	} else if client.IgnoreNotFound(err) != nil {
		return fmt.Errorf("set the owners of %s %s: %w", o.target().kind, current.GetName(), err)
	}
	return nil
}
