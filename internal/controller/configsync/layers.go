package configsync

import (
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

// RolledOutPrefixes returns the parts of a ConfigSet's prefix that a ConfigChannel of the same store
// namespace rolls out. A channel without layers must contain the whole prefix.
func RolledOutPrefixes(channel *v1.ConfigChannel, set *v1.ConfigSet) (prefixes []string) {
	whole := set.Spec.Prefix
	if len(channel.Spec.Layers) == 0 && strings.HasPrefix(whole, channel.Spec.Prefix) {
		return []string{whole}
	}
	for _, layer := range channel.Spec.Layers {
		if strings.HasPrefix(whole, layer) {
			return []string{whole}
		}
		if strings.HasPrefix(layer, whole) {
			prefixes = append(prefixes, layer)
		}
	}
	return prefixes
}
