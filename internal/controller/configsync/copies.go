package configsync

import (
	"fmt"
	"regexp"
	"slices"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// This file has the facts that several controllers must know about a ConfigExport's copy.

var templateHashPattern = regexp.MustCompile(`^[0-9a-f]{1,10}$`)

// DeployedTemplate returns an export's spec.templateHash, unless its original's annotations override that.
func DeployedTemplate(export *v1.ConfigExport, annotations map[string]string) string {
	hash := annotations[v1.AnnotationTemplatePrefix+export.Name]
	if export.Spec.TemplateHash != "" && templateHashPattern.MatchString(hash) {
		return hash
	}
	return export.Spec.TemplateHash
}

// IsUntried reports whether an export's content has skipped its trial, and no bake or earlier delivery has proven it.
func IsUntried(status *v1.ConfigExportStatus) bool {
	record := status.Delivery
	isProven := record != nil && slices.Contains(record.Proven, status.Digest) &&
		!slices.Contains(record.Unproven, status.Digest)
	return status.SkippedTrial && !isProven
}

// SkippedTrialWarning explains IsUntried.
func SkippedTrialWarning(export *v1.ConfigExport) string {
	return fmt.Sprintf("The current content of ConfigMap %s went out untried, because it came with another pod template. "+
		"If that deploy changed no image, pod spec or Secret, look for a value that differs in each render.", export.Spec.CopyOf)
}

// TemplateAheadWarning explains status.templateAhead after a withdrawal.
const TemplateAheadWarning = "Warning: the pods have a new template, but run the old configuration. " +
	"Roll the whole deploy back, as with helm rollback."
