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
// has the changed files. A layer may lose all its keys if they show that readers get the same values without them.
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
			if slices.Equal(before.Layers, after.Layers) && f.isRedundant(layer, before, merges) {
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

// isRedundant reports whether readers lose nothing with the keys of a layer, as after its values moved into the base.
// That holds if putting any of those keys back would change no merged value.
func (f *HarmFinder) isRedundant(layer string, before Release, merges []Merge) bool {
	remaining := map[string][]document.Part{}
	lost := map[string]document.Part{}
	for _, m := range merges {
		for _, source := range m.Before {
			if strings.HasPrefix(source.Key, layer) {
				lost[source.Key], remaining[source.Key] = source, m.After
			}
		}
	}
	stack, comparedBytes := Stack{Layers: before.Layers}, 0
	byLayer := func(a, b document.Part) int { return stack.LayerIndex(a.Key) - stack.LayerIndex(b.Key) }
	for file := range before.Files(layer) {
		after := remaining[file.Key]
		restored := append(slices.Clone(after), lost[file.Key])
		slices.SortFunc(restored, byLayer)
		comparedBytes += sizeOf(restored) + sizeOf(after)
		m := Merge{Before: restored, After: after, Layers: before.Layers}
		// A comparison sees only the default profile, so it would miss the values of another.
		if len(after) == 0 || comparedBytes > maxComparedBytes || m.profileFor(restored) != "" || !f.keepsValue(m) {
			return false
		}
	}
	return true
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
