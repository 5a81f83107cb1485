package config

import (
	"slices"
	"strings"
)

// LayersLevel is the feature level that adds the layers of channels and releases.
const LayersLevel = 8

// MaxLayers limits the layers of a channel or release. Apply depends on it.
const MaxLayers = 16

// layerSeparator is a control character, so no prefix contains it.
const layerSeparator = "\n"

// LayerList is layers joined by newlines. A slice would make Release and MakeRelease incomparable.
type LayerList string

// JoinLayers returns the LayerList of layers.
func JoinLayers(layers []string) LayerList { return LayerList(strings.Join(layers, layerSeparator)) }

// List returns the layers, or nil if there are none.
func (l LayerList) List() []string {
	if l == "" {
		return nil
	}
	return strings.SplitN(string(l), layerSeparator, MaxLayers+1) // checkLayers refuses the extra one.
}

// Prefixes returns the prefixes that a channel rolls out: its layers, or else its prefix.
func (p *ChannelPolicy) Prefixes() []string { return layersOr(p.Layers, p.Prefix) }

// Covers reports whether a channel rolls out a key, or all keys under a prefix.
func (p *ChannelPolicy) Covers(name string) bool { return hasAnyPrefix(name, p.Prefixes()) }

// Prefixes returns the layers of an event's channel, or else the event's prefix.
func (e *Event) Prefixes() []string { return layersOr(e.Layers, e.Prefix) }

func (r *Release) prefixes() []string { return layersOr(r.Layers.List(), r.Prefix) }

// covers reports whether a key or a whole prefix lies within the release.
func (r *Release) covers(name string) bool { return hasAnyPrefix(name, r.prefixes()) }

// CanServe reports whether a release holds every prefix that a channel rolls out.
func (r *Release) CanServe(policy *ChannelPolicy) bool {
	for _, prefix := range policy.Prefixes() {
		if !r.covers(prefix) {
			return false
		}
	}
	// A release of a narrower prefix could be deleted by callers without permissions on the channel.
	return strings.HasPrefix(policy.Prefix, r.Prefix)
}

func layersOr(layers []string, prefix string) []string {
	if len(layers) > 0 {
		return layers
	}
	return []string{prefix}
}

func hasAnyPrefix(name string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

func prefixesOverlap(a, b string) bool { return strings.HasPrefix(a, b) || strings.HasPrefix(b, a) }

// checkLayers returns an InvalidError unless the layers are separate folders within the prefix.
// what is "channel" or "release".
func checkLayers(what, prefix string, layers []string) error {
	if len(layers) > MaxLayers {
		return invalid(what, "it has more than %d layers; name their parent folders instead", MaxLayers)
	}
	for i, layer := range layers {
		if err := CheckPrefix(layer); err != nil {
			return invalid(what, "layer %d: %v", i+1, err)
		}
		if !strings.HasSuffix(layer, "/") {
			return invalid(what, "layer %q must be a folder that ends in a slash, such as prod/", layer)
		}
		if !strings.HasPrefix(layer, prefix) {
			return invalid(what, "layer %q is outside the prefix %q; give each layer's full prefix", layer, prefix)
		}
		for _, earlier := range layers[:i] {
			if prefixesOverlap(earlier, layer) {
				return invalid(what, "the layers %q and %q overlap; remove one", earlier, layer)
			}
		}
	}
	return nil
}

// appendLayers appends the field of LayersLevel. Without layers, the bytes are those of a lower level.
func appendLayers(out []byte, layers []string) []byte {
	if len(layers) == 0 {
		return out
	}
	return appendNames(out, layers)
}

// layers reads and checks what appendLayers wrote.
func (in *channelReader) layers(p *ChannelPolicy) error {
	if len(in.rest) == 0 {
		return nil
	}
	p.Layers = channelList(in, MaxLayers, in.text)
	return checkLayers("channel", p.Prefix, p.Layers)
}
