package schemacheck

import (
	"iter"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
)

// This file applies the rules for the start of a rollout. The stored keys stand in for the stable release.

// Stack is a list of layers that readers merge.
type Stack = layered.Stack

// distinctStacks removes the stacks without layers, and those with the same layers as an earlier one.
func distinctStacks(stacks []Stack) []Stack {
	var distinct []Stack
	for _, stack := range stacks {
		hasSameLayers := func(earlier Stack) bool { return slices.Equal(earlier.Layers, stack.Layers) }
		if len(stack.Layers) > 0 && !slices.ContainsFunc(distinct, hasSameLayers) {
			distinct = append(distinct, stack)
		}
	}
	return distinct
}

// withoutRetired removes the stored channels that the input retires, and sets retiredLayers.
func (p *prediction) withoutRetired(channels []Stack) []Stack {
	return slices.DeleteFunc(slices.Clone(channels), func(stack Stack) bool {
		if !p.retires(stack, channels) {
			return false
		}
		own := stack.Layers[len(stack.Layers)-1]
		p.add(Advice, own, "the manifests retire %s: they have neither its ConfigChannel nor a key in %q",
			stack.Reader, own)
		isOwnLayer := func(declared Stack) bool { return slices.Contains(declared.Layers, own) }
		if !slices.ContainsFunc(p.in.Stacks, isOwnLayer) {
			p.retiredLayers = append(p.retiredLayers, own)
		}
		return true
	})
}

// retires reports whether the input has neither a stored channel's ConfigChannel nor a key in its last layer, and the
// ConfigChannel doesn't seem to be declared elsewhere. all has the stored channels.
func (p *prediction) retires(stored Stack, all []Stack) bool {
	isNamed := slices.Contains(p.in.NamedChannels, stored.Channel)
	if !p.in.HasManifests || isNamed || !p.store.runByOperator[stored.Channel] || !p.lacksLastLayer(stored) {
		return false
	}
	isSibling := func(other Stack) bool {
		return other.Channel != "" && slices.ContainsFunc(other.Layers, stored.Overlaps)
	}
	if slices.ContainsFunc(p.in.Stacks, isSibling) {
		return true
	}
	// The input declares no ConfigChannel of the service. So it retires the service's last channels, unless another
	// channel stays, or the folder was only renamed.
	stays := func(other Stack) bool {
		return isSibling(other) && p.store.runByOperator[other.Channel] && !p.lacksLastLayer(other)
	}
	return !slices.ContainsFunc(all, stays) && !p.addsFolderNextTo(stored.Layers[len(stored.Layers)-1])
}

// lacksLastLayer reports whether the input empties a stack's last layer, or owns that layer and leaves it empty.
func (p *prediction) lacksLastLayer(stack Stack) bool {
	if len(stack.Layers) == 0 {
		return false
	}
	own := stack.Layers[len(stack.Layers)-1]
	isPruned := layered.HasKeyUnder(p.Deleted, own) || hasAnyPrefix(own, p.in.Pruned)
	return isPruned && !layered.HasKeyUnder(p.keysWithKept, own)
}

// addsFolderNextTo reports whether the input creates a folder with the same parent as a layer.
func (p *prediction) addsFolderNextTo(layer string) bool {
	parent := layered.FolderOf(strings.TrimSuffix(layer, "/"))
	return slices.ContainsFunc(p.keysWithKept, func(key string) bool {
		rest, isInParent := strings.CutPrefix(key, parent)
		name, _, isInFolder := strings.Cut(rest, "/")
		return isInParent && isInFolder && !layered.HasKeyUnder(p.store.keys, parent+name+"/")
	})
}

// checkLayers checks the layers of each reader that the input declares or changes.
func (p *prediction) checkLayers(storedChannels []Stack, documents []layered.Document) {
	for _, stack := range p.in.Stacks {
		before := stack.Layers // An export has no first release, so its overlays may be empty.
		if stack.Channel != "" {
			before = p.store.releasedLayers[stack.Channel]
		}
		if len(before) > 0 && len(stack.Layers) > 0 && !slices.Equal(before, stack.Layers) {
			p.add(Advice, before[0], "%s changes its layers from %q to %q; check the merged files",
				stack.Reader, before, stack.Layers)
		}
		if !slices.Contains(p.in.Environments, stack.Channel) {
			p.checkStack(stack, before, documents)
		}
	}
	for _, stack := range storedChannels {
		isRedeclared := slices.ContainsFunc(p.in.Stacks, func(other Stack) bool { return other.Channel == stack.Channel })
		isChanged := slices.ContainsFunc(stack.Layers, layered.SortedKeys(p.Deleted).HasUnder) ||
			slices.ContainsFunc(p.in.Files, func(f File) bool { return stack.LayerIndex(f.Key) >= 0 })
		if isChanged && !isRedeclared {
			p.checkStack(stack, stack.Layers, documents)
		}
	}
}

// checkStack compares a reader's layers with those that it had.
func (p *prediction) checkStack(stack Stack, layersBefore []string, documents []layered.Document) {
	var merges []layered.Merge
	for _, doc := range documents {
		// Without a channel, an empty layer fails the render, even if the values would stay the same.
		if stack.Channel != "" && len(p.Deleted) > 0 && slices.Equal(doc.Stack.Layers, stack.Layers) {
			merges = append(merges, p.mergeOf(doc))
		}
	}
	p.finder.CheckLayers(p.release(layersBefore, p.store.keys), p.release(stack.Layers, p.keysWithKept), merges)
	p.collect(func(harm layered.Harm) (cause, message string) { return harm.Key, stack.Reader + ": " + harm.String() })
}

// release returns some layers with their sorted keys. A layer that the caller may not list seems to have every key.
func (p *prediction) release(layers []string, keys layered.SortedKeys) layered.Release {
	return layered.Release{Layers: layers, Files: func(prefix string) iter.Seq[document.Part] {
		if p.store.isListed(prefix) {
			return layered.FilesNamed(keys.Under(prefix))
		}
		return layered.FilesNamed([]string{prefix})
	}}
}

// baseOnlyDocuments returns the new and the deleted files of each base in which a source of a merge or a pair is
// deleted or modified. merges lacks them, because no overlay has their names. But they may be a rename or a split.
func (p *prediction) baseOnlyDocuments(merges, storedPairs []layered.Document) (documents []layered.Document) {
	stored, after := layered.SortedKeys(p.store.keys), layered.SortedKeys(p.keysWithKept)
	created := layered.SortedKeys(slices.DeleteFunc(slices.Clone(p.keysWithKept), stored.Has))
	isVisited := map[string]bool{}
	for _, doc := range slices.Concat(merges, storedPairs) {
		stack, base := doc.Stack, doc.Candidates[0]
		id := strings.Join(stack.Layers, "\n")
		isModified := p.files[base] != nil && p.store.entries[base] != nil && !p.isUnchanged(base)
		isInMerges := !stack.IsAssumed && len(p.Deleted) > 0 // See mayCauseLoss.
		if isInMerges || isVisited[id] || (!isModified && !p.prunes(base)) {
			continue
		}
		isVisited[id] = true
		folder := stack.Layers[0]
		for _, key := range slices.Concat(layered.SortedKeys(p.Deleted).Under(folder), created.Under(folder)) {
			baseOnly := stack.DocumentOf(key)
			overlays := baseOnly.Candidates[1:]
			if !slices.ContainsFunc(overlays, stored.Has) && !slices.ContainsFunc(overlays, after.Has) {
				documents = append(documents, baseOnly)
			}
		}
	}
	return documents
}

// checkNames finds the files whose names differ between the layers of a stack.
func (p *prediction) checkNames(documents []layered.Document) {
	var stacks []Stack
	merges := map[string][]layered.Merge{}
	for _, doc := range documents {
		id := strings.Join(doc.Stack.Layers, "\n")
		if merges[id] == nil {
			stacks = append(stacks, doc.Stack)
		}
		merges[id] = append(merges[id], p.mergeOf(doc))
	}
	for _, stack := range stacks {
		after, changed := p.release(stack.Layers, p.keysWithKept), merges[strings.Join(stack.Layers, "\n")]
		p.finder.CheckRenames(after, changed)
		p.finder.CheckSpellings(after, changed)
		p.collect(func(harm layered.Harm) (cause, message string) { return harm.Key, p.describe(harm) })
	}
}
