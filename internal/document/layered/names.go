package layered

import (
	"path"
	"slices"
	"strings"
)

// This file compares the name of an overlay with a name in the base. It knows no environment's name except the
// layer's own.

// separators may stand between a layer's name and the rest of a file's name.
const separators = "./-_"

// Relax makes names equal that differ only in case, or in the two extensions of YAML.
func Relax(name string) string {
	lower := strings.ToLower(name)
	if stem, isShort := strings.CutSuffix(lower, ".yml"); isShort {
		return stem + ".yaml"
	}
	return lower
}

// MayOverride reports whether the name of a layer's file suggests that it overrides baseName. The two form a pair only
// if the base has no other such file, and no namesake of the overlay.
func MayOverride(layer, name, baseName string) bool {
	return slices.Contains(baseNames(layer, name), Relax(baseName)) || (isBare(layer, name) && areSiblings(name, baseName))
}

// baseNames returns the relaxed names that remain when a layer's own name and one separator are removed from the name
// of one of its files. In the layer app/qa/, both settings.QA.yml and settings/qa.yml give settings.yaml.
func baseNames(layer, name string) (names []string) {
	word, name := layerName(layer), Relax(name)
	for start := range len(name) {
		if !strings.HasPrefix(name[start:], word) {
			continue
		}
		before, after := name[:start], name[start+len(word):]
		followsSeparator := before != "" && strings.Contains(separators, before[len(before)-1:])
		precedesSeparator := after != "" && strings.Contains(separators, after[:1])
		if followsSeparator && (after == "" || precedesSeparator) {
			names = append(names, before[:len(before)-1]+after)
		}
		if precedesSeparator && (before == "" || followsSeparator) {
			names = append(names, before+after[1:])
		}
	}
	return slices.Compact(names)
}

// isBare reports whether a file's name is only its layer's name and an extension, as with live.json in live/. Such
// a name doesn't say which file it overrides.
func isBare(layer, name string) bool {
	file := path.Base(strings.ToLower(name))
	return strings.TrimSuffix(file, path.Ext(file)) == layerName(layer)
}

// areSiblings reports whether two names have the same folder and extension, as default.json and live.json have.
func areSiblings(a, b string) bool {
	a, b = Relax(a), Relax(b)
	return path.Dir(a) == path.Dir(b) && path.Ext(a) == path.Ext(b)
}

// layerName returns the last folder of a layer, in lower case.
func layerName(layer string) string { return strings.ToLower(path.Base(layer)) }
