package configexport

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// If all pod templates share one copy, a new template goes out at once, and the original's change follows after its
// trial. After a withdrawal, the pods then stay on a combination that no commit contains. This file detects that, so
// that the status can advise a rollback.

// podSpecsHash returns a hash of the workloads' pod specs, or "" if they are unknown or can't get ahead of the copy.
func (o *observed) podSpecsHash() string {
	names := o.existingWorkloads()
	if o.export.Spec.CopyOf == "" || o.hasCopyPerTemplate() || len(names) == 0 {
		return ""
	}
	sum := sha256.New()
	for _, name := range names {
		_, template := o.workloads[name].selectorAndTemplate()
		if template != nil {
			_ = json.NewEncoder(sum).Encode(template.Spec) // It came from JSON.
		}
	}
	return fmt.Sprintf("%.8x", sum.Sum(nil))
}

// hasUnpairedPodSpecs reports whether a pod spec has changed since the original last equaled the stable content.
func (o *observed) hasUnpairedPodSpecs() bool {
	hash := o.podSpecsHash()
	return hash != "" && hash != o.export.Status.PairedPodSpecs
}

// recordTemplateAhead sets status.templateAhead and status.pairedPodSpecs.
func (o *observed) recordTemplateAhead(status *v1.ConfigExportStatus) {
	status.TemplateAhead = false
	if !o.hasUnpairedPodSpecs() {
		return
	}
	// A deploy tool writes the original before the workloads, and a reconcile reads them in the opposite order. So
	// a new pod spec is never seen together with the original from before its deploy.
	originalHasChange := o.original != nil && !maps.Equal(o.stable.content.files, filesOf(o.original))
	if originalHasChange && status.PairedPodSpecs != "" {
		status.TemplateAhead = true
		return
	}
	status.PairedPodSpecs = o.podSpecsHash()
}
