package schemacheck

import (
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/layered"
)

// checkSchemaCoverage catches an overlay that escapes the schemas by a typo. The schema of base/app.yaml validates
// prod/app.yaml after their merge, but nothing validates a misspelled prod/ap.yaml. It also sets UsesSchema and
// HasStoredKey.
func (p *prediction) checkSchemaCoverage(documents []layered.Document) {
	isCovered := map[string]bool{}
	isPaired := map[string]bool{}
	for key := range p.files {
		isCovered[key] = p.HasSchema(key)
	}
	for _, doc := range documents {
		m := p.mergeOf(doc)
		hasSchema := slices.ContainsFunc(m.SchemaKeys(p.hasOwnSchema), p.HasSchema)
		for _, source := range m.After {
			isCovered[source.Key] = isCovered[source.Key] || hasSchema
			isPaired[source.Key] = isPaired[source.Key] || doc.IsPair
		}
	}
	p.UsesSchema = slices.ContainsFunc(p.in.Files, func(f File) bool { return isCovered[f.Key] })
	p.HasStoredKey = slices.ContainsFunc(p.in.Files, func(f File) bool { return p.store.entries[f.Key] != nil })

	for _, doc := range documents {
		baseLayer, base := doc.Stack.Layers[0], doc.Candidates[0]
		isWithinBase := func(prefix string) bool { return strings.HasPrefix(prefix, baseLayer) }
		baseLayerHasSchemas := p.HasSchema(baseLayer) || slices.ContainsFunc(p.Schemas, isWithinBase)
		lacksBase := p.store.isListed(baseLayer) && !p.existsAfter(base) && !slices.Contains(p.in.Kept, base)
		if !baseLayerHasSchemas || !lacksBase {
			continue
		}
		for _, key := range doc.Candidates[1:] {
			if p.files[key] != nil && !isCovered[key] && !isPaired[key] {
				p.add(Advice, key, "no schema applies to key %q, because there is no %q to merge it with; check its name",
					key, base)
			}
		}
	}
}

// checkAbandonedSchemas catches a stored schema whose keys are all deleted while their folder gets a new file without a
// schema, as when a file is renamed in all layers.
func (p *prediction) checkAbandonedSchemas() {
	for _, prefix := range p.Schemas {
		deleted := layered.SortedKeys(p.Deleted).Under(prefix)
		if len(deleted) == 0 || p.declared[prefix] != nil || layered.HasKeyUnder(p.keysWithKept, prefix) {
			continue
		}
		for _, key := range layered.SortedKeys(p.keysAfter).Under(layered.FolderOf(prefix)) {
			if !layered.SortedKeys(p.store.keys).Has(key) && layered.IsNamedFile(key) && !p.HasSchema(key) {
				p.add(Advice, key, "the schema of prefix %q would cover no key, and the new key %q has none; if the file was renamed, attach the schema to its new name",
					prefix, key)
				break
			}
		}
	}
}

// existsAfter reports whether a key is known to exist once the input is written.
func (p *prediction) existsAfter(key string) bool {
	_, exists := slices.BinarySearch(p.keysAfter, key)
	return exists
}
