package document

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/jsonpointer"
)

// This file builds the explanation of a render: for each field of the result, the key that set or deleted it. A
// render merges layers, each the keys under one prefix: first the base, and then its overlays.

// explainedField says which key set or deleted a field of a document.
type explainedField struct {
	Field    string `json:"field"`
	Key      string `json:"key"`
	Revision uint64 `json:"revision"`
	By       string `json:"by,omitempty"`
	Deleted  bool   `json:"deleted,omitempty"`
}

// fieldBytes is the minimum JSON overhead of an explainedField.
const fieldBytes = len(`{"field":"","key":"","revision":1},`)

func fieldOf(name string, from *Part, deleted bool) explainedField {
	return explainedField{Field: name, Key: from.Key, Revision: from.Revision, By: from.Author, Deleted: deleted}
}

// measureFields returns the size of an explanation. Each field repeats its whole path, so they can be far larger than
// their document.
func measureFields(fields iter.Seq[explainedField]) (size docmodel.Size, _ error) {
	for f := range fields {
		size.AddText(f.Field)
		size.AddText(f.Key)
		size.AddText(f.By)
		size.Events++
		size.TextBytes += int64(fieldBytes)
		if size.TextBytes > MaxRenderBytes {
			return size, fmt.Errorf("%w: the explanation exceeds %d bytes", ErrTooLarge, MaxRenderBytes)
		}
	}
	return size, nil
}

// explain encodes the fields.
func (w *Workspace) explain(fields iter.Seq[explainedField]) (text []byte, err error) {
	size, err := measureFields(fields)
	if err != nil {
		return nil, err
	}
	err = w.Run(size.MemoryToEncode(JSON)+size.TextBytes+size.Events*docmodel.ItemBytes, func() error {
		list := slices.AppendSeq(make([]explainedField, 0, size.Events), fields)
		text, err = encodeRendered(map[string]any{"fields": list}, JSON)
		return err
	})
	return text, err
}

// layerCursor points at one layer's value at some path of the document, and tracks which key it came from. A
// path leads first through folders, and then into a key's value: /app/db/pool may be the folder app, the key
// app/db, and the field pool in that key's JSON.
type layerCursor struct {
	value any
	// parts are the layer's keys, sorted by name. It is nil once the cursor is inside a key's value.
	parts []namedPart
	// folder is the path so far, as a prefix of the parts' names.
	folder string
	// from is the key of the value, or the first key of the folder.
	from *Part
}

func rootCursor(tree any, parts []namedPart) layerCursor {
	sortByName(parts)
	return layerCursor{value: tree, parts: parts}
}

// member returns a cursor for the named member, and reports whether the layer has that member.
func (o layerCursor) member(name string) (layerCursor, bool) {
	object, _ := o.value.(map[string]any)
	value, has := object[name]
	if !has || o.parts == nil {
		return layerCursor{value: value, from: o.from}, has
	}
	byName := func(part namedPart, name string) int { return strings.Compare(part.name, name) }
	if at, isKey := slices.BinarySearchFunc(o.parts, o.folder+name, byName); isKey {
		return layerCursor{value: value, from: &o.parts[at].Part}, true
	}
	folder := o.folder + name + "/"
	at, _ := slices.BinarySearchFunc(o.parts, folder, byName)
	// No key of this layer has the member. That happens in the base, whose tree the merge changes in place: an
	// overlay added the member.
	if at == len(o.parts) || !strings.HasPrefix(o.parts[at].name, folder) {
		return layerCursor{}, false
	}
	return layerCursor{value: value, parts: o.parts, folder: folder, from: &o.parts[at].Part}, true
}

// treeFields yields each scalar, array, empty object and deletion under its JSON pointer. It attributes each to
// the last layer that has the path.
func treeFields(root any, layers []layerCursor) iter.Seq[explainedField] {
	return func(yield func(explainedField) bool) { walkFields(nil, root, layers, yield) }
}

// walkFields yields the fields under value, which is the merged document at path. layers holds each layer's
// value at that path. It returns false once yield does.
func walkFields(path []byte, value any, layers []layerCursor, yield func(explainedField) bool) bool {
	object, ok := value.(map[string]any)
	if !ok {
		return true
	}
	for _, name := range memberNames(layers) {
		var below []layerCursor
		for _, layer := range layers {
			if member, has := layer.member(name); has {
				below = append(below, member)
			}
		}
		member, present := object[name]
		last := below[len(below)-1]
		// A member that the result lacks is reported as deleted only if its last value is a null. Otherwise it
		// vanished because a later layer replaced an enclosing object.
		if !present && last.value != nil {
			continue
		}
		pointer := append(append(path, '/'), jsonpointer.Escape(name)...)
		inner, _ := member.(map[string]any)
		isLeaf := len(inner) == 0
		if isLeaf && !yield(fieldOf(string(pointer), last.from, !present)) {
			return false
		}
		if !walkFields(pointer, member, below, yield) {
			return false
		}
	}
	return true
}

func memberNames(layers []layerCursor) (names []string) {
	for _, layer := range layers {
		object, _ := layer.value.(map[string]any)
		for name := range object {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// fields yields each variable or property, once for every key that went into it.
func (m *keyMerge) fields(o RenderOptions) iter.Seq[explainedField] {
	_, rename := o.naming()
	fields := make([]explainedField, 0, len(m.values)+len(m.deleted))
	for name, null := range m.deleted {
		fields = append(fields, fieldOf(rename(name), null, true))
	}
	// Sort the deletions, which came in map order. The stable sort below then keeps each field's sources in the
	// order of their layers.
	slices.SortFunc(fields, func(a, b explainedField) int { return cmp.Compare(a.Key, b.Key) })
	for name, value := range m.values {
		for _, source := range value.sources {
			fields = append(fields, fieldOf(rename(name), source, false))
		}
	}
	slices.SortStableFunc(fields, func(a, b explainedField) int { return cmp.Compare(a.Field, b.Field) })
	return slices.Values(fields)
}
