package document

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
)

// field says which key set or deleted a field of a document.
type field struct {
	Field    string `json:"field"`
	Key      string `json:"key"`
	Revision uint64 `json:"revision"`
	By       string `json:"by,omitempty"`
	Deleted  bool   `json:"deleted,omitempty"`
}

// fieldBytes is the least that JSON adds to the texts of a field.
const fieldBytes = len(`{"field":"","key":"","revision":1},`)

func fieldOf(name string, from *Part, deleted bool) field {
	return field{name, from.Key, from.Revision, from.Author, deleted}
}

// explain encodes the fields. It measures them first, because each repeats its
// whole path, so they can be far larger than their document.
func (w *Workspace) explain(fields iter.Seq[field]) (text []byte, err error) {
	var size extent
	for f := range fields {
		size.addText(f.Field + f.Key + f.By)
		size.events++
		size.textBytes += int64(fieldBytes)
		if size.textBytes > MaxRenderBytes {
			return nil, fmt.Errorf("%w: the explanation exceeds %d bytes", ErrTooLarge, MaxRenderBytes)
		}
	}
	err = w.Run(size.encodeBytes(JSON)+size.textBytes+size.events*itemBytes, func() error {
		list := slices.AppendSeq(make([]field, 0, size.events), fields)
		text, err = encodeRendered(map[string]any{"fields": list}, JSON)
		return err
	})
	return text, err
}

// origin is what one layer has at a path of the document.
type origin struct {
	value any
	// parts are the layer's keys, sorted by name. Inside a value they are nil.
	parts  []namedPart
	folder string
	// from is the key of the value, or the first key of the folder.
	from *Part
}

func rootOrigin(tree any, parts []namedPart) origin {
	sortByName(parts)
	return origin{value: tree, parts: parts}
}

// member returns what the layer has under a name, if anything.
func (o origin) member(name string) (origin, bool) {
	object, _ := o.value.(map[string]any)
	value, has := object[name]
	if !has || o.parts == nil {
		return origin{value: value, from: o.from}, has
	}
	byName := func(part namedPart, name string) int { return strings.Compare(part.name, name) }
	if at, isKey := slices.BinarySearchFunc(o.parts, o.folder+name, byName); isKey {
		return origin{value: value, from: &o.parts[at].Part}, true
	}
	folder := o.folder + name + "/"
	at, _ := slices.BinarySearchFunc(o.parts, folder, byName)
	if at == len(o.parts) || !strings.HasPrefix(o.parts[at].name, folder) {
		return origin{}, false // An overlay added it to the base's tree.
	}
	return origin{value, o.parts, folder, &o.parts[at].Part}, true
}

// treeFields yields each scalar, array, empty object and deletion under its JSON
// pointer. It comes from the last layer that has its path.
func treeFields(root any, layers []origin) iter.Seq[field] {
	return func(yield func(field) bool) { walkFields(nil, root, layers, yield) }
}

func walkFields(path []byte, value any, layers []origin, yield func(field) bool) bool {
	object, ok := value.(map[string]any)
	if !ok {
		return true
	}
	for _, name := range memberNames(layers) {
		var below []origin
		for _, layer := range layers {
			if member, has := layer.member(name); has {
				below = append(below, member)
			}
		}
		member, present := object[name]
		last := below[len(below)-1]
		if !present && last.value != nil {
			continue // A later layer replaced an enclosing object.
		}
		pointer := append(append(path, '/'), pointerEscapes.Replace(name)...)
		inner, _ := member.(map[string]any)
		if len(inner) == 0 && !yield(fieldOf(string(pointer), last.from, !present)) || !walkFields(pointer, member, below, yield) {
			return false
		}
	}
	return true
}

func memberNames(layers []origin) (names []string) {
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
func (m *keyMerge) fields(o RenderOptions) iter.Seq[field] {
	_, rename := o.naming()
	fields := make([]field, 0, len(m.values)+len(m.deleted))
	for name, null := range m.deleted {
		fields = append(fields, fieldOf(rename(name), null, true))
	}
	slices.SortFunc(fields, func(a, b field) int { return cmp.Compare(a.Key, b.Key) })
	for name, value := range m.values {
		for _, source := range value.sources {
			fields = append(fields, fieldOf(rename(name), source, false))
		}
	}
	slices.SortStableFunc(fields, func(a, b field) int { return cmp.Compare(a.Field, b.Field) })
	return slices.Values(fields)
}
