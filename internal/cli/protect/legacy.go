package protect

import (
	"maps"
	"regexp"
	"slices"
)

// Users run "conclave protect --check" in CI on folders that version 0.5.0 generated. To reproduce such a
// folder, the planner and the templates follow that version's rules if Settings.Legacy is set. These rules only
// serve the check; no folder is written with them.

var (
	// legacyConfigFlag matches a flag with "config" or "cm" in its name, such as --config=web, and captures the
	// value.
	legacyConfigFlag = regexp.MustCompile(`(?i)(?:^|\s)-[-\w.]*(?:config|\bcm\b)` + flagValuePattern)
	// legacyChecksumName matches annotations such as checksum/config, config-hash and rollme.
	legacyChecksumName = regexp.MustCompile(`(?i)checksum|(config|configmap|cm)[-_./]?(hash|sha\d*)$|^rollme$`)
	// legacySecretName matches a name with "secret" after its last slash, such as checksum/secret.
	legacySecretName = regexp.MustCompile(`(?i)secret[^/]*$`)
)

// legacyChecksums returns the pod annotations that version 0.5.0 removed.
func (w *workload) legacyChecksums() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(w.Spec.Template.Metadata.Annotations)) {
		if legacyChecksumName.MatchString(name) && !legacySecretName.MatchString(name) {
			names = append(names, name)
		}
	}
	return names
}

// legacyNamespace returns the namespace that any workload names, even one without a ConfigMap.
func (m *Manifests) legacyNamespace(s Settings) (string, error) {
	candidates := map[string]bool{}
	for _, w := range m.workloads {
		if w.Metadata.Namespace != "" {
			candidates[w.Metadata.Namespace] = true
		}
	}
	if len(candidates) == 0 {
		return m.namespace(s)
	}
	return onlyNamespace(candidates)
}
