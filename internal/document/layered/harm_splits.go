package layered

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
)

// fieldValues maps the JSON pointer of each scalar and list of a merged file to its value.
type fieldValues map[string]any

// has reports whether a field has a value.
func (v fieldValues) has(field string, value any) bool {
	own, exists := v[field]
	return exists && reflect.DeepEqual(own, value)
}

func (v fieldValues) add(pointer string, value any) {
	object, isObject := value.(map[string]any)
	if !isObject && pointer != "" {
		v[pointer] = value
	}
	for name, member := range object {
		v.add(jsonpointer.Child(pointer, name), member)
	}
}

// valuesOf merges some sources. The result is empty if that fails, or once the change has used up maxComparedBytes.
func (f *HarmFinder) valuesOf(sources []document.Part) fieldValues {
	values := fieldValues{}
	f.comparedBytes += sizeOf(sources)
	if f.comparedBytes <= maxComparedBytes {
		values.add("", DecodeJSON(MergedJSON(f.Workspace, sources, Document{}.ProfileFor(sources))))
	}
	return values
}

// newBase is a new file of the base, with the values that readers get from it.
type newBase struct {
	file   document.Part
	values func() fieldValues
}

// checkSplits applies the rule for a file that is split only in the base. A field moves with its value into a new file
// of the base, while its override stays in the old file. Readers of the new file then get the base's value.
func (f *HarmFinder) checkSplits(stack Stack, merges []Merge) {
	hasBase := func(sources []document.Part) bool {
		return len(sources) > 0 && stack.LayerIndex(sources[0].Key) == 0 && IsNamedFile(sources[0].Key)
	}
	var created []newBase
	for _, m := range merges {
		if hasBase(m.After) && !hasBase(m.Before) && len(created) < maxComparedFiles {
			values := sync.OnceValue(func() fieldValues { return f.valuesOf(m.After) })
			created = append(created, newBase{m.After[0], values})
		}
	}
	if len(created) == 0 {
		return
	}
	for _, m := range merges {
		keepsOverlay := len(m.Before) > 1 && len(m.After) > 1
		if !keepsOverlay || !hasBase(m.Before) || !hasBase(m.After) {
			continue
		}
		// An old file with only a comment is how a person confirms a rename in one layer; see checkRename.
		if document.HasFields(m.After[0]) && !hasSameFields(m.Before[0], m.After[0]) {
			f.checkSplit(m, created)
		}
	}
}

// checkSplit adds a harm for the first field that moves from the base of a merge into a new file, without its override.
func (f *HarmFinder) checkSplit(m Merge, created []newBase) {
	moved, kept := f.valuesOf(m.Before[:1]), f.valuesOf(m.After[:1])
	for field := range kept {
		delete(moved, field)
	}
	if len(moved) == 0 {
		return
	}
	before, after := f.valuesOf(m.Before), f.valuesOf(m.After)
	for _, field := range slices.Sorted(maps.Keys(moved)) {
		override, isSet := after[field]
		if !isSet || !before.has(field, override) || moved.has(field, override) {
			continue
		}
		at := slices.IndexFunc(created, func(base newBase) bool { return base.values().has(field, moved[field]) })
		if at < 0 {
			continue
		}
		fields, _ := Explain(f.Workspace, m.After, m.profileFor(m.After))
		overlay := sourceOf(m.After, fields, field)
		harm := Harm{Rule: remedy.RuleRenamed, Key: overlay.Key, Line: LineOf(f.Workspace, overlay, field)}
		harm.Sources = append(slices.Clone(m.After), created[at].file)
		name := "a field"
		if !f.hidesAny(harm.Sources) {
			harm.Field, name = field, fmt.Sprintf("the field %.200s", field)
		}
		harm.Text = fmt.Sprintf("%s has moved from %q to %q, but its override stays here, so readers of the new file would get the base's value; "+
			"move the override too. If both files need the field, set it in an overlay of the new file", name, m.After[0].Key, created[at].file.Key)
		f.Add(harm, true)
		return
	}
}
