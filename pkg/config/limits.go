package config

import "github.com/conclave-dev/conclave/pkg/config/internal/machine"

// MaxConfiguredNamespaces is how many namespaces may have settings.
const MaxConfiguredNamespaces = machine.MaxConfiguredNamespaces // 10_000

// AccessUsage returns how much of MaxAccessDocuments and MaxAccessBytes is in use. Empty documents don't count,
// because the store removes them when it needs their space.
func (v *View) AccessUsage() (documents int, bytes int64) {
	return v.access.Usage(v.Settings.FeatureLevel)
}
