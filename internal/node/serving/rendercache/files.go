package rendercache

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A render merges the keys of one or more layers (a prefix and its overlays, such as base/ and prod/) into one
// document. With Key.Files, it merges only the named keys. Each file in each layer is a source: the file
// app.yaml has the sources base/app.yaml and prod/app.yaml. A source need not exist.

// Sources returns each layer's Files as full keys, in the order of merging. The prefixes
// "app" and "app/" give the same keys. The result is nil without Files.
func (k Key) Sources() (sources []string) {
	if k.Files == "" {
		return nil
	}
	for prefix := range strings.SplitSeq(k.Layers, LayerSeparator) {
		for file := range strings.SplitSeq(k.Files, LayerSeparator) {
			sources = append(sources, AsFolder(prefix)+file)
		}
	}
	return sources
}

// Folders returns the layers, each with a final slash.
func (k Key) Folders() (folders []string) {
	for prefix := range strings.SplitSeq(k.Layers, LayerSeparator) {
		folders = append(folders, AsFolder(prefix))
	}
	return folders
}

// AsFolder returns a prefix with a final slash, unless it is empty.
func AsFolder(prefix string) string {
	if prefix == "" || strings.HasSuffix(prefix, "/") {
		return prefix
	}
	return prefix + "/"
}

// maxSourcesBytes limits the header Conclave-Sources. By default, nginx refuses a reply
// whose headers exceed 4 KiB.
const maxSourcesBytes = 3 << 10

// maxListedBytes limits Conclave-Sources and Conclave-Warning together, for the same reason.
const maxListedBytes = maxSourcesBytes + 128

// layerWarningBytes is the room for the warning that a channel adds to a render that omits some of its layers.
const layerWarningBytes = 320 + len("Conclave-Warning-Code: layers\r\n")

// layersHeader returns the value of the header Conclave-Layers.
func layersHeader(prefixes []string) []string {
	escaped := make([]string, len(prefixes))
	for i, prefix := range prefixes {
		escaped[i] = escapeSource(prefix)
	}
	return []string{strings.Join(escaped, ",")}
}

// layerWarnings names the layers and files that are missing or were emptied.
func (doc *Document) layerWarnings(view *config.View, layers []document.Layer) []string {
	coverage := document.Coverage{Prefix: doc.prefixes[0], Overlays: doc.prefixes[1:]}
	for _, layer := range layers {
		coverage.Counts = append(coverage.Counts, len(layer.Parts))
	}
	var omitted []string
	if doc.key.Files != "" {
		coverage.Files = strings.Split(doc.key.Files, LayerSeparator)
		for i, layer := range layers {
			var warning string
			if i == 0 {
				warning = doc.omittedBaseWarning(view, layers, coverage.Files)
			} else {
				warning = doc.omittedFileWarning(view, layer.Prefix, coverage.Files)
			}
			if warning != "" {
				omitted = append(omitted, warning)
			}
			if len(layer.Parts) == 0 && (warning != "" || doc.servesOtherFiles(view, layer.Prefix, coverage.Files)) {
				coverage.Counts[i] = 1 // Only a count of 0 gives a warning.
			}
			for _, part := range layer.Parts {
				coverage.Sources = append(coverage.Sources, part.Key)
			}
		}
	}
	emptied := document.EmptiedWarnings(layers, func(file document.Part) bool {
		return view.HadFields(doc.key.Namespace, file.Key, file.Revision)
	})
	if doc.key.Release == 0 {
		// Among the live keys, only the requested names can suggest an omitted base.
		return slices.Concat(emptied, layered.CoverageWarnings(coverage))
	}
	return slices.Concat(emptied, omitted, coverage.Warnings())
}

// CheckSources returns an error if the sources wouldn't fit into the header Conclave-Sources. The header lists
// only those that exist, but the check counts all. Otherwise a working request could start to fail when a
// missing source is written.
func CheckSources(sources []string) error {
	// Start with the commas between the sources.
	size := len(sources) - 1
	for _, source := range sources {
		size += len(escapeSource(source))
	}
	if size > maxSourcesBytes {
		return problem.Malformed.Because("the list of each key in each layer has %d bytes; the limit is %d, so use fewer or shorter keys and overlays",
			size, maxSourcesBytes)
	}
	return nil
}

// Scopes returns the keys or prefixes whose changes may change the document. For a reader that waits for its names to
// match, that includes each folder whose first key would end the wait. Other readers of files aren't woken by the
// folders' other keys, which can't give them another document.
func (k Key) Scopes(awaitsNames bool) (scopes []config.Scope) {
	var prefixes []string
	switch {
	case k.Files == "":
		prefixes = strings.Split(k.Layers, LayerSeparator)
	case awaitsNames && strings.Contains(k.Layers, LayerSeparator):
		prefixes = k.Folders()
	default:
		for _, source := range k.Sources() {
			scopes = append(scopes, config.WatchKey(k.Namespace, source))
		}
	}
	for _, prefix := range prefixes {
		scopes = append(scopes, config.WatchPrefix(k.Namespace, prefix))
	}
	return scopes
}

// FileOptions returns the options for a file or tree.
func (k Key) FileOptions() document.FileOptions {
	return document.FileOptions{
		Format:    k.Format,
		KeepCase:  k.KeepCase,
		Separator: k.Separator,
		Profile:   k.Profile,
		Explain:   k.Explain,
	}
}

// unchanged reports whether the document's keys are the same at a revision as at an
// earlier one. The caller holds doc.checking.
func (doc *Document) unchanged(view *config.View, since, revision uint64) bool {
	switch {
	case doc.sourceKeys == nil:
		return view.Unchanged(doc.key.Namespace, doc.prefixes, doc.layerKeyCounts, since)
	case doc.sourceRevisions == nil: // The sources are still being read, or their history matters too.
		return view.Unchanged(doc.key.Namespace, doc.prefixes, nil, since)
	}
	for i, source := range doc.sourceKeys {
		entry, err := view.GetAt(doc.key.Namespace, source, revision)
		if err != nil {
			return false
		}
		var modRevision uint64 // It stays 0 for a missing source, as in sourceRevisions.
		if entry != nil {
			modRevision = entry.ModRevision
		}
		if modRevision != doc.sourceRevisions[i] {
			return false
		}
	}
	// A layer without sources may have got its first key, or lost its last.
	return doc.unmatched == doc.unmatchedAmongSources(view, revision, doc.sourceRevisions)
}

// buildFiles reads the sources and renders those that exist.
func (c *Cache) buildFiles(ctx context.Context, doc *Document, job renderJob) error {
	layers := make([]document.Layer, len(doc.prefixes))
	revisions := make([]uint64, len(doc.sourceKeys))
	// sourceKeys is ordered by layer, and each layer has the same number of them.
	sourcesPerLayer := len(doc.sourceKeys) / len(layers)
	var found, counts []string
	size := 0
	for i, source := range doc.sourceKeys {
		entry, err := job.view.GetAt(doc.key.Namespace, source, doc.Revision)
		if err != nil {
			return err
		}
		if entry == nil {
			continue
		}
		layer := &layers[i/sourcesPerLayer]
		layer.Parts = append(layer.Parts, document.Part{
			Key: source, MediaType: entry.MediaType, Value: entry.Value, Revision: entry.ModRevision, Author: entry.Author,
		})
		revisions[i] = entry.ModRevision
		found = append(found, escapeSource(source))
		size += len(entry.Value)
	}
	for i := range layers {
		layers[i].Prefix = doc.prefixes[i]
		counts = append(counts, strconv.Itoa(len(layers[i].Parts)))
	}
	doc.checking.Lock()
	doc.sourceRevisions = revisions
	doc.unmatched = doc.unmatchedAmongSources(job.view, doc.Revision, revisions)
	doc.checking.Unlock()
	doc.KeyCounts = []string{strings.Join(counts, ",")}
	doc.Absent = found == nil
	if doc.Absent {
		return nil
	}
	if size > config.MaxRenderBytes {
		return problem.ReplyTooLarge.Because("the sources hold more than %d bytes; use fewer keys or overlays",
			config.MaxRenderBytes)
	}
	doc.Sources = []string{strings.Join(found, ",")}
	return c.render(ctx, doc, job, func() []document.Layer { return layers })
}

// escapeSource percent-encodes the bytes of a key that a comma-separated header can't contain.
func escapeSource(key string) string {
	if !strings.ContainsFunc(key, needsEscape) {
		return key
	}
	var escaped []byte
	for _, c := range []byte(key) {
		if needsEscape(rune(c)) {
			escaped = fmt.Appendf(escaped, "%%%02X", c)
		} else {
			escaped = append(escaped, c)
		}
	}
	return string(escaped)
}

func needsEscape(c rune) bool { return c <= ' ' || c > '~' || c == ',' || c == '%' }
