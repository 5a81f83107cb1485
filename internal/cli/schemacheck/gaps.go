package schemacheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// This file finds input that escapes validation, probably by a typo. A stack lists the layers (folders) that
// readers merge, such as base/ and prod/. prod/app.yaml is validated by the schema of base/app.yaml, so a
// misspelled prod/ap.yaml would not be validated at all.

// Gaps returns a warning for each likely misspelling that would let the input pass unchecked.
func (c *Checker) Gaps(ctx context.Context, in Input) ([]string, error) {
	keys, stacks, err := c.layoutAfter(ctx, in)
	if err != nil {
		return nil, err
	}
	unchecked := c.uncheckedKeys(in, findMerges(keys, stacks))
	warnings := emptyLayerWarnings(keys, in.Stacks)
	if len(unchecked) > 0 && len(unchecked) == len(in.Parts) {
		warnings = append(warnings, fmt.Sprintf("no schema of namespace %s applies to these keys, so only their "+
			"syntax was checked; check the namespace, and --prefix or spec.prefix", c.namespace))
	}
	for _, key := range unchecked {
		for _, layers := range stacksOf(key, stacks) {
			// base is the key's namesake in the first layer, such as base/ap.yaml for prod/ap.yaml.
			base := layers[0] + nameInLayer(key, layers)
			_, hasBase := slices.BinarySearch(keys, base)
			if !hasBase && c.hasSchemaWithin(layers[0]) {
				warnings = append(warnings, fmt.Sprintf(
					"no schema applies to key %q, because there is no %q to merge it with; check its name", key, base))
			}
		}
	}
	return warnings, nil
}

// uncheckedKeys returns, sorted, the input's keys that no schema covers, neither directly nor through the base
// that they are merged over.
func (c *Checker) uncheckedKeys(in Input, merges []merge) []string {
	unchecked := maps.Clone(in.Parts)
	for key := range in.Parts {
		if c.hasSchema(key) {
			delete(unchecked, key)
		}
	}
	for _, merge := range merges {
		if base := merge.sources[0]; c.hasSchema(base) {
			for _, key := range merge.sources {
				delete(unchecked, key)
			}
		}
	}
	return slices.Sorted(maps.Keys(unchecked))
}

func emptyLayerWarnings(keys []string, stacks [][]string) []string {
	var warnings []string
	for _, layer := range slices.Concat(stacks...) {
		if !slices.ContainsFunc(keys, func(key string) bool { return strings.HasPrefix(key, layer) }) {
			warnings = append(warnings,
				fmt.Sprintf("layer %q has no keys; check its name in the ConfigChannel or ConfigExport", layer))
		}
	}
	return warnings
}

func (c *Checker) hasSchema(key string) bool {
	return slices.ContainsFunc(c.schemas, func(s *Schema) bool { return strings.HasPrefix(key, s.Prefix) })
}

// hasSchemaWithin reports whether a schema covers a layer, or a part of it.
func (c *Checker) hasSchemaWithin(layer string) bool {
	isWithin := func(s *Schema) bool { return strings.HasPrefix(s.Prefix, layer) }
	return c.hasSchema(layer) || slices.ContainsFunc(c.schemas, isWithin)
}
