package layered

import (
	"bytes"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
)

// These rules find files that are no longer merged, or never were, because their names differ between the layers. Each
// gets the merged files of one stack that a change may affect.

// maxComparedFiles limits the new files of a layer with which CheckRenames compares a deleted file.
const maxComparedFiles = 100

// CheckRenames applies the rule for a file that is renamed in only one layer. The change takes the file from that
// layer, so that readers get other values. It also gives the layer a file that no other layer has, with one of the same
// fields. A deletion passes, and so do a split and a rename in all layers. It also applies checkSplits.
func (f *HarmFinder) CheckRenames(after Release, merges []Merge) {
	stack := Stack{Layers: after.Layers}
	f.checkSplits(stack, merges)
	f.newFields = map[string]SortedKeys{}
	base := sync.OnceValue(func() baseIndex {
		var keys []string
		for file := range after.Files(after.Layers[0]) {
			keys = append(keys, file.Key)
		}
		return newBaseIndex(after.Layers[0], keys)
	})
	isPaired := func(key string) bool {
		if !stack.hasNamedOverlay(key) {
			return false
		}
		layer := after.Layers[stack.LayerIndex(key)]
		_, hasPair := base().pairedName(layer, key[len(layer):])
		return hasPair
	}
	unpaired := sync.OnceValue(func() map[string]bool { return basesOfUnpairedOverlays(after, base()) })
	leavesPairBehind := func(key string) bool { return unpaired()[Relax(key[len(after.Layers[0]):])] }
	// unmatched has the new files that no other layer has, by the index of their layer.
	unmatched := map[int][]document.Part{}
	for _, m := range merges {
		if len(m.Before) > 0 || len(m.After) != 1 {
			continue
		}
		if at := stack.LayerIndex(m.After[0].Key); len(unmatched[at]) < maxComparedFiles {
			unmatched[at] = append(unmatched[at], m.After[0])
		}
	}
	for _, m := range merges {
		for _, old := range m.Before {
			candidates := unmatched[stack.LayerIndex(old.Key)]
			stays := slices.ContainsFunc(m.After, func(source document.Part) bool { return source.Key == old.Key })
			if stays || len(candidates) == 0 || m.HidesBase || !IsNamedFile(old.Key) {
				continue
			}
			switch {
			case isPaired(old.Key):
				// The framework finds any file that forms a pair, and the old name in another of its formats.
				isFound := func(file document.Part) bool { return isPaired(file.Key) || differsInFormat(file, old) }
				f.checkRename(old, slices.DeleteFunc(slices.Clone(candidates), isFound))
			case slices.ContainsFunc(m.After, document.HasFields) && !f.keepsValue(m):
				f.checkRename(old, candidates)
			case stack.LayerIndex(old.Key) == 0 && leavesPairBehind(old.Key):
				// The framework also finds the base in another of its formats.
				isFound := func(file document.Part) bool { return differsInFormat(file, old) }
				f.checkRename(old, slices.DeleteFunc(slices.Clone(candidates), isFound))
			}
		}
	}
}

// basesOfUnpairedOverlays returns the relaxed names of the bases that a release's overlays are named for, if the base
// layer has no file for them. That is application.yaml for a lone prod/application-prod.yml.
func basesOfUnpairedOverlays(r Release, base baseIndex) map[string]bool {
	names := map[string]bool{}
	for _, layer := range r.Layers[1:] {
		for file := range r.Files(layer) {
			name := file.Key[len(layer):]
			if _, hasPair := base.pairedName(layer, name); hasPair || hasName(base.keys, base.layer, name) {
				continue
			}
			for _, baseName := range baseNames(layer, name) {
				names[baseName] = true
			}
		}
	}
	return names
}

// differsInFormat reports whether a file has the key of an old one, except for the extension of a known format.
func differsInFormat(file, old document.Part) bool {
	return IsNamedFile(file.Key) && stem(file.Key) == stem(old.Key)
}

func stem(key string) string { return strings.TrimSuffix(key, path.Ext(key)) }

// keepsValue reports whether readers get the same fields and values after a change.
func (f *HarmFinder) keepsValue(m Merge) bool {
	before := DecodeJSON(MergedJSON(f.Workspace, m.Before, m.profileFor(m.Before)))
	after := DecodeJSON(MergedJSON(f.Workspace, m.After, m.profileFor(m.After)))
	return before != nil && reflect.DeepEqual(before, after)
}

// checkRename adds a harm for the first candidate that has a field or the content of a deleted file. Otherwise the
// deletion and the new files merely share a change, and refusing it would also refuse the revert of its opposite.
func (f *HarmFinder) checkRename(old document.Part, candidates []document.Part) {
	if !document.HasFields(old) {
		return
	}
	oldFields := f.dottedFields(old)
	at := slices.IndexFunc(candidates, func(file document.Part) bool {
		fields, isKnown := f.newFields[file.Key]
		if !isKnown {
			parsed := file
			if document.FileFormat(file) == "" { // The typo may be in the extension.
				parsed.Key, parsed.MediaType = old.Key, old.MediaType
			}
			fields = f.dottedFields(parsed)
			f.newFields[file.Key] = fields
		}
		return bytes.Equal(file.Value, old.Value) || slices.ContainsFunc(oldFields, fields.Has)
	})
	if at >= 0 {
		f.Add(Harm{
			Rule: remedy.RuleRenamed, Key: candidates[at].Key, Sources: []document.Part{old, candidates[at]},
			Text: fmt.Sprintf("the file replaces %q, but other layers keep that name, so readers would no longer get them merged; "+
				"rename it in all layers. If readers needn't get them merged, keep the old file with a comment", old.Key),
		}, true)
	}
}

// dottedFields returns the fields of a file in a form that doesn't depend on its format: db.host for /db/host.
func (f *HarmFinder) dottedFields(file document.Part) SortedKeys {
	sources := []document.Part{file}
	fields, _ := Explain(f.Workspace, sources, Document{}.ProfileFor(sources))
	var names SortedKeys
	for _, field := range fields {
		names = append(names, strings.ReplaceAll(strings.TrimPrefix(field.Field, "/"), "/", "."))
	}
	slices.Sort(names)
	return names
}

// CheckSpellings applies the rule for a new overlay that misses a file of the base only by YAML's other extension or by
// letter case, as prod/app.yml misses base/app.yaml. Without declared layers, nothing says that it should match.
func (f *HarmFinder) CheckSpellings(after Release, merges []Merge) {
	stack, base := Stack{Layers: after.Layers}, after.Layers[0]
	var overlays []document.Part
	for _, m := range merges {
		if len(m.Before) == 0 && len(m.After) > 0 && stack.LayerIndex(m.After[0].Key) > 0 && IsNamedFile(m.After[0].Key) {
			overlays = append(overlays, m.After...)
		}
	}
	if len(overlays) == 0 {
		return
	}
	layerOf := func(file document.Part) string { return after.Layers[stack.LayerIndex(file.Key)] }
	byName := map[string][]document.Part{}
	for _, file := range overlays {
		name := Relax(file.Key[len(layerOf(file)):])
		byName[name] = append(byName[name], file)
	}
	for baseFile := range after.Files(base) {
		name := baseFile.Key[len(base):]
		for _, file := range byName[Relax(name)] {
			if !after.has(layerOf(file) + name) {
				f.Add(Harm{
					Rule: remedy.RuleRenamed, Key: file.Key, Sources: []document.Part{file},
					Text: fmt.Sprintf("the file isn't merged with %q, because their names differ, so readers would get the base's values; rename it to %q",
						baseFile.Key, name),
				}, !merges[0].IsGuess)
			}
		}
	}
}

// has reports whether the release has a key. A key is the first that starts with itself.
func (r Release) has(key string) bool {
	first := r.firstFile(key)
	return first != nil && first[0].Key == key
}
