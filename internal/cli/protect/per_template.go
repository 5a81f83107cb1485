package protect

import (
	"crypto/sha256"
	"fmt"
	"path"
	"regexp"
	"slices"
)

// With Settings.CopyPerTemplate, each workload has its own export of a ConfigMap, and the copy's name ends in a hash of
// the workload's pod spec. So a new template never reads the copy of an old one, and doesn't affect other workloads.
// The export's own name has no such hash, so a tool that doesn't prune leaves no exports behind.

// These names are copied from api/v1, which the command line doesn't link.
const (
	templateAnnotationPrefix = "template.conclave.dev/"
	watchedLabel             = "conclave.dev/watched"
)

// templateCopySuffix matches what the name of a template's copy adds to its ConfigMap's name.
var templateCopySuffix = regexp.MustCompile(`^(-[0-9a-f]{6})?-live-[0-9a-f]{10}$`)

// templateHash hashes the pod spec before the patch, and the checksum of the workload's other inputs. A change of the
// data that it hashes restarts the users' pods at their next upgrade, and skips that upgrade's trial.
func (p Patch) templateHash() string {
	sum := sha256.New()
	// The workload's name counts, so that the hash alone distinguishes two workloads' copies.
	fmt.Fprintf(sum, "%q %q", p.workload, p.InputsChecksum)
	hashNode(sum, nodeAt(p.workload.node, "/spec/template/spec"))
	return fmt.Sprintf("%.5x", sum.Sum(nil))
}

// Resources returns the ConfigExports to generate.
func (p *Plan) Resources() []Export {
	if p.Settings.CopyPerTemplate {
		return p.workloadExports
	}
	return p.Exports
}

// splitExports plans an export for each workload of each protected ConfigMap, and points the patches at their copies.
func (p *planner) splitExports() {
	for _, patch := range p.Patches {
		user := Object{Kind: patch.Target.Kind, Name: patch.Target.Name}
		hash := patch.templateHash()
		for _, shared := range p.Exports {
			if !slices.Contains(shared.Restart, user) {
				continue
			}
			own := shared
			own.Name = shared.nameFor(user)
			own.Restart = []Object{user}
			own.TemplateHash = hash
			p.workloadExports = append(p.workloadExports, own)
			for i, rename := range patch.Renames {
				if rename.From == own.ConfigMap {
					patch.Renames[i].To = own.Name + "-" + hash
				}
			}
		}
	}
}

// nameFor returns the name of one workload's export. It must not depend on the other workloads, because a new name
// means a new copy, which gets no trial.
func (e Export) nameFor(user Object) string {
	if user.Kind == "Deployment" && user.Name == e.ConfigMap {
		return e.Name
	}
	return exportName(fmt.Sprintf("%s-%.3x", e.ConfigMap, sha256.Sum256([]byte(user.Kind+"/"+user.Name))))
}

// requireCopies removes "optional" from the references to a whole copy. The original is among the manifests, so it
// is never missing. But each new template's copy comes a moment after its pods, which must not start without it.
func (p Patch) requireCopies() {
	for _, rename := range p.Renames {
		reference := nodeAt(p.workload.node, path.Dir(rename.Pointer))
		namesKeys := keyIndex(reference, "key") >= 0 || len(field(reference, "items").Content) > 0
		if !namesKeys {
			deleteField(reference, "optional")
		}
	}
}

// markOriginal puts the template's hash on the original ConfigMap, which deploy tools write before the workload and
// the export. The operator then never sees new content without knowing its template.
func (e Export) markOriginal() {
	metadata := field(e.source.node, "metadata")
	setString(ensureMapping(metadata, "labels"), watchedLabel, "true")
	setString(ensureMapping(metadata, "annotations"), templateAnnotationPrefix+e.Name, e.TemplateHash)
}
