package configexport

import (
	"context"
	"fmt"
	"slices"
	"strings"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/controller/configsync"
	"github.com/conclave-dev/conclave/internal/document"
	store "github.com/conclave-dev/conclave/pkg/client"
)

// A store node normally renders an export's content. But for the format Files without source.keys, the operator
// reads the keys itself, and merges their layers: a base prefix such as base/, and overlays such as prod/, whose keys
// override it.

// maxMergeBytes bounds what the operator allocates to merge one export's files.
const maxMergeBytes = 32 << 20

// readFiles reads all keys of the source's layers at one revision, and merges them into files.
func readFiles(ctx context.Context, s *configsync.Store, source *v1.ExportSource) (content, error) {
	served, err := releaseOf(ctx, s, source)
	if err != nil {
		return content{}, err
	}
	release := served.Release
	var items []store.BatchItem
	for _, prefix := range layersOf(withLayers(source, served.Layers)) {
		items = append(items, store.BatchItem{Namespace: s.Namespace, Prefix: prefix})
	}
	batch, err := s.Batch(ctx, items, store.ReadOptions{Release: release})
	if err != nil {
		return content{}, err
	}
	// The read named the release, not the channel. If the channel has left that release meanwhile, someone may
	// have re-created it with unapproved content. So check that the channel still serves it.
	current, err := releaseOf(ctx, s, source)
	if err != nil {
		return content{}, err
	}
	if current.Release != release {
		return content{}, configsync.Reasonf(v1.ReasonSyncing,
			"Channel %s moved during the read. The operator reads it again.",
			source.Channel)
	}

	c := content{files: files{}, revision: batch.Revision, release: release, keyCounts: make([]int, len(items))}
	c.channelLayers = served.Layers
	layers := make([]document.Layer, len(items))
	for i, result := range batch.Results {
		layers[i].Prefix = items[i].Prefix
		c.keyCounts[i] = len(result.Entries)
		for _, entry := range result.Entries {
			layers[i].Parts = append(layers[i].Parts, document.Part{Key: entry.Key, MediaType: entry.Type, Value: entry.Value})
		}
	}
	if c.absentLayers, err = findAbsentLayers(ctx, s, source, c); err != nil {
		return content{}, err
	}
	workspace := boundedWorkspace()
	parts, warnings, err := workspace.MergeWithWarnings(layers)
	if err != nil {
		return content{}, renderError{err}
	}
	for _, part := range parts {
		c.files[part.Key] = string(part.Value)
	}
	c.warnings = slices.Concat(channelWarnings(served), emptiedFileWarnings(ctx, s, layers, release), warnings,
		overriddenFileWarnings(layers))
	return c, nil
}

// releaseOf returns a document whose Release is the release to read, or "" for the live keys. It finds a channel's
// release and layers by a render, which needs no permission on the rest of the channel's prefix.
func releaseOf(ctx context.Context, s *configsync.Store, source *v1.ExportSource) (*store.Document, error) {
	if source.Channel == "" {
		return &store.Document{Release: source.Release}, nil
	}
	return s.Render(ctx, s.Namespace, store.RenderOptions{
		Prefix: source.Prefix, Overlays: store.Overlay(source.Overlays...), Format: store.FormatTree, Channel: source.Channel,
		Optional: store.Optional(store.AnyName),
	})
}

// channelWarnings returns a render's warning that it omits or reorders its channel's layers, if it has one. The
// other warnings concern the node's merge, which readFiles doesn't use.
func channelWarnings(served *store.Document) []string {
	if served.LayersWarning == "" {
		return nil
	}
	return []string{served.LayersWarning}
}

// boundedWorkspace returns a workspace for one merge, which fails beyond maxMergeBytes.
func boundedWorkspace() document.Workspace {
	// Reservations are never released, so the limit applies to the sum of the merge's allocations.
	var reserved int64
	return document.Workspace{Reserve: func(bytes int64) (func(), error) {
		reserved += bytes
		if reserved > maxMergeBytes {
			return nil, fmt.Errorf("merging the layers needs over %d MiB; use format JSON or YAML, which the nodes merge", maxMergeBytes>>20)
		}
		return func() {}, nil
	}}
}

// overriddenFileWarnings warns of structured files other than JSON that occur in several layers, such as
// base/app.yaml and prod/app.yaml. The merge replaces or rewrites such a file, which may lose or reorder fields.
func overriddenFileWarnings(layers []document.Layer) []string {
	var keys []string
	seen := map[string]bool{}
	for _, layer := range layers {
		for _, part := range layer.Parts {
			name := strings.TrimPrefix(part.Key, layer.Prefix)
			format := document.FileFormat(document.Part{Key: name})
			if seen[name] && format != "" && format != document.JSON {
				keys = append(keys, part.Key)
			}
			seen[name] = true
		}
	}
	if len(keys) == 0 {
		return nil
	}
	return []string{
		"the keys " + configsync.QuoteSome(keys) + " override files, which may lose or reorder fields; set format Tree",
	}
}

// emptiedFileWarnings returns warnings about empty files that used to have fields. Only a node has that history,
// so it asks for a render of up to document.MaxFileKeys files, starting with the last layer.
func emptiedFileWarnings(ctx context.Context, s *configsync.Store, layers []document.Layer, release string) []string {
	var keys []string
	for _, layer := range slices.Backward(layers) {
		for _, part := range layer.Parts {
			if document.IsEmptyFile(part) && len(keys) < document.MaxFileKeys {
				keys = append(keys, part.Key)
			}
		}
	}
	if len(keys) == 0 {
		return nil
	}
	tree, err := s.Render(ctx, s.Namespace, store.RenderOptions{
		ReadOptions: store.ReadOptions{Release: release},
		Keys:        store.Keys(keys...),
		Format:      store.FormatTree,
	})
	if err != nil {
		return nil // The export doesn't depend on this read.
	}
	return tree.Warnings
}
