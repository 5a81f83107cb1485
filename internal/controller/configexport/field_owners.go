package configexport

import (
	"context"
	"encoding/json"
	"maps"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/conclave-dev/conclave/internal/controller/configsync"
)

// The API server makes the operator an owner of each entry that it writes. A server-side apply can neither change nor
// remove such an entry, even long after the export is gone. So the operator gives up the entries after each write.

// releaseEntries removes the entries of an object that outlives the export from the operator's managed fields. object
// may be nil. A copy of an original keeps them, because no deploy tool takes it over.
func (r *reconciler) releaseEntries(ctx context.Context, o *observed, object client.Object) {
	isDeletedWithExport := o.owns(object) && !o.mustDisown(object)
	if !o.hasWritten(object) || isDeletedWithExport || o.export.Spec.CopyOf != "" {
		return
	}
	before := cloneObject(object)
	if !dropEntryOwnership(object.GetManagedFields()) {
		return
	}
	// The content is written, so a failure must not block the delivery. The next reconcile tries again.
	if err := r.createOrPatch(ctx, before, object); err != nil {
		log.FromContext(ctx).Info("Could not release the object's entries", "object", object.GetName(), "cause", err.Error())
	}
}

// dropEntryOwnership edits the operator's managed fields in place, and reports whether they had an entry. It leaves the
// maps of the entries. Without any managed fields, the next apply would assign all entries to "before-first-apply".
func dropEntryOwnership(managers []metav1.ManagedFieldsEntry) (changed bool) {
	for _, manager := range managers {
		if manager.Manager != configsync.FieldManager || manager.FieldsV1 == nil {
			continue
		}
		var fields map[string]map[string]json.RawMessage
		encoded, _ := manager.FieldsV1.MarshalJSON() // The fields came as JSON.
		if json.Unmarshal(encoded, &fields) != nil {
			continue
		}
		for _, name := range []string{"f:data", "f:binaryData"} {
			maps.DeleteFunc(fields[name], func(field string, _ json.RawMessage) bool {
				isEntry := strings.HasPrefix(field, "f:")
				changed = changed || isEntry
				return isEntry
			})
		}
		encoded, _ = json.Marshal(fields)
		_ = manager.FieldsV1.UnmarshalJSON(encoded) // It only copies the bytes.
	}
	return changed
}
