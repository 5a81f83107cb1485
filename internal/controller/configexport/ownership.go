package configexport

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// These rules say which ConfigMaps and Secrets (objects) an export may write. They form three widening sets:
//
//   - owns: the export is the object's controller.
//   - hasWritten: also an adopted or restored object that the export has already filled.
//   - mayWrite: also such an object before its first write.
//
// An adopted object has a v1.LabelAdopt that names the export. A restored object came back from a backup without
// its owner reference.

// owns reports whether the export is an object's controller. It accepts nil.
func (o *observed) owns(object client.Object) bool {
	return object != nil && metav1.IsControlledBy(object, o.export)
}

// mayWrite reports whether an object belongs to the export, or has a v1.LabelAdopt that names the export. It
// accepts nil.
func (o *observed) mayWrite(object client.Object) bool {
	hasAdoptLabel := object != nil && isAdoptable(object) && object.GetLabels()[v1.LabelAdopt] == o.export.Name
	return (hasAdoptLabel && !o.wasTakenBack(object)) || o.owns(object) || o.isRestored(object)
}

// wasTakenBack reports whether a new export finds that another writer has changed its object since an earlier export
// wrote it. v1.LabelAdopt outlives an export so that a reinstall works, and is no consent to overwrite that writer's
// entries. The copy of an original is never taken over, so a change there is an edit to repair.
func (o *observed) wasTakenBack(object client.Object) bool {
	isNew := o.export.Status.Digest == ""
	if !isNew || object != o.object || o.export.Spec.CopyOf != "" || o.lacksDigestKey() {
		return false
	}
	written := object.GetAnnotations()[v1.AnnotationDigest]
	return object.GetLabels()[v1.LabelExport] != "" && written != "" && written != o.digestOf(object)
}

// isAdoptable reports whether an object has no controller, and doesn't belong to a RaftCluster. A RaftCluster's
// objects may lack a controller, and get labels from its spec.
func isAdoptable(object client.Object) bool {
	return metav1.GetControllerOfNoCopy(object) == nil && object.GetLabels()[v1.LabelCluster] == ""
}

// hasWritten reports whether the export owns an object, or may write it and has done so. It accepts nil.
func (o *observed) hasWritten(object client.Object) bool {
	return o.owns(object) || (o.mayWrite(object) && object.GetLabels()[v1.LabelExport] == o.export.Name)
}

// objectIsTaken reports whether an object with the export's name exists, but doesn't belong to the export.
func (o *observed) objectIsTaken() bool { return o.object != nil && !o.mayWrite(o.object) }

// takenProblem returns the Ready condition for an object that the export may not write.
func (o *observed) takenProblem() configsync.ConditionReason {
	// An object without an owner may be the export's own, restored from a backup. Recognizing it takes the
	// store's cluster ID. If the ID is unknown, report the store's error instead of a conflict.
	if o.clusterID == "" && o.storeErr != nil && isOrphan(o.object) {
		return configsync.Explain(o.storeErr)
	}
	kind := o.target().kind
	name := o.objectName()
	if o.isImmutable() {
		return configsync.Reasonf(o.target().takenReason, "%s", o.immutableProblem().Message)
	}
	condition := configsync.Reasonf(o.target().takenReason,
		"%s %s doesn't belong to this ConfigExport. Delete it, or use another name.",
		kind, name)
	if !isAdoptable(o.object) {
		return condition
	}
	offer := v1.LabelAdopt + "=" + o.export.Name
	if o.wasTakenBack(o.object) {
		condition.Message = fmt.Sprintf("%s %s was changed after an earlier ConfigExport wrote it.", kind, name)
		offer += " " + v1.LabelExport + "-"
	}
	return configsync.Reasonf(condition.Reason, "%s To let the export take it over, run: kubectl -n %s label --overwrite %s %s %s",
		condition.Message, o.export.Namespace, strings.ToLower(string(kind)), name, offer)
}

// droppedEntriesProblem returns why the export doesn't take an offered object over with some content, or the zero
// value. The object may be the only place that has an entry's value.
func (o *observed) droppedEntriesProblem(f files) configsync.ConditionReason {
	if !o.isTakingOver() {
		return configsync.ConditionReason{}
	}
	dropped := filesOf(o.object)
	for name := range f {
		delete(dropped, name)
	}
	if len(dropped) == 0 {
		return configsync.ConditionReason{}
	}
	return configsync.Reasonf(o.target().takenReason, "The export doesn't take %s %s over, because that would delete its entries %s. "+
		"Add them to the keys, or remove them from the %[1]s.",
		o.target().kind, o.objectName(), configsync.QuoteSome(slices.Sorted(maps.Keys(dropped))))
}

// isTakingOver reports whether the object was offered to the export, which hasn't written it yet.
func (o *observed) isTakingOver() bool { return o.mayWrite(o.object) && !o.hasWritten(o.object) }

// isOwnedByWorkloads reports whether the workloads become the object's owners. That is the default with a copy for each
// pod template, because retained copies would pile up.
func (o *observed) isOwnedByWorkloads() bool {
	retention := o.export.Spec.Retention
	return retention.OwnedByWorkloads || (o.hasCopyPerTemplate() && retention.WhenDeleted == "")
}

// mustDisown reports whether the export must remove its owner reference from an object, which Kubernetes would
// otherwise delete together with the export. That is the default, because the operator can't know who needs the object.
//
// A retained object never gets its owner reference back. It looks like an adopted one, and an export's editor could
// otherwise delete an object that was only offered for writing.
func (o *observed) mustDisown(object client.Object) bool {
	policy := o.export.Spec.Retention.WhenDeleted
	isRetained := policy == v1.RetentionRetain || (policy == "" && !o.isOwnedByWorkloads())
	return isRetained && (o.owns(object) || o.isRestored(object))
}

// withoutExportOwner returns a copy of an object that outlives the export. It has v1.LabelAdopt instead of the
// export's owner reference.
func (o *observed) withoutExportOwner(object client.Object) client.Object {
	object = cloneObject(object)
	object.SetOwnerReferences(slices.DeleteFunc(object.GetOwnerReferences(), func(r metav1.OwnerReference) bool {
		return r.UID == o.export.UID
	}))
	object.SetLabels(labels.Merge(object.GetLabels(), labels.Set{v1.LabelAdopt: o.export.Name}))
	delete(object.GetAnnotations(), ownerAnnotation)
	return object
}

func cloneObject(object client.Object) client.Object {
	copied, _ := object.DeepCopyObject().(client.Object)
	return copied
}
