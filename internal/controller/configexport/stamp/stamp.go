package stamp

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// Key returns the name of an export's annotation.
func Key(export *v1.ConfigExport) string {
	return v1.AnnotationExportPrefix + export.Name
}

// Value returns the stamp for the change that a status describes. It includes the count of changes,
// because a pod may have started between a change and its reversal. The UID makes the stamps of a
// re-created export differ from earlier ones.
func Value(export *v1.ConfigExport, status *v1.ConfigExportStatus) string {
	return fmt.Sprintf("%d%s%.8s", status.Changes, contentPart(status), export.UID)
}

// Exists reports whether the export has restarted the pods of a template.
func Exists(export *v1.ConfigExport, template *corev1.PodTemplateSpec) bool {
	return template.Annotations[Key(export)] != ""
}

// IsCurrent reports whether a template has a stamp for the content in the export's status.
// An earlier stamp for the same content counts too.
func IsCurrent(export *v1.ConfigExport, template *corev1.PodTemplateSpec) bool {
	return strings.Contains(template.Annotations[Key(export)], contentPart(&export.Status))
}

func contentPart(status *v1.ConfigExportStatus) string {
	return fmt.Sprintf("-%.16s-", status.Digest)
}
