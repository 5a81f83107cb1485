package layered

import (
	"cmp"
	"maps"
	"slices"
	"strings"
)

// This file finds the documents that a change affects. It starts from the changed keys. Building every document and
// then filtering would take memory for each key of the base in each channel.

// KeySet has the keys that exist before or after a change.
type KeySet interface {
	Has(key string) bool
	// HasUnder reports whether a folder has a key.
	HasUnder(folder string) bool
	// Under returns the sorted keys of a folder. The caller doesn't modify them.
	Under(folder string) []string
}

// SortedKeys is a KeySet in memory.
type SortedKeys []string

// Has reports whether the list has a key.
func (s SortedKeys) Has(key string) bool {
	_, found := slices.BinarySearch(s, key)
	return found
}

// HasUnder reports whether a folder has a key.
func (s SortedKeys) HasUnder(folder string) bool { return HasKeyUnder(s, folder) }

// Under returns the part of the list that is in a folder.
func (s SortedKeys) Under(folder string) []string {
	start, _ := slices.BinarySearch(s, folder)
	count, _ := slices.BinarySearchFunc(s[start:], folder, func(key, folder string) int {
		if strings.HasPrefix(key, folder) {
			return -1
		}
		return 1
	})
	return s[start : start+count]
}

// hasName reports whether the keys of a layer include a name. Unlike Has(layer + name), it doesn't allocate.
func hasName(keys []string, layer, name string) bool {
	_, found := slices.BinarySearchFunc(keys, name, func(key, name string) int {
		return strings.Compare(key[len(layer):], name)
	})
	return found
}

// Change is a write, with the keys and stacks around it. Don't modify its fields after calling a method.
type Change struct {
	// Changed has the written and the deleted keys, and Deleted only the deleted ones.
	Changed, Deleted SortedKeys
	// Keys is asked to list a base layer only if an overlay is named for its layer, and the base's parent folder only
	// if the base changes.
	Keys     KeySet
	Declared []Stack
	// KeepsAlone reports whether a key of the base counts as a document of the stacks in which nothing overrides it.
	// If it is nil, no key does. A base that many stacks share has such documents in great numbers.
	KeepsAlone func(key string) bool
	// ReportsOnce reports whether the findings about a changed key name no stack. If that holds for all changed sources
	// of a merge, one merge serves all stacks with the same base layer and sources. It may be nil.
	ReportsOnce func(key string) bool
	// Reserve, unless nil, is called between steps, with about the memory that the next step keeps. Once it returns
	// false, the methods return early with incomplete results.
	Reserve func(bytes int) bool

	// These cache affectedStacks, namedFiles, indexOf and linksOf.
	stacks []Stack
	named  map[string][]string
	bases  map[string]baseIndex
	links  map[[2]string]pairLinks
}

// placedDocument is a document with its first key that exists, by which the documents are sorted.
type placedDocument struct {
	Document
	first string
}

// Documents returns each affected file as its program sees it: one document for each name in each stack, where a
// paired overlay belongs to its base.
func (c *Change) Documents() []Document {
	isUnpaired := func(stack Stack, name string) bool {
		return len(c.overlaysOf(stack, name)) == 0 && len(c.basesOf(stack, name)) == 0
	}
	return append(c.merges(isUnpaired), c.Pairs()...)
}

// Merges returns the documents in which the change writes or deletes a source, as a render merges them.
func (c *Change) Merges() []Document { return c.merges(func(Stack, string) bool { return true }) }

func (c *Change) merges(isWanted func(stack Stack, name string) bool) []Document {
	var found []placedDocument
	var names []string
	var id []byte
	isShared := map[string]bool{}
	for _, stack := range c.affectedStacks() {
		if !c.reserve(0) {
			return nil
		}
		names = c.changedNames(names[:0], stack)
		overlayKeys := make([][]string, len(stack.Layers)-1)
		for i, layer := range stack.Layers[1:] {
			overlayKeys[i] = c.Keys.Under(layer)
		}
		for _, name := range names {
			id = appendSources(id[:0], stack, name, overlayKeys)
			if isShared[string(id)] && !stack.IsAssumed {
				continue
			}
			first := c.firstSource(stack, name, overlayKeys)
			if first == "" || !isWanted(stack, name) {
				continue
			}
			m := mergeOf(stack, name)
			if !c.reserve(m.size()) {
				return nil
			}
			found = append(found, placedDocument{m, first})
			needsEachStack := func(key string) bool { return c.Changed.Has(key) && !c.ReportsOnce(key) }
			if c.ReportsOnce != nil && !slices.ContainsFunc(m.Candidates, needsEachStack) {
				isShared[string(id)] = true
			}
		}
	}
	return inKeyOrder(found)
}

// appendSources appends a text that identifies a merge's sources: its name, its base layer, and the other layers that
// have the name.
func appendSources(id []byte, stack Stack, name string, overlayKeys [][]string) []byte {
	id = append(append(append(id, name...), '\n'), stack.Layers[0]...)
	for i, keys := range overlayKeys {
		if hasName(keys, stack.Layers[i+1], name) {
			id = append(append(id, '\n'), stack.Layers[i+1]...)
		}
	}
	return id
}

// firstSource returns the smallest key that makes a name a document of a stack, or "". overlayKeys has the keys of
// each layer but the base.
func (c *Change) firstSource(stack Stack, name string, overlayKeys [][]string) (first string) {
	consider := func(at int) {
		key := stack.Layers[at] + name
		if (first == "" || key < first) && c.isSource(stack, at, key) {
			first = key
		}
	}
	for i, keys := range overlayKeys {
		if hasName(keys, stack.Layers[i+1], name) {
			consider(i + 1)
		}
	}
	if first == "" && c.KeepsAlone == nil {
		return ""
	}
	base := stack.Layers[0] + name
	if (first != "" || c.KeepsAlone(base)) && c.Keys.Has(base) {
		consider(0)
	}
	return first
}

// isSource reports whether StacksOf puts a key into a stack, and in the layer with the index at.
func (c *Change) isSource(stack Stack, at int, key string) bool {
	if stack.IsAssumed {
		return at > 0 && !isOverlay(key, c.Declared)
	}
	return stack.LayerIndex(key) == at
}

// changedNames appends the names of a stack's changed keys to an empty list, sorted and without duplicates.
func (c *Change) changedNames(names []string, stack Stack) []string {
	for _, layer := range stack.Layers {
		for _, key := range c.Changed.Under(layer) {
			names = append(names, key[len(layer):])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// affectedStacks returns the stacks that have a changed key: the declared ones, and then the assumed ones whose base
// has keys.
func (c *Change) affectedStacks() []Stack {
	if c.stacks != nil {
		return c.stacks
	}
	for _, stack := range c.Declared {
		if slices.ContainsFunc(stack.Layers, c.Changed.HasUnder) {
			c.stacks = append(c.stacks, stack)
		}
	}
	for _, folder := range c.assumedOverlays() {
		if c.Keys.HasUnder(AssumedBaseOf(folder)) && c.reserve(documentBytes) {
			c.stacks = append(c.stacks, assumedStack(folder))
		}
	}
	return c.stacks
}

// assumedOverlays returns the sorted folders that have a changed key, or lie next to a base/ that has one.
func (c *Change) assumedOverlays() []string {
	folders := map[string]bool{}
	for _, key := range c.Changed {
		isDeclared := isOverlay(key, c.Declared)
		for folder := range foldersOf(key) {
			if !isDeclared || IsAssumedBase(folder) {
				folders[folder] = true
			}
		}
	}
	for _, folder := range slices.Sorted(maps.Keys(folders)) {
		if !IsAssumedBase(folder) {
			continue
		}
		parent := FolderOf(strings.TrimSuffix(folder, "/"))
		for _, key := range c.Keys.Under(parent) {
			if end := strings.Index(key[len(parent):], "/"); end >= 0 {
				folders[key[:len(parent)+end+1]] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(folders)), IsAssumedBase)
}

func (c *Change) reserve(bytes int) bool { return c.Reserve == nil || c.Reserve(bytes) }

// inKeyOrder sorts documents by their first keys. Documents with the same first key stay in the order of their stacks.
func inKeyOrder(found []placedDocument) []Document {
	slices.SortStableFunc(found, func(a, b placedDocument) int { return cmp.Compare(a.first, b.first) })
	documents := make([]Document, len(found))
	for i := range found {
		documents[i] = found[i].Document
	}
	return documents
}

// documentBytes is the memory of a Document without its keys, in the lists that hold it while it is sorted.
const documentBytes = 400

// size estimates the memory of a document.
func (m Document) size() int {
	return documentBytes + len(m.Candidates)*(16+len(m.Candidates[len(m.Candidates)-1]))
}
