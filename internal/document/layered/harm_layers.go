package layered

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
)

// These rules compare the layers of two releases. They don't apply to a write, because filling a layer may take
// several.

// Release is the keys that a channel's readers get. The zero value stands for a channel without a release.
type Release struct {
	Layers []string
	// Files yields the keys under a prefix of the layers, in order. Their values may be missing.
	Files func(prefix string) iter.Seq[document.Part]
}

// FilesNamed yields keys without values, for Release.Files.
func FilesNamed(keys []string) iter.Seq[document.Part] {
	return func(yield func(document.Part) bool) {
		slices.Values(keys)(func(key string) bool { return yield(document.Part{Key: key}) })
	}
}

// firstFile returns the first key under a prefix, or none.
func (r Release) firstFile(prefix string) []document.Part {
	for file := range r.Files(prefix) {
		return []document.Part{file}
	}
	return nil
}

// CheckLayers applies the rules for a layer without keys, and for a base that overrides an environment. merges
// has the changed files. A layer may lose all its keys if they show that its values have moved into another.
func (f *HarmFinder) CheckLayers(before, after Release, merges []Merge) {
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
			if slices.Equal(before.Layers, after.Layers) && f.hasMoved(layer, before, merges) {
				continue
			}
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

// hasMoved reports whether the values of an emptied layer have moved into other layers. That holds if readers had a
// value from that layer, and putting any of its keys back would change no merged value. A layer that added nothing
// hasn't moved: its folder may have been renamed in the commit that gives it its first values.
func (f *HarmFinder) hasMoved(layer string, before Release, merges []Merge) bool {
	isInLayer := func(source document.Part) bool { return strings.HasPrefix(source.Key, layer) }
	byLostKey := map[string]Merge{}
	for _, m := range merges {
		if at := slices.IndexFunc(m.Before, isInLayer); at >= 0 {
			byLostKey[m.Before[at].Key] = m
		}
	}
	stack, comparedBytes, hadValue := Stack{Layers: before.Layers}, 0, false
	byLayer := func(a, b document.Part) int { return stack.LayerIndex(a.Key) - stack.LayerIndex(b.Key) }
	for file := range before.Files(layer) {
		m := byLostKey[file.Key]
		if len(m.After) == 0 {
			return false
		}
		restored := append(slices.Clone(m.After), m.Before[slices.IndexFunc(m.Before, isInLayer)])
		slices.SortFunc(restored, byLayer)
		comparedBytes += sizeOf(restored) + sizeOf(m.After)
		// A comparison sees only the default profile, so it would miss the values of another.
		if comparedBytes > maxComparedBytes || m.profileFor(restored) != "" ||
			!f.keepsValue(Merge{Before: restored, After: m.After}) {
			return false
		}
		others := slices.DeleteFunc(slices.Clone(m.Before), isInLayer)
		hadValue = hadValue || !f.keepsValue(Merge{Before: m.Before, After: others})
	}
	return hadValue
}

// maxComparedBytes limits the sources that a rule merges only to compare their values. A retry would repeat that work,
// so it must fit into the time of one request.
const maxComparedBytes = 2 << 20

func sizeOf(sources []document.Part) (size int) {
	for _, source := range sources {
		size += len(source.Value)
	}
	return size
}
