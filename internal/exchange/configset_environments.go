package exchange

import (
	"slices"

	"github.com/conclave-dev/conclave/internal/document/environments"
)

// declaredEnvironment is an entry of a ConfigSet's spec.environments.
type declaredEnvironment struct {
	Name    string
	Restart []struct{}
	Channel struct{ Name string }
	Export  *struct {
		Name     string
		Keys     []string
		Fallback bool
	}
}

// expand returns the resources that the operator would create for a ConfigSet's environments, or the mistake for
// which it would write no key.
func (set *DeclaredSet) expand(declared []declaredEnvironment) (consumers []Consumer, _ error) {
	var entries []environments.Entry
	for _, d := range declared {
		entry := environments.Entry{Name: d.Name, Channel: d.Channel.Name, HasExport: d.Export != nil || len(d.Restart) > 0}
		if d.Export != nil {
			entry.Export = d.Export.Name
		}
		entries = append(entries, entry)
	}
	all := environments.Expand(set.Name, set.Prefix, entries)
	if err := environments.Check(all, set.Prefix, set.allKeys()); err != nil {
		return nil, err
	}
	for i, e := range all {
		consumers = append(consumers, Consumer{
			Kind: "ConfigChannel", Name: e.Channel, Namespace: set.Namespace, IsEnvironment: true,
			Prefix: set.Prefix, Layers: e.Layers, Channel: e.After,
		})
		if e.Export == "" {
			continue
		}
		export := Consumer{
			Kind: "ConfigExport", Name: e.Export, Namespace: set.Namespace, IsEnvironment: true, Channel: e.Channel,
		}
		if settings := declared[i].Export; settings != nil {
			export.Files, export.MayLackKeys = settings.Keys, settings.Fallback
		}
		consumers = append(consumers, export)
	}
	return consumers, nil
}

// allKeys returns the full keys that the ConfigSet writes, including the keys of its Secrets and imports.
func (set *DeclaredSet) allKeys() []string {
	keys := slices.Clone(set.SecretKeys)
	for _, item := range set.Items {
		keys = append(keys, item.Key)
	}
	for _, entry := range set.Imports {
		for _, name := range entry.Keys {
			keys = append(keys, entry.Prefix+name)
		}
	}
	for i := range keys {
		keys[i] = set.Prefix + keys[i]
	}
	return keys
}
