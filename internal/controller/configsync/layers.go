package configsync

import (
	"context"
	"errors"
	"slices"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// RolledOutPrefixes returns the parts of a ConfigSet's prefix that a ConfigChannel of the same store namespace
// rolls out. A channel with layers rolls out only those sub-prefixes: for the prefix app/ and the layer app/eu/,
// the result is app/eu/.
func RolledOutPrefixes(channel *v1.ConfigChannel, set *v1.ConfigSet) (prefixes []string) {
	whole := set.Spec.Prefix
	policy := store.ChannelPolicy{Prefix: channel.Spec.Prefix, Layers: channel.Spec.Layers}
	for _, layer := range policy.Prefixes() {
		if strings.HasPrefix(whole, layer) {
			return []string{whole}
		}
		if strings.HasPrefix(layer, whole) {
			prefixes = append(prefixes, layer)
		}
	}
	return prefixes
}

// HasOtherLayers reports whether a release and a channel both have layers, but not the same in the same order. prefix
// and layers come from the channel.
func (s *Store) HasOtherLayers(ctx context.Context, name, prefix string, layers []string) (bool, error) {
	if len(layers) == 0 {
		return false, nil
	}
	release, err := s.Release(ctx, s.Namespace, name, store.ReleaseOptions{Prefix: prefix})
	if errors.Is(err, store.CodeNoRelease) {
		return false, nil // It has a wider prefix than the channel, so a person has chosen it.
	}
	if err != nil {
		return false, err
	}
	return release.Layers != "" && !slices.Equal(release.Layers.List(), layers), nil
}

// IsOutsideRelease reports whether a diff failed because its release doesn't hold the prefix.
// A withdrawn or undone release may have fewer layers than its channel has now.
func IsOutsideRelease(err error) bool { return errors.Is(err, store.CodeInvalid+"_release") }
