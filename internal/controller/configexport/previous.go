package configexport

import (
	"context"
	"fmt"

	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Under holdContent, a second object of the same kind keeps the old content. The status names it
// first, it is filled before the export's object changes, and it is emptied before the status
// forgets it. The operator may not delete it, so the empty object goes with its export.

// previousName has the UID, so that a re-created export doesn't meet the object of the one before.
func (o *observed) previousName() string {
	return fmt.Sprintf("%s-previous-%.8s", o.export.Name, o.export.UID)
}

func (p *pass) readPrevious(ctx context.Context, o *observed) (err error) {
	record := o.export.Status.Untried
	if record == nil || record.PreviousKind == "" {
		return nil
	}
	o.previous, err = p.readObject(ctx, client.ObjectKey{Namespace: o.export.Namespace, Name: o.previousName()}, record.PreviousKind)
	return err
}

// keepsPrevious goes by the label, because the old content may have no keys.
func (o *observed) keepsPrevious() bool {
	return o.owns(o.previous) && o.previous.GetLabels()[v1.LabelPrevious] != ""
}

// needsPrevious reports whether the recorded status and the next one both name the same copy.
func (o *observed) needsPrevious(next *v1.ConfigExportStatus) bool {
	record := o.export.Status.Untried
	return record != nil && next.Untried != nil && record.PreviousKind != "" && record.PreviousKind == next.Untried.PreviousKind
}

// savePrevious copies the object's content, unless that is done or needless.
func (p *pass) savePrevious(ctx context.Context, o *observed, d *delivery) error {
	if !d.delivers || !o.needsPrevious(&d.status) || o.keepsPrevious() {
		return nil
	}
	object := o.target().empty()
	switch {
	case o.previous == nil:
		object.SetName(o.previousName())
		object.SetNamespace(o.export.Namespace)
		object.SetOwnerReferences(ownedBy(o.export, v1.GroupVersion.WithKind(v1.KindConfigExport)))
	case o.owns(o.previous):
		object = copyOf(o.previous)
	default:
		return fmt.Errorf("it doesn't belong to ConfigExport %s; delete it", o.export.Name)
	}
	object.SetLabels(o.copyLabels(v1.LabelPrevious, o.export.Name))
	filesOf(o.object).fill(object, false)
	return p.writeObject(ctx, o.previous, object)
}

// emptyPrevious drops old content that the export no longer needs.
func (p *pass) emptyPrevious(ctx context.Context, o *observed, d *delivery) error {
	if !o.keepsPrevious() || o.needsPrevious(&d.status) {
		return nil
	}
	object := copyOf(o.previous)
	delete(object.GetLabels(), v1.LabelPrevious)
	files{}.fill(object, false)
	return p.writeObject(ctx, o.previous, object)
}
