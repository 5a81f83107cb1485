package configexport

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// After an export is edited, or takes over an existing ConfigMap or Secret, no release may have its old content.
// So a second object, the previous object, saves that content for a rollback. The order of writes survives a
// crash:
//
//   - status.untried names the previous object before it is filled, so saved content is always found again.
//   - It is filled before the export's own object changes, so the old content is never lost.
//   - It is emptied before the status forgets it, so no values are left behind.
//
// The old content isn't saved in the export's status, because it may be sensitive or large.

// previousName returns the name of the object with the old content. It includes the UID, so that a re-created
// export doesn't find its predecessor's object.
func (o *observed) previousName() string {
	return fmt.Sprintf("%s-previous-%.8s", o.export.Name, o.export.UID)
}

// readPrevious sets o.previous, if the status names a previous object.
func (r *reconciler) readPrevious(ctx context.Context, o *observed) (err error) {
	record := o.export.Status.Untried
	if record == nil || record.PreviousKind == "" {
		return nil
	}
	o.previous, err = r.readObject(ctx, client.ObjectKey{Namespace: o.export.Namespace, Name: o.previousName()},
		record.PreviousKind)
	return err
}

// hasSavedPrevious reports whether old content is saved. It checks the label, because the old content may have no
// keys.
func (o *observed) hasSavedPrevious() bool {
	return o.owns(o.previous) && o.previous.GetLabels()[v1.LabelPrevious] != ""
}

// previousIsOutdated reports whether a copy has got the stable content, and the channel has since moved on to a release
// that the copy doesn't take, as after a rename of the original. The copy then keeps that content, not the saved one.
func (o *observed) previousIsOutdated() bool {
	status := &o.export.Status
	hasHeldContent := status.Untried != nil && status.Untried.Digest == status.Digest
	return hasHeldContent && o.copy.awaitsRelease && o.released.hasContent()
}

// needsPrevious reports whether the stored status and the next one both name the same previous object.
func (o *observed) needsPrevious(next *v1.ConfigExportStatus) bool {
	record := o.export.Status.Untried
	if record == nil || next.Untried == nil || o.previousIsOutdated() {
		return false
	}
	return record.PreviousKind != "" && record.PreviousKind == next.Untried.PreviousKind
}

// savePrevious saves the current content of the export's object, if the status asks for that and it isn't saved
// yet. If the export is edited during an update, the object has that update's content, and a rollback returns to it.
func (r *reconciler) savePrevious(ctx context.Context, o *observed, d *delivery) error {
	if !d.delivers || !o.needsPrevious(&d.status) || o.hasSavedPrevious() {
		return nil
	}
	object := o.target().newObject()
	switch {
	case o.previous == nil:
		object.SetName(o.previousName())
		object.SetNamespace(o.export.Namespace)
		object.SetOwnerReferences(ownedBy(o.export, v1.GroupVersion.WithKind(v1.KindConfigExport)))
	case o.owns(o.previous):
		object = cloneObject(o.previous)
	default:
		return fmt.Errorf("it doesn't belong to ConfigExport %s; delete it", o.export.Name)
	}
	object.SetLabels(o.labelsForCopy(v1.LabelPrevious, o.export.Name))
	old, _ := o.undamagedFiles()
	old.fill(object, false /* immutable */)
	return r.createOrPatch(ctx, o.previous, object)
}

// clearPrevious drops old content that the export no longer needs. The operator has no permission to delete the
// previous object, so that stays, empty, until its export is deleted.
func (r *reconciler) clearPrevious(ctx context.Context, o *observed, d *delivery) error {
	if !o.hasSavedPrevious() || o.needsPrevious(&d.status) {
		return nil
	}
	object := cloneObject(o.previous)
	delete(object.GetLabels(), v1.LabelPrevious)
	files{}.fill(object, false /* immutable */)
	return r.createOrPatch(ctx, o.previous, object)
}
