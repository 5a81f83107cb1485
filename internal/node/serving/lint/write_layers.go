package lint

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
)

// maxSiblings limits the folders next to a base/ that a write visits.
const maxSiblings = 2000

// stacksOf returns the declared and the assumed stacks that have a key.
func (w *write) stacksOf(key string) []layered.Stack {
	return append(layered.StacksOf(key, w.declared), w.assumedOverlaysOf(key)...)
}

// mergesOf yields each merged file that has a key.
func (w *write) mergesOf(key string) iter.Seq[layered.Merge] {
	return func(yield func(layered.Merge) bool) {
		for _, stack := range w.stacksOf(key) {
			if !yield(w.mergeOf(stack.DocumentOf(key))) {
				return
			}
		}
	}
}

// assumedOverlaysOf returns the stacks in which a folder that no channel names overrides a key of a base/.
func (w *write) assumedOverlaysOf(key string) []layered.Stack {
	_, base := layered.AssumedBaseAround(key)
	return w.assumedOverlays(key, func(folder string) bool { return w.stored(folder+key[len(base):]) != nil })
}

// assumedOverlays returns a stack for each wanted folder next to the base/ of a key, unless a channel names it.
func (w *write) assumedOverlays(key string, isWanted func(folder string) bool) (stacks []layered.Stack) {
	parent, base := layered.AssumedBaseAround(key)
	if base == "" {
		return nil
	}
	if _, isKnown := w.siblings[parent]; !isKnown {
		w.siblings[parent] = w.View.Folders(w.Namespace, parent, maxSiblings)
	}
	for _, folder := range w.siblings[parent] {
		isDeclared := func(stack layered.Stack) bool { return stack.LayerIndex(folder+key[len(base):]) > 0 }
		if folder != base && isWanted(folder) && !slices.ContainsFunc(w.declared, isDeclared) {
			stacks = append(stacks, layered.Stack{Layers: []string{base, folder}, IsAssumed: true})
		}
	}
	return stacks
}

// mergeOf returns the sources of a document. An overlay that the caller may not read counts as absent, so that no
// harm depends on it: the caller may be the author of the base's schema. A hidden base counts, because the caller
// can't have attached its schema.
func (w *write) mergeOf(doc layered.Document) layered.Merge {
	m := doc.Merge(nil, nil)
	for i, key := range doc.Candidates {
		value, isChanged := w.values[key]
		stored := w.stored(key)
		switch {
		case isChanged, w.mayRead(key):
		case i == 0 && stored != nil:
			m.HidesBase = true
		default:
			// A hidden base that is absent may still have a schema, whose constraints a harm would reveal.
			m.IsGuess = true
			continue
		}
		if stored != nil {
			m.Before = append(m.Before, *stored)
		}
		if !isChanged {
			value = stored
		}
		if value != nil {
			m.After = append(m.After, *value)
		}
	}
	return m
}

// mayChangePair reports whether the write has a file that may belong to a pair with a schema. Finding the pairs takes
// a listing of the layers, which is too costly for every write.
func (w *write) mayChangePair() bool {
	if len(w.View.Schemas(w.Namespace)) == 0 {
		return false
	}
	return slices.ContainsFunc(w.keys, func(key string) bool {
		isNamedOverlay := func(stack layered.Stack) bool { return layered.MayPair(stack.Layers, []string{key}) }
		return layered.IsNamedFile(key) && strings.Contains(key, "/") &&
			(w.hasSchema(key) || slices.ContainsFunc(layered.StacksOf(key, w.declared), isNamedOverlay))
	})
}

// checkPairs applies the schemas to the pairs whose files the caller may read. It skips layers of over maxFieldKeys,
// and leaves their pairs to the start of a rollout.
func (w *write) checkPairs(ctx context.Context, h *harmSearch) {
	changed := slices.DeleteFunc(slices.Sorted(maps.Keys(w.values)), func(key string) bool { return !w.mayRead(key) })
	keys := w.newReadableKeys(w.View.Revision, changed)
	change := layered.Change{
		Changed:  changed,
		Deleted:  slices.DeleteFunc(slices.Clone(changed), func(key string) bool { return w.values[key] != nil }),
		Keys:     keys,
		Declared: w.declared,
		Reserve:  func(int) bool { return ctx.Err() == nil && !keys.isOverLimit() },
	}
	pairs := change.Pairs()
	h.isIncomplete = h.isIncomplete || ctx.Err() != nil
	h.exceedsLimit = h.exceedsLimit || keys.isOverLimit()
	for _, pair := range pairs {
		if keys.isOverLimit() || !h.checkMerge(ctx, w.mergeOf(pair)) {
			return
		}
	}
}

// isDeletedFile reports whether the write deletes a file that the caller may read.
func (w *write) isDeletedFile(key string) bool {
	return w.values[key] == nil && layered.IsNamedFile(key) && w.stored(key) != nil && w.mayRead(key)
}

// writesBaseFile reports whether the write gives a value to a file of a base/ that the caller may read.
func (w *write) writesBaseFile(key string) bool {
	_, base := layered.AssumedBaseAround(key)
	return base != "" && w.values[key] != nil && layered.IsNamedFile(key) && w.mayRead(key)
}

func (w *write) replacesBaseFile(key string) bool {
	return w.writesBaseFile(key) && w.stored(key) != nil
}

// maySplit reports whether the write both replaces and creates a file of a base/.
func (w *write) maySplit() bool {
	createsBaseFile := func(key string) bool { return w.writesBaseFile(key) && w.stored(key) == nil }
	return len(w.keys) > 1 && slices.ContainsFunc(w.keys, createsBaseFile) &&
		slices.ContainsFunc(w.keys, w.replacesBaseFile)
}

// mayRename reports whether the write both deletes a file and creates a key, or may split a file.
func (w *write) mayRename() bool {
	isCreated := func(key string) bool { return w.values[key] != nil && w.stored(key) == nil }
	return (slices.ContainsFunc(w.keys, w.isDeletedFile) && slices.ContainsFunc(w.keys, isCreated)) || w.maySplit()
}

// checkRenames applies the rule for renamed files to the layers without a channel, whose readers get each write at
// once. With a channel, a rename may take a write for each layer, so only the start checks it.
func (w *write) checkRenames(ctx context.Context, h *harmSearch) {
	isChecked := map[string]bool{}
	keys := w.newReadableKeys(w.View.Revision, slices.Sorted(maps.Keys(w.values)))
	files := func(prefix string) iter.Seq[document.Part] {
		isDeleted := func(key string) bool {
			value, isChanged := w.values[key]
			return isChanged && value == nil
		}
		return layered.FilesNamed(slices.DeleteFunc(slices.Clone(keys.Under(prefix)), isDeleted))
	}
	// An overlay that is paired with a deleted base has another name, so only a listing finds it.
	isListed := map[string]bool{}
	mayPair := func(folder string) bool {
		if isListed[folder] {
			return false
		}
		isListed[folder] = true
		return layered.MayPair([]string{layered.AssumedBaseOf(folder), folder}, keys.Under(folder))
	}
	maySplit := w.maySplit()
	for _, old := range w.keys {
		var stacks []layered.Stack
		if w.isDeletedFile(old) {
			stacks = append(w.stacksOf(old), w.assumedOverlays(old, mayPair)...)
		} else if maySplit && w.replacesBaseFile(old) {
			stacks = w.assumedOverlaysOf(old)
		}
		for _, stack := range stacks {
			if !stack.IsAssumed || isChecked[stack.Layers[1]] {
				continue
			}
			if ctx.Err() != nil {
				h.isIncomplete = true
				return
			}
			isChecked[stack.Layers[1]] = true
			var merges []layered.Merge
			for _, key := range w.keys {
				if stack.LayerIndex(key) >= 0 && w.mayRead(key) {
					merges = append(merges, w.mergeOf(stack.DocumentOf(key)))
				}
			}
			h.CheckRenames(layered.Release{Layers: stack.Layers, Files: files}, merges)
		}
	}
}
