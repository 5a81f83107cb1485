package protect

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// Charts put a ConfigMap's hash into a pod annotation, such as checksum/config, so that a change restarts the
// pods. For a protected ConfigMap, one whose changes go through a rollout, the operator does the restart, so the
// patch removes the annotation. This file guesses from an annotation's name what its hash covers.

var (
	// checksumWord matches a word that marks a checksum. rollme is the random annotation in Helm's manual.
	checksumWord = regexp.MustCompile(`^(checksums?|hash|digest|sum|(sha\d*|md5)(sum)?|rollme)$`)
	// configWord matches a generic word for configuration, such as "config" or "cm".
	configWord = regexp.MustCompile(`^(config(map|uration)?s?|conf|cm|map)$`)
	// secretName matches a word that suggests a Secret, such as "password".
	secretName = regexp.MustCompile(`(?i)(secret|passw|cred|token|tls|cert)`)
	// hashValue matches a hexadecimal hash that is at least as long as MD5.
	hashValue = regexp.MustCompile(`^[0-9a-f]{32,}$`)

	// domainPrefix matches the start of a name such as "example.com/config-hash".
	domainPrefix = regexp.MustCompile(`^[^/]*\.[a-z]{2,4}/`)
	yamlSuffix   = regexp.MustCompile(`\.ya?ml$`)
	// wordBoundary finds the joint in "configHash", "confighash" and "configchecksum".
	wordBoundary = regexp.MustCompile(`([a-z])([A-Z]|checksum|hash$)`)
	wordPattern  = regexp.MustCompile(`[a-z0-9]+`)
)

// splitWords returns the lower-case words of a name, without a leading domain or a file extension.
func splitWords(name string) []string {
	name = domainPrefix.ReplaceAllString(name, "")
	name = yamlSuffix.ReplaceAllString(name, "")
	name = wordBoundary.ReplaceAllString(name, "$1-$2")
	return wordPattern.FindAllString(strings.ToLower(name), -1)
}

func hasChecksumName(name string) bool {
	return strings.Contains(name, "checksum") || slices.ContainsFunc(splitWords(name), checksumWord.MatchString)
}

// chooseChecksums divides the pod annotations that look like checksums into those to remove and those to keep.
// Charts use such annotations to restart pods when a ConfigMap or Secret changes.
func (p *planner) chooseChecksums(w *workload) (removed, kept []string) {
	if p.Settings.Legacy {
		return w.legacyChecksums(), nil
	}
	annotations := w.Spec.Template.Metadata.Annotations
	for _, name := range slices.Sorted(maps.Keys(annotations)) {
		isChecksum := hasChecksumName(name) || hashValue.MatchString(annotations[name])
		switch {
		case slices.Contains(p.Settings.KeepChecksums, name):
			kept = append(kept, name)
		case slices.Contains(p.Settings.RemoveChecksums, name):
			removed = append(removed, name)
		case isChecksum && p.namesProtectedConfig(w, name):
			removed = append(removed, name)
		case isChecksum:
			kept = append(kept, name)
		}
	}
	return removed, kept
}

// namesProtectedConfig reports whether a checksum annotation seems to cover only protected ConfigMaps. Its name
// must match one of them or have a generic word such as "config", and must not suggest a Secret or an
// unprotected ConfigMap. In doubt it reports false. Keeping a checksum needlessly costs a restart, but removing
// a Secret's checksum would leave the pods running with an old password.
func (p *planner) namesProtectedConfig(w *workload, annotation string) bool {
	words := slices.DeleteFunc(splitWords(annotation), checksumWord.MatchString)
	if len(words) == 0 || slices.ContainsFunc(words, secretName.MatchString) {
		return false
	}
	isNamed := func(object string) bool { return endsInWords(object, words) }
	protected, skipped := p.partitionConfigMaps(w)
	unprotected := slices.Concat(skipped, w.references().secrets)
	if slices.ContainsFunc(unprotected, isNamed) {
		return false
	}
	return slices.ContainsFunc(protected, isNamed) || slices.ContainsFunc(words, configWord.MatchString)
}

// endsInWords reports whether an object's name ends in the given words. It ignores generic words such as
// "config", unless all the words are generic. So checksum/db-config matches web-db, and checksum/config matches
// web-config.
func endsInWords(object string, words []string) bool {
	objectWords := splitWords(object)
	specific := slices.DeleteFunc(slices.Clone(words), configWord.MatchString)
	if len(specific) > 0 {
		words = specific
		objectWords = slices.DeleteFunc(objectWords, configWord.MatchString)
	}
	start := len(objectWords) - len(words)
	return start >= 0 && slices.Equal(objectWords[start:], words)
}

// otherChecksums describes the checksums in pod labels and variables.
// They are never removed, because a selector or the program may need them.
func (w *workload) otherChecksums() (found []string) {
	for name := range w.Spec.Template.Metadata.Labels {
		if hasChecksumName(name) {
			found = append(found, "label "+name)
		}
	}
	for _, c := range w.containers() {
		for _, v := range nonNil(c.Env) {
			if hasChecksumName(v.Name) && hashValue.MatchString(v.Value) {
				found = append(found, "variable "+v.Name)
			}
		}
	}
	slices.Sort(found)
	return slices.Compact(found)
}
