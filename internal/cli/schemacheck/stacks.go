package schemacheck

import (
	"slices"
	"strings"
)

// merge is one document that several layers contribute to.
type merge struct {
	// candidates has the document's key in each layer, the base first.
	candidates []string
	// sources are the candidates that exist. There are at least two.
	sources []string
}

// findMerges returns the merges in which each of the sorted keys is the last overlay.
func findMerges(keys []string, declared [][]string) []merge {
	var merges []merge
	for _, key := range keys {
		for _, layers := range stacksEndingAt(key, declared) {
			name := strings.TrimPrefix(key, layers[len(layers)-1])
			var m merge
			for _, layer := range layers {
				m.candidates = append(m.candidates, layer+name)
				if _, exists := slices.BinarySearch(keys, layer+name); exists {
					m.sources = append(m.sources, layer+name)
				}
			}
			if len(m.sources) > 1 {
				merges = append(merges, m)
			}
		}
	}
	return merges
}

// stacksEndingAt returns each declared stack in which a key is an overlay, cut after the key's
// layer. If there is none, each folder of the key counts as an overlay of a base/ next to it.
func stacksEndingAt(key string, declared [][]string) [][]string {
	var stacks [][]string
	for _, layers := range declared {
		at := slices.IndexFunc(layers, func(layer string) bool { return strings.HasPrefix(key, layer) })
		if at > 0 {
			stacks = append(stacks, layers[:at+1])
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
