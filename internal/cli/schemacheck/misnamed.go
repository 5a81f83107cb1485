package schemacheck

import (
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/format/layered"
)

// This file finds files that wouldn't be merged, because their names differ between the layers. merges lists the
// documents whose sources have one name, such as base/app.yaml and prod/app.yaml. pairs lists those that a framework
// merges, such as base/app.yaml and prod/app-prod.yaml. A document's Candidates are its keys, the base's first.

// checkRenames catches a file that is renamed in only some layers. For example, the input deletes prod/app.yaml and
// adds prod/app.yml, while base/app.yaml stays. Readers of app.yaml would get only the base's values. pairs has the
// pairs after the change. storedPairs has the pairs before the change.
func (p *prediction) checkRenames(merges, pairs, storedPairs []layered.Document) {
	newFiles := p.newFilesByLayer(merges)
	isReported := map[string]bool{}
	for _, doc := range slices.Concat(merges, storedPairs) {
		before, after := p.sources(doc)
		for _, source := range before {
			severity := Strict
			isLost := p.prunes(source.Key) && len(after) > 0
			if doc.IsPair {
				// Only the names suggest that the files belong together, so their rename must not fail a script.
				severity = Warning
				// A rename that keeps the pair, as from application.yaml to application.yml, loses nothing.
				// checkPairLosses has reported only the other deleted files.
				isLost = isLost && slices.Contains(p.reportedPairLosses, source.Key) && !isReported[source.Key]
			}
			newKey := renamedTo(source.Key, newFiles[layerOf(doc, source.Key)], pairs)
			if newKey == "" || !isLost || !hasContent(source) {
				continue
			}
			isReported[source.Key] = true
			p.add(severity, source.Key, "%s is new, while %q would be deleted and %q stays; rename a file in all layers. To drop it on purpose, keep it with only a comment",
				p.place(newKey, 0), source.Key, after[0].Key)
		}
	}
}

// layerOfReader is one layer of one reader, such as prod/ of channel prod.
type layerOfReader struct{ reader, layer string }

// layerOf returns the layer that has one of a document's keys.
func layerOf(doc layered.Document, key string) layerOfReader {
	at := slices.Index(doc.Candidates, key)
	if doc.IsPair { // A pair has several keys in each layer.
		at = doc.Stack.LayerIndex(key)
	}
	return layerOfReader{doc.Stack.Reader, doc.Stack.Layers[at]}
}

// newFilesByLayer returns the keys that may be a deleted file's new name: the sources of the documents that are new.
func (p *prediction) newFilesByLayer(merges []layered.Document) map[layerOfReader][]string {
	newFiles := map[layerOfReader][]string{}
	for _, doc := range merges {
		before, after := p.sources(doc)
		if len(before) > 0 || len(after) == 0 {
			continue
		}
		hasBase := after[0].Key == doc.Candidates[0]
		if hasBase {
			after = after[:1] // The overlays match their new base, so they aren't misnamed.
		}
		for _, source := range slices.DeleteFunc(after, isPlaceholder) {
			layer := layerOf(doc, source.Key)
			newFiles[layer] = append(newFiles[layer], source.Key)
		}
	}
	return newFiles
}

// renamedTo guesses the new name of a deleted key, or returns "". It takes the last of newKeys that isn't the overlay
// of another file, as prod/log-prod.yaml is for base/log.yaml.
func renamedTo(deleted string, newKeys []string, pairs []layered.Document) string {
	for _, key := range slices.Backward(newKeys) {
		overridesOtherFile := slices.ContainsFunc(pairs, func(pair layered.Document) bool {
			return slices.Index(pair.Candidates, key) > 0 && !slices.Contains(pair.Candidates, deleted)
		})
		if !overridesOtherFile {
			return key
		}
	}
	return ""
}

// checkOverlayNames catches a new overlay that misses its base only by letter case or by YAML's other extension. For
// example, with prod/log.yml and base/log.yaml, readers of log.yaml would get the base's values.
func (p *prediction) checkOverlayNames(merges []layered.Document) {
	keysBySpelling := map[string]string{}
	for _, key := range p.keysAfter {
		keysBySpelling[layered.Relax(key)] = key
	}
	for _, doc := range merges {
		before, after := p.sources(doc)
		isNewWithoutBase := len(before) == 0 && !p.existsAfter(doc.Candidates[0])
		similarBase, hasSimilarKey := keysBySpelling[layered.Relax(doc.Candidates[0])]
		rightName, isInBase := strings.CutPrefix(similarBase, doc.Stack.Layers[0])
		if !isNewWithoutBase || !hasSimilarKey || !isInBase {
			continue
		}
		for _, overlay := range after {
			rightKey := layerOf(doc, overlay.Key).layer + rightName
			isRenamed := slices.Contains(p.Deleted, rightKey) // checkRenames reports that.
			if !p.existsAfter(rightKey) && !isRenamed {
				p.add(Strict, overlay.Key, "%s wouldn't be merged with %q, because their names differ; rename it to %q",
					p.place(overlay.Key, 0), similarBase, rightName)
			}
		}
	}
}

// checkSchemaCoverage catches an overlay that escapes the schemas by a typo. The schema of base/app.yaml validates
// prod/app.yaml after their merge, but nothing validates a misspelled prod/ap.yaml. It also sets UsesSchema.
func (p *prediction) checkSchemaCoverage(documents []layered.Document) {
	isCovered := map[string]bool{}
	isPaired := map[string]bool{}
	for key := range p.files {
		isCovered[key] = p.HasSchema(key)
	}
	for _, doc := range documents {
		_, after := p.sources(doc)
		for _, source := range after { // A merged document gets the schemas of its first source.
			isCovered[source.Key] = isCovered[source.Key] || p.HasSchema(after[0].Key)
			isPaired[source.Key] = isPaired[source.Key] || doc.IsPair
		}
	}
	p.UsesSchema = slices.ContainsFunc(p.in.Files, func(f File) bool { return isCovered[f.Key] })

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
				p.add(Warning, key, "no schema applies to key %q, because there is no %q to merge it with; check its name",
					key, base)
			}
		}
	}
}

// existsAfter reports whether a key is known to exist once the input is written.
func (p *prediction) existsAfter(key string) bool {
	_, exists := slices.BinarySearch(p.keysAfter, key)
	return exists
}
