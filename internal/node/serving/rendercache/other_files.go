package rendercache

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/layered"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// A layer needn't have every file: prod/ may override app.yaml, and inherit log.yaml. But a misspelled layer or file
// gives prod the values of the base. This file tells the two cases apart.

// maxOtherFiles limits the keys of a layer that servesOtherFiles visits. A larger layer keeps its warning.
const maxOtherFiles = 1000

// servesOtherFiles reports whether a layer of a release lacks the requested files on purpose: it has other keys, and
// none of them may be a requested file under a wrong name. It returns false for the live keys, because a write to
// another key doesn't renew a cached document.
func (doc *Document) servesOtherFiles(view *config.View, layer string, files []string) bool {
	if doc.key.Release == 0 {
		return false
	}
	entries, err := view.Scan(doc.key.Namespace, AsFolder(layer), doc.Revision)
	if err != nil {
		return false
	}
	count := 0
	for entry := range entries {
		count++
		name := strings.TrimPrefix(entry.Key, AsFolder(layer))
		isSimilar := slices.ContainsFunc(files, func(file string) bool { return resembles(name, file) })
		mayBeMisnamed := isSimilar && !doc.isInOtherLayer(view, layer, name)
		if mayBeMisnamed || count > maxOtherFiles {
			return false
		}
	}
	return count > 0
}

// omittedFileWarning names an overlay's file that probably overrides a requested file, but is named for its layer, as
// production.yml is next to default.yml. It returns "" if there is none. Like servesOtherFiles, it ignores the live
// keys.
func (doc *Document) omittedFileWarning(view *config.View, layer string, files []string) string {
	if doc.key.Release == 0 {
		return ""
	}
	entries, err := view.Scan(doc.key.Namespace, AsFolder(layer), doc.Revision)
	if err != nil {
		return ""
	}
	count := 0
	for entry := range entries {
		count++
		if count > maxOtherFiles {
			break
		}
		name := strings.TrimPrefix(entry.Key, AsFolder(layer))
		overrides := func(file string) bool { return layered.MayOverride(layer, name, file) }
		if slices.ContainsFunc(files, overrides) && !slices.Contains(files, name) && !doc.isInOtherLayer(view, layer, name) {
			return fmt.Sprintf("overlay %+.100q has the file %+.100q, which this render omits; add it as another key, or deliver all files",
				layer, name)
		}
	}
	return ""
}

// omittedBaseWarning warns if a pair's overlay is among the requested files, and its base isn't. It doesn't name the
// base, which the reader may have no permission to read. Like servesOtherFiles, it ignores the live keys.
func (doc *Document) omittedBaseWarning(view *config.View, layers []document.Layer, files []string) string {
	if doc.key.Release == 0 {
		return ""
	}
	var keys []string
	for _, overlay := range layers[1:] {
		for _, source := range overlay.Parts {
			keys = append(keys, source.Key)
		}
	}
	if !layered.MayPair(doc.key.Folders(), keys) {
		return ""
	}
	baseKeys, _ := KeysOf(view, doc.key.Namespace, doc.key.Folders()[:1], doc.Revision, maxOtherFiles)
	keys = append(keys, baseKeys...)
	slices.Sort(keys)
	for _, pair := range layered.Pairs(doc.key.Folders(), keys) {
		if !slices.Contains(files, pair.Names[0]) {
			return fmt.Sprintf("prefix %+.100q has a file that %+.100q overrides and this render omits; add it as the first key, or deliver all files",
				doc.prefixes[0], pair.Names[1])
		}
	}
	return ""
}

// isInOtherLayer reports whether another layer of the document has a file too, which confirms the file's name.
func (doc *Document) isInOtherLayer(view *config.View, layer, name string) bool {
	return slices.ContainsFunc(doc.prefixes, func(other string) bool {
		entry, err := view.GetAt(doc.key.Namespace, AsFolder(other)+name, doc.Revision)
		return other != layer && err == nil && entry != nil
	})
}

// resembles reports whether a name starts with a file's first two letters, or contains the file's name without its
// extension. It ignores folders and letter case, so App.yml, apl.yaml and config/prod-app.yaml resemble app.yaml.
func resembles(name, file string) bool {
	name = strings.ToLower(path.Base(name))
	file = strings.ToLower(path.Base(file))
	stem, _, _ := strings.Cut(strings.TrimPrefix(file, "."), ".")
	return strings.HasPrefix(name, file[:min(len(file), 2)]) || strings.Contains(name, stem)
}

// KeysOf returns the sorted keys of some folders. It fails if they have more than limit.
func KeysOf(view *config.View, namespace string, folders []string, revision uint64, limit int) ([]string, error) {
	var keys []string
	for _, folder := range folders {
		entries, err := view.Scan(namespace, folder, revision)
		if err != nil {
			return nil, err
		}
		for entry := range entries {
			if len(keys) == limit {
				return nil, problem.ReplyTooLarge.Because("the layers hold more than %d keys; name narrower folders", limit)
			}
			keys = append(keys, entry.Key)
		}
	}
	slices.Sort(keys)
	return slices.Compact(keys), nil
}
