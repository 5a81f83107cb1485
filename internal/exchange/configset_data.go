package exchange

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// ConfigData is one origin of a ConfigSet's keys: its spec, or a ConfigMap in spec.dataFrom.
type ConfigData struct {
	// Origin names the spec or the ConfigMap in messages.
	Origin string
	// Prefix goes before each key.
	Prefix     string
	Data       map[string]string
	BinaryData map[string][]byte
}

// Items returns the keys in order, without media types.
func (c ConfigData) Items() (items []Item) {
	for name, value := range c.Data {
		items = append(items, Item{Key: c.Prefix + name, Value: []byte(value), Origin: c.Origin})
	}
	for name, value := range c.BinaryData {
		items = append(items, Item{Key: c.Prefix + name, Value: value, Origin: c.Origin})
	}
	slices.SortFunc(items, func(a, b Item) int { return cmp.Compare(a.Key, b.Key) })
	return items
}

// SecretOrigin is the origin of the keys of spec.secretData.
const SecretOrigin = "spec.secretData"

// MergeConfigData returns the keys that a ConfigSet declares, relative to its prefix and with their media types.
// origins[0] must be the spec's inline data, which alone may be empty. The others are its ConfigMaps and
// spec.secretData. types is spec.mediaTypes. A key that is declared twice is an error.
func MergeConfigData(origins []ConfigData, types map[string]string) (items []Item, err error) {
	declaredIn := map[string]string{}
	for n, origin := range origins {
		isInline := n == 0
		// A generator's file pattern that matches nothing can yield an empty ConfigMap. Accepting it would
		// make the operator delete the keys that the ConfigMap had before.
		if !isInline && len(origin.Data)+len(origin.BinaryData) == 0 {
			return nil, fmt.Errorf("%s is empty; add its files, or remove it from spec.dataFrom", origin.Origin)
		}
		for _, item := range origin.Items() {
			first, duplicate := declaredIn[item.Key]
			switch {
			case duplicate && isInline:
				return nil, fmt.Errorf("key %q is in both data and binaryData; remove one", item.Key)
			case duplicate && origin.Origin == SecretOrigin:
				return nil, fmt.Errorf("key %q is in both %s and %s; remove one", item.Key, first, item.Origin)
			case duplicate:
				return nil, fmt.Errorf("key %q is in both %s and %s; remove one, or give the ConfigMap a prefix in spec.dataFrom",
					item.Key, first, item.Origin)
			}
			declaredIn[item.Key] = item.Origin
			item.Type = cmp.Or(types[item.Key], GuessType(item.Key, item.Value))
			items = append(items, item)
		}
	}
	if len(items) > configSetKeysMax {
		return nil, fmt.Errorf("%d keys exceed a ConfigSet's limit of %d; split the prefix", len(items), configSetKeysMax)
	}
	for _, key := range slices.Sorted(maps.Keys(types)) {
		if _, declared := declaredIn[key]; !declared {
			return nil, fmt.Errorf("spec.mediaTypes names the undeclared key %q; correct or remove it", key)
		}
	}
	return items, nil
}
