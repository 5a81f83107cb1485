package schemacheck

import (
	"slices"
	"strings"
)

// This file works out which keys readers will merge. A stack is a list of layers (folders), such as base/ and
// prod/. The first layer is the base, and the others are overlays. Keys with the same name in their layers, such
// as base/app.yaml and prod/app.yaml, are merged into one document.

// merge is one document that several layers contribute to.
type merge struct {
	// candidates has the document's key in each layer, the base first.
	candidates []string
	// sources are the candidates that exist. There are at least two.
	sources []string
}

// findMerges returns every document that is merged from two or more of the keys. keys must be sorted. declared
// holds the known stacks: lists of layers, the base first.
func findMerges(keys []string, declared [][]string) []merge {
	var merges []merge
	for _, key := range keys {
		for _, layers := range stacksOf(key, declared) {
			name := nameInLayer(key, layers)
			var m merge
			for _, layer := range layers {
				m.candidates = append(m.candidates, layer+name)
				if _, exists := slices.BinarySearch(keys, layer+name); exists {
					m.sources = append(m.sources, layer+name)
				}
			}
			// Every overlay of a document finds the same merge. Add it only for the last one.
			if len(m.sources) > 1 && m.sources[len(m.sources)-1] == key {
				merges = append(merges, m)
			}
		}
	}
	return merges
}

// layerIndex returns the index of the first layer that contains a key, or -1.
func layerIndex(key string, layers []string) int {
	return slices.IndexFunc(layers, func(layer string) bool { return strings.HasPrefix(key, layer) })
}

// nameInLayer returns a key without its layer: app.yaml for prod/app.yaml. One of the layers must contain the key.
func nameInLayer(key string, layers []string) string {
	layer := layers[layerIndex(key, layers)]
	return strings.TrimPrefix(key, layer)
}

// stacksOf returns each declared stack in which a key is an overlay. If there is none, it assumes that each
// folder of the key overlays a base/ next to it. For app/prod/db.yaml, the stacks are then [base/ app/] and
// [app/base/ app/prod/].
func stacksOf(key string, declared [][]string) [][]string {
	var stacks [][]string
	for _, layers := range declared {
		if layerIndex(key, layers) > 0 {
			stacks = append(stacks, layers)
		}
	}
	if len(stacks) > 0 {
		return stacks
	}
	parent := ""
	for folder := range strings.SplitAfterSeq(folderOf(key), "/") {
		if folder != "" && folder != "base/" {
			stacks = append(stacks, []string{parent + "base/", parent + folder})
		}
		parent += folder
	}
	return stacks
}
