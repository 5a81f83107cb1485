package layered

import (
	"crypto/sha256"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
)

// These rules compare two releases. They don't apply to a write, because a rename may take several writes.

// Release is the keys that a channel's readers get. The zero value stands for a channel without a release.
type Release struct {
	Layers []string
	// Files yields the keys under a prefix of the layers, in order. Their values may be missing.
	Files func(prefix string) iter.Seq[document.Part]
}

// firstFile returns the first key under a prefix, or none.
func (r Release) firstFile(prefix string) []document.Part {
	for file := range r.Files(prefix) {
		return []document.Part{file}
	}
	return nil
}

// CheckLayers applies the rules for a layer without keys, and for a base that overrides an environment.
func (f *HarmFinder) CheckLayers(before, after Release) {
	for _, layer := range after.Layers {
		if after.firstFile(layer) != nil {
			continue
		}
		harm := Harm{Rule: remedy.RuleEmptyLayer, Key: layer, Text: "has no keys"}
		wasLayer := slices.Contains(before.Layers, layer)
		if wasLayer {
			harm.Sources = before.firstFile(layer)
		}
		if harm.Sources != nil {
			harm.Text = "would lose all its keys"
		}
		harm.Text += ", so readers would get only the values of the other layers; look for a misspelled or renamed folder. " +
			"To leave it empty on purpose, keep a file with a comment there"
		f.Add(harm, !wasLayer || harm.Sources != nil)
	}
	if layer := overriddenByBase(after.Layers); layer != "" {
		f.Add(Harm{
			Rule: remedy.RuleBaseLast, Key: after.Layers[len(after.Layers)-1],
			Text: fmt.Sprintf("is last, so readers would get its values instead of those of %q; name the base first", layer),
		}, overriddenByBase(before.Layers) == "")
	}
}

// CheckNames applies the rules for files that are no longer merged, or never were, because their names differ between
// the layers. merges has the merged files that may differ between the releases.
func (f *HarmFinder) CheckNames(after Release, merges []Merge) {
	stack := Stack{Layers: after.Layers}
	// lost has the deleted files whose namesakes stay, by each of their traits.
	lost := map[fileTrait]document.Part{}
	for _, m := range merges {
		for _, source := range m.Before {
			stays := slices.ContainsFunc(m.After, func(other document.Part) bool { return other.Key == source.Key })
			if !stays && IsNamedFile(source.Key) && document.HasFields(source) && anyHasFields(m.After) {
				for _, trait := range traitsOf(stack, source) {
					lost[trait] = source
				}
			}
		}
	}
	var withoutBase []document.Part
	for _, m := range merges {
		if len(m.Before) > 0 {
			continue
		}
		for _, file := range m.After {
			isRenamed := len(lost) > 0 && f.checkRename(stack, file, lost)
			if !isRenamed && stack.LayerIndex(m.After[0].Key) > 0 && IsNamedFile(file.Key) {
				withoutBase = append(withoutBase, file)
			}
		}
	}
	f.checkSpellings(after, withoutBase)
}

// fileTrait is what a renamed file has in common with its old self: the layer, and either the stem or the content.
type fileTrait struct {
	layer   int
	stem    string
	content [sha256.Size]byte
}

func traitsOf(stack Stack, file document.Part) []fileTrait {
	layer, name := stack.LayerIndex(file.Key), Relax(file.Key)
	return []fileTrait{
		{layer: layer, stem: strings.TrimSuffix(name, path.Ext(name))},
		{layer: layer, content: sha256.Sum256(file.Value)},
	}
}

// checkRename adds a harm and returns true if a new file is one of the lost files under another name.
func (f *HarmFinder) checkRename(stack Stack, file document.Part, lost map[fileTrait]document.Part) bool {
	for _, trait := range traitsOf(stack, file) {
		if old, isLost := lost[trait]; isLost {
			f.Add(Harm{
				Rule: remedy.RuleRenamed, Key: file.Key, Sources: []document.Part{old, file},
				Text: fmt.Sprintf("the file replaces %q, but other layers keep that name, so readers would no longer get them merged; "+
					"rename it in all layers, or keep the old file with a comment", old.Key),
			}, true)
			return true
		}
	}
	return false
}

// checkSpellings adds a harm for each overlay that misses a file of the base only by YAML's other extension or by
// letter case, as prod/app.yml misses base/app.yaml.
func (f *HarmFinder) checkSpellings(after Release, overlays []document.Part) {
	if len(overlays) == 0 {
		return
	}
	stack, base := Stack{Layers: after.Layers}, after.Layers[0]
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
				}, true)
			}
		}
	}
}

// has reports whether the release has a key. A key is the first that starts with itself.
func (r Release) has(key string) bool {
	first := r.firstFile(key)
	return first != nil && first[0].Key == key
}

func anyHasFields(files []document.Part) bool { return slices.ContainsFunc(files, document.HasFields) }
