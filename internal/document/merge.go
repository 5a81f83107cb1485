package document

import (
	"bytes"
	"iter"
	"maps"
	"math/bits"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/plain"
	"github.com/conclave-dev/conclave/internal/document/textfile"
)

// A layer is the keys under one prefix, such as base/ or prod/. The first layer is the base, and the others are
// overlays. A name is a key without its layer's prefix, so prod/db overrides base/db.

// MergeWithWarnings merges layers key by key, the base first. The result is sorted, and its
// keys have no prefix. It returns the same errors as Render.
//
// A JSON or YAML object in an overlay is a merge patch for the value with the same
// name, which keeps its syntax. A null deletes the name and all names under it. Any
// other value replaces the earlier one. A value that no patch changes keeps its bytes.
//
// It warns of encrypted files that it rewrites, and of overlay keys that are probably meant to override a key,
// but don't.
func (w *Workspace) MergeWithWarnings(layers []Layer) ([]Part, []string, error) {
	named, err := w.cutLayerPrefixes(layers)
	if err != nil {
		return nil, nil, err
	}
	merged, err := w.mergeKeys(named)
	if err != nil {
		return nil, nil, err
	}
	warns := new(warnings)
	for _, layer := range layers {
		for _, part := range layer.Parts {
			warns.checkLineBreaks(part)
		}
	}
	merged.checkEncrypted(warns)
	_ = w.checkOverlayNames(named, RenderOptions{}, warns) // The merge is valid even if this check gets no memory.
	parts := make([]Part, 0, len(merged.values))
	for _, part := range merged.parts() {
		part.Key = part.name
		parts = append(parts, part.Part)
	}
	return parts, warns.lines(), nil
}

// keyMerge is the state of a merge by key.
type keyMerge struct {
	workspace *Workspace
	values    map[string]*mergedValue
	// deleted maps each deleted name to the overlay's key whose null deleted it.
	deleted map[string]*Part
	// encrypted holds the keys of the encrypted files that a patch has rewritten.
	encrypted []string
	// nodes and encodedBytes count all layers against the limits.
	nodes, encodedBytes int
}

// mergedValue is the value of one name after the layers so far.
type mergedValue struct {
	namedPart
	// sources are the keys that made the value, earliest first.
	sources []*Part
	// layerBits has bit i set if layer i has the name. The base is bit 0. At least one bit is set.
	layerBits uint
}

// firstLayer returns the index of the earliest layer that has the name.
func (v *mergedValue) firstLayer() int { return bits.TrailingZeros(v.layerBits) }

// lastLayer returns the index of the latest layer that has the name.
func (v *mergedValue) lastLayer() int { return bits.Len(v.layerBits) - 1 }

// mergeKeys merges the layers by name, the base first; see Merge.
func (w *Workspace) mergeKeys(layers [][]namedPart) (*keyMerge, error) {
	m := &keyMerge{workspace: w, values: map[string]*mergedValue{}, deleted: map[string]*Part{}}
	for layer, parts := range layers {
		if err := m.addLayer(layer, parts); err != nil {
			return nil, err
		}
	}
	return m, m.checkShapes()
}

func (m *keyMerge) addLayer(layer int, parts []namedPart) error {
	sortByName(parts) // The null db must apply before this layer sets db/pool.
	earlier := slices.Sorted(maps.Keys(m.values))
	for i := range parts {
		part := &parts[i]
		if i > 0 && parts[i-1].name == part.name {
			return sameNameError(parts[i-1].Key, part.Key)
		}
		// Only an overlay can delete or patch, so the base's values needn't be decoded.
		var change any = undecoded{}
		if layer > 0 {
			var err error
			if change, err = m.decode(part.Part); err != nil {
				return err
			}
		}
		if change == nil {
			m.remove(part, earlier)
			continue
		}
		if err := m.set(layer, part, change); err != nil {
			return err
		}
	}
	return nil
}

// undecoded is the placeholder for a value that is not decoded. It differs from nil, which means null.
type undecoded struct{}

// decode decodes a JSON or YAML value within the render's limits. It returns undecoded for any other value.
func (m *keyMerge) decode(part Part) (value any, err error) {
	valueSyntax := textfile.SyntaxOf(part.MediaType)
	if valueSyntax == textfile.Other {
		return undecoded{}, nil
	}
	if part.Value, err = plain.ToUTF8(m.workspace, part.Value, part.MediaType); err != nil {
		return nil, err
	}
	// Run reserves the estimated memory while it calls the function.
	err = m.workspace.Run(memoryToDecode(part.Value, valueSyntax), func() error {
		value, err = decodePart(part, valueSyntax, new(plain.YAMLDecoder), new(warnings))
		return err
	})
	m.nodes += countNodes(value)
	if m.nodes > maxRenderNodes {
		return nil, docmodel.ErrRenderTooLarge
	}
	return value, err
}

// remove applies a null: it deletes the null's name and all names under it. names is the sorted list of earlier
// names.
func (m *keyMerge) remove(null *namedPart, names []string) {
	first, _ := slices.BinarySearch(names, null.name+"/")
	// The character after '/' ends the range of names under the null.
	end, _ := slices.BinarySearch(names, null.name+string('/'+1))
	for _, name := range append([]string{null.name}, names[first:end]...) {
		if m.values[name] != nil {
			delete(m.values, name)
			m.deleted[name] = &null.Part
		}
	}
}

// set stores a layer's value. If change, its decoded form, is an object, set applies it as a merge patch.
func (m *keyMerge) set(layer int, part *namedPart, change any) error {
	next := &mergedValue{namedPart: *part, sources: []*Part{&part.Part}, layerBits: 1 << layer}
	old := m.values[part.name]
	if old != nil {
		next.layerBits |= old.layerBits
	}
	if isObject(change) {
		if err := m.applyPatch(old, next, change); err != nil {
			return err
		}
	}
	return m.workspace.Run(docmodel.ObjectBytes, func() error {
		m.values[part.name] = next
		delete(m.deleted, part.name)
		return nil
	})
}

// applyPatch applies the merge patch change to old, which may be nil, and stores the result in next. On entry,
// next holds the patch as it is stored.
func (m *keyMerge) applyPatch(old, next *mergedValue, change any) (err error) {
	var target any
	if old != nil {
		if target, err = m.decode(old.Part); err != nil {
			return err
		}
	}
	if old != nil && isObject(target) {
		next.MediaType = old.MediaType
		next.sources = slices.Concat(old.sources, next.sources)
	} else if !hasNull(change) {
		// There is no object to patch and no null to remove, so next keeps its bytes.
		return nil
	}
	for _, source := range next.sources {
		if IsEncrypted(source.Value) {
			m.encrypted = append(m.encrypted, source.Key)
			break
		}
	}
	if target, err = m.workspace.patch(target, change); err != nil {
		return err
	}
	next.MediaType, _, _ = strings.Cut(next.MediaType, ";") // The result is UTF-8.
	if IsYAML(next.MediaType) {
		next.Value, err = m.workspace.encode(target, YAML)
	} else {
		next.Value, err = m.workspace.encode(target, JSON)
		next.Value = bytes.TrimSuffix(next.Value, []byte("\n"))
	}
	m.encodedBytes += len(next.Value)
	if m.encodedBytes > MaxRenderBytes {
		return docmodel.ErrRenderTooLarge
	}
	return err
}

func (m *keyMerge) checkEncrypted(warns *warnings) {
	for _, key := range m.encrypted {
		warns.add(key, warnEncrypted)
	}
}

// checkShapes refuses an object, such as base/db, whose field another layer stores as a separate key, such as
// prod/db/pool. The two names differ, so both would be rendered, and the later one would override nothing. If
// the object is empty, checkShapes drops it instead. It accepts the two names if any one layer has both.
func (m *keyMerge) checkShapes() error {
	checked := map[string]bool{}
	for _, name := range slices.Sorted(maps.Keys(m.values)) {
		for folder := range folders(name) {
			parent, child := m.values[folder], m.values[name]
			if parent == nil || checked[folder] {
				continue
			}
			if parent.layerBits&child.layerBits != 0 {
				continue // One layer has both names.
			}
			checked[folder] = true
			value, err := m.decode(parent.Part)
			if err != nil {
				return err
			}
			object, ok := value.(map[string]any)
			if !ok {
				continue
			}
			if len(object) > 0 {
				return &RenderError{
					Keys:   []string{parent.Key, child.Key},
					Reason: "are an object and its field in different layers, which only json and yaml can merge",
				}
			}
			delete(m.values, folder)
		}
	}
	return nil
}

// overrideNames drops each value whose variable or property a later layer sets too. For example, base/db/pool
// and prod/db_pool have different names, but both become DB_POOL.
func (m *keyMerge) overrideNames(o RenderOptions) {
	_, rename := o.naming()
	lastLayerOf := make(map[string]int, len(m.values))
	for name, value := range m.values {
		name = rename(name)
		lastLayerOf[name] = max(lastLayerOf[name], value.lastLayer())
	}
	maps.DeleteFunc(m.values, func(name string, value *mergedValue) bool {
		return value.lastLayer() < lastLayerOf[rename(name)]
	})
}

func (m *keyMerge) parts() []namedPart {
	parts := make([]namedPart, 0, len(m.values))
	for _, value := range m.values {
		parts = append(parts, value.namedPart)
	}
	sortByName(parts)
	return parts
}

// folders yields "a" and "a/b" for "a/b/c".
func folders(name string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for end := range len(name) {
			if name[end] == '/' && !yield(name[:end]) {
				return
			}
		}
	}
}

func isObject(value any) bool {
	_, ok := value.(map[string]any)
	return ok
}

// hasNull reports whether a merge patch deletes anything.
func hasNull(change any) bool {
	object, _ := change.(map[string]any)
	for _, member := range object {
		if member == nil || hasNull(member) {
			return true
		}
	}
	return false
}
