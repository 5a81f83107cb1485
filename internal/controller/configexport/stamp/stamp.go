package stamp

import (
	"fmt"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/exportmeta"
)

// A ConfigExport restarts a workload by setting an annotation on its pod template. The value has the form
// CHANGES-DIGEST-UID, such as 3-9f86d081884c7d65-6ba7b810.

// Key returns the name of an export's annotation.
func Key(export *v1.ConfigExport) string {
	return v1.AnnotationExportPrefix + export.Name
}

// Value returns the annotation's value for the change that a status describes. If content changes from A to B
// and back before any restart, a pod may have started with B, although the digest is A's again. So the value
// includes the count of changes. The UID makes the values of a re-created export differ from earlier ones.
// So does spec.templateHash for each template's copy, whose count starts again.
func Value(export *v1.ConfigExport, status *v1.ConfigExportStatus) string {
	return exportmeta.Stamp{
		Changes: status.Changes, Digest: status.Digest, UID: string(export.UID),
		TemplateHash: export.Spec.TemplateHash,
		// The count also starts again when a template returns, and the workload may still have a value from its last use.
		Revision: status.Revision,
	}.String()
}

// Exists reports whether the export has restarted the pods of a template.
func Exists(export *v1.ConfigExport, template *corev1.PodTemplateSpec) bool {
	return template.Annotations[Key(export)] != ""
}

// State says what has become of a workload's restart for the content in an export's status.
type State int

const (
	// Current means that the template has the restart annotation for that content, possibly from an earlier
	// export of that name.
	Current State = iota
	// Dropped means that only the template has lost the annotation, as in a client-side apply of empty
	// annotations.
	Dropped
	// Undone means that the workload is back at a revision from before the restart.
	Undone
)

// StateOf returns the State of a workload's restart. A restart of a Deployment sets the annotation both on the
// Deployment itself (annotations) and on its template. kubectl rollout undo reverts both. An apply can drop the
// template's annotation, but never restores an older value.
func StateOf(export *v1.ConfigExport, annotations map[string]string, template *corev1.PodTemplateSpec) State {
	switch {
	case isForLastChange(export, template.Annotations):
		return Current
	case !Exists(export, template) && IsFor(export, annotations, export.Status.Digest):
		return Dropped
	}
	return Undone
}

// IsFor reports whether annotations record an export's restart for the content with the given digest.
func IsFor(export *v1.ConfigExport, annotations map[string]string, digest string) bool {
	return strings.Contains(annotations[Key(export)], contentPart(digest))
}

// IsForObject reports whether annotations record a restart for the current content of the export's current object.
// kubectl apply leaves the annotation in later pod templates, whose own copies may have had other content.
func IsForObject(export *v1.ConfigExport, annotations map[string]string) bool {
	isSameCopy := strings.Contains(annotations[Key(export)], export.Spec.TemplateHash)
	return isSameCopy && isForLastChange(export, annotations)
}

// isForLastChange is IsFor with the current content, but refuses the same export's restart for an earlier change. An
// undo can bring that annotation back, with pods that started while the object had other content.
func isForLastChange(export *v1.ConfigExport, annotations map[string]string) bool {
	value := annotations[Key(export)]
	count, _, _ := strings.Cut(value, "-")
	changes, _ := strconv.ParseInt(count, 10, 64) // IsFor refuses a value of another form.
	isEarlier := changes < export.Status.Changes && strings.Contains(value, fmt.Sprintf("-%.8s", export.UID))
	return !isEarlier && IsFor(export, annotations, export.Status.Digest)
}

func contentPart(digest string) string { return fmt.Sprintf("-%.16s-", digest) }
