package model

import (
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/contract/input"
)

// Layers are the folders that a render merges, such as app/base/ and app/prod/. A channel or release with layers
// covers only those folders, instead of its whole prefix.

// MaxLayers limits the layers of a channel or release. It must be the same on all members.
const MaxLayers = 16

// LayerSeparator is a control character, so no prefix contains it.
const LayerSeparator = "\n"

// LayerList is layers joined by newlines. A slice would make Release and MakeRelease incomparable.
type LayerList string

// JoinLayers returns the LayerList of layers.
func JoinLayers(layers []string) LayerList { return LayerList(strings.Join(layers, LayerSeparator)) }

// List returns the layers, or nil if there are none.
func (l LayerList) List() []string {
	if l == "" {
		return nil
	}
	return strings.SplitN(string(l), LayerSeparator, MaxLayers+1) // CheckLayers refuses the extra one.
}

// LayersOrPrefix returns layers, or only prefix if there are none.
func LayersOrPrefix(layers []string, prefix string) []string {
	if len(layers) > 0 {
		return layers
	}
	return []string{prefix}
}

// HasAnyPrefix reports whether name starts with one of the prefixes.
func HasAnyPrefix(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// PrefixesOverlap reports whether a key can have both prefixes.
func PrefixesOverlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// CheckLayers returns an InvalidError unless the layers are separate folders within the prefix.
// what is "channel" or "release".
func CheckLayers(what, prefix string, layers []string) error {
	if len(layers) > MaxLayers {
		return input.Invalidf(what, "it has more than %d layers; name their parent folders instead", MaxLayers)
	}
	for i, layer := range layers {
		if err := CheckPrefix(layer); err != nil {
			return input.Invalidf(what, "layer %d: %v", i+1, err)
		}
		if !strings.HasSuffix(layer, "/") {
			return input.Invalidf(what, "layer %q must be a folder that ends in a slash, such as prod/", layer)
		}
		if !strings.HasPrefix(layer, prefix) {
			return input.Invalidf(what, "layer %q is outside the prefix %q; give each layer's full prefix", layer, prefix)
		}
		for _, earlier := range layers[:i] {
			if PrefixesOverlap(earlier, layer) {
				return input.Invalidf(what, "the layers %q and %q overlap; remove one", earlier, layer)
			}
		}
	}
	return nil
}
