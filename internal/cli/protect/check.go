package protect

import (
	"fmt"
	"path/filepath"
	"slices"

	"github.com/aymanbagabas/go-udiff"
)

// This file is "conclave protect --check". A folder holds the resources and the kustomize patch that "protect
// --out" generated. Each export (ConfigExport) in it maintains a copy of a ConfigMap, such as web-live for web,
// and the patch points the workloads at the copies.

// Drift is the result of Check.
type Drift struct {
	// Diff is a unified diff of the files that were made for other manifests. It is empty if there are none.
	Diff string `json:"diff"`
	// Edited lists the files that were generated for these manifests, and then edited outside the channel's
	// policy.
	Edited []string `json:"edited,omitempty"`
}

// Check compares a folder's resources and patch with the plan.
func (p *Plan) Check(dir string) (drift Drift, _ error) {
	files, err := p.files(dir, ResourcesFile, componentFile)
	for _, f := range files {
		if !f.isCurrent() {
			drift.Diff += udiff.Unified(f.path, f.path, f.onDisk, f.generated)
		} else if f.isEdited() {
			drift.Edited = append(drift.Edited, f.path)
		}
	}
	return drift, err
}

// exportResource is the part of a ConfigExport that CheckPatched needs.
type exportResource struct {
	Metadata metadata
	Spec     struct{ Restart []Object }
}

// CheckPatched compares patched manifests with a folder's exports. It returns a line for each
// workload that an export lists, and that doesn't use the copy in place of the original.
func (m *Manifests) CheckPatched(dir string) (problems []string, _ error) {
	path := filepath.Join(dir, ResourcesFile)
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	documents, err := parseDocuments(path, text)
	if err != nil {
		return nil, err
	}
	checked := 0
	for _, d := range documents {
		if d.root == nil || field(d.root, "kind").Value != "ConfigExport" {
			continue
		}
		var export exportResource
		if err := decode(d.root, &export); err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		for _, target := range export.Spec.Restart {
			checked++
			if reason := m.whyUnpatched(target, export.Metadata); reason != "" {
				problems = append(problems, fmt.Sprintf("%s/%s %s", target.Kind, target.Name, reason))
			}
		}
	}
	if checked == 0 {
		return nil, fmt.Errorf("%s has no ConfigExport that lists a workload; generate the folder again", path)
	}
	slices.Sort(problems)
	return slices.Compact(problems), nil
}

// whyUnpatched says why a workload doesn't get its configuration from an export, or returns "".
func (m *Manifests) whyUnpatched(target Object, export metadata) string {
	reason := "isn't among the manifests"
	for _, w := range m.workloads {
		if w.Kind != target.Kind || w.Metadata.Name != target.Name || w.Metadata.isHook() {
			continue
		}
		namespace := w.Metadata.Namespace
		if namespace != "" && export.Namespace != "" && namespace != export.Namespace {
			reason = fmt.Sprintf("is in namespace %s, and its copies are in %s", namespace, export.Namespace)
			continue
		}
		used := w.configMapNames()
		for _, name := range used {
			if exportName(name) == export.Name {
				return fmt.Sprintf("refers to %s instead of %s", name, export.Name)
			}
		}
		if !slices.Contains(used, export.Name) {
			return "doesn't refer to " + export.Name
		}
		return ""
	}
	return reason
}
