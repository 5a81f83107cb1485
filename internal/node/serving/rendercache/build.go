package rendercache

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

// This file fills in a new Document after a cache miss. The first request for it, in Cache.Get, lists the
// keys of each layer (such as base/ and prod/) and merges them. Other requests wait for doc.done.

// renderJob holds the view that a render reads, and a channel that is closed when the render's request ends. A
// render continues past its deadline, so that a retry finds the result. It stops when its request ends, and
// another waiting request then starts it again.
type renderJob struct {
	view     *config.View
	canceled <-chan struct{}
}

// build lists the keys of a new document, renders it and closes doc.done. An error stays cached like a result,
// unless it is temporary: then the document is dropped, so that the next request tries again.
func (c *Cache) build(ctx context.Context, doc *Document, job renderJob) {
	// If the render panics, the waiting requests get this error and retry.
	doc.err = ErrAbandoned
	defer func() {
		if errors.Is(doc.err, ErrAbandoned) || errors.Is(doc.err, config.ErrOverloaded) ||
			errors.Is(doc.err, config.ErrMemoryFull) {
			c.drop(doc)
		}
		close(doc.done)
	}()
	if doc.key.Release != 0 {
		doc.Layers = layersHeader(doc.prefixes)
	}
	if doc.sourceKeys != nil {
		doc.err = c.buildFiles(ctx, doc, job)
	} else {
		doc.err = c.buildPrefixes(ctx, doc, job)
	}
}

// buildPrefixes renders all keys under the document's prefixes.
func (c *Cache) buildPrefixes(ctx context.Context, doc *Document, job renderJob) error {
	references, listBytes, err := c.listEntries(ctx, doc, job.view)
	if err != nil {
		return err
	}
	loadLayers := func() (layers []document.Layer) {
		for i, entries := range references {
			layers = append(layers, config.LayerOf(doc.prefixes[i], entries))
		}
		return layers
	}
	err = c.render(ctx, doc, job, loadLayers)
	c.reserve(doc, -listBytes) // Free the memory that listEntries has reserved.
	return err
}

// listEntries lists the entries of each layer, and sets the document's key counts. It reserves listBytes of the
// cache's memory for the lists, which the caller must free.
func (c *Cache) listEntries(ctx context.Context, doc *Document, view *config.View) (
	layers [][]config.Reference, listBytes int64, err error,
) {
	if c.listings.Acquire(ctx, 1) != nil {
		return nil, 0, ErrAbandoned
	}
	defer c.listings.Release(1)
	var keyCounts []int
	var countTexts []string
	count, size := 0, 0
	for _, prefix := range doc.prefixes {
		under, err := view.References(doc.key.Namespace, prefix, doc.Revision)
		if err != nil {
			return nil, 0, err
		}
		var entries []config.Reference
		for entry := range under {
			entries = append(entries, entry)
			count++
			size += len(entry.Entry().Value)
			if size > config.MaxRenderBytes || count > maxEntries {
				return nil, 0, problem.ReplyTooLarge.Because("the prefix holds more than %d bytes or %d keys, with its overlays",
					config.MaxRenderBytes, maxEntries)
			}
		}
		layers = append(layers, entries)
		keyCounts = append(keyCounts, len(entries))
		countTexts = append(countTexts, strconv.Itoa(len(entries)))
	}
	listBytes = entryBytes * int64(count)
	if err := c.reserveOrShed(ctx, doc, listBytes); err != nil {
		return nil, 0, err
	}
	doc.checking.Lock()
	defer doc.checking.Unlock()
	doc.layerKeyCounts = keyCounts
	doc.unmatched = doc.unmatchedLayers(view, doc.Revision, func(layer int) bool { return keyCounts[layer] > 0 })
	doc.KeyCounts = []string{strings.Join(countTexts, ",")}
	return layers, listBytes, nil
}

// render renders the layers, and sets the document's body and headers. The layers may take much memory, so they
// are passed as a function, which is called only once the semaphore c.parsers has admitted the render.
func (c *Cache) render(ctx context.Context, doc *Document, job renderJob, layers func() []document.Layer) error {
	if c.parsers.Acquire(ctx, 1) != nil {
		return ErrAbandoned
	}
	defer c.parsers.Release(1)
	c.renderCount.Add(1)
	workspace := &document.Workspace{Reserve: c.reserveUntil(job.canceled)}
	if c.Schemas != nil && doc.key.schemaRevision != 0 {
		workspace.Schemas = c.Schemas(job.view, doc.key.Namespace)
	}
	violating := map[string]bool{}
	workspace.OnViolations = recordViolatingKeys(violating)
	loadedLayers := layers()
	result, err := doc.key.runRenderer(workspace, loadedLayers)
	if errors.Is(err, config.ErrTooLarge) {
		return problem.ReplyTooLarge.Because("%v", err)
	}
	if err != nil {
		return err
	}
	if err := doc.refuseNewViolations(workspace, job.view, violating); err != nil {
		return err
	}
	warnings := doc.layerWarnings(job.view, loadedLayers)
	// Warnings that don't fit into the headers are cut from the end, so the order matters. Schema violations
	// come first, and the warnings of missing or emptied layers next.
	insertAt := 0
	if result.BreaksSchema {
		insertAt = 1
	}
	result.Warnings = slices.Insert(result.Warnings, insertAt, warnings...)
	size := cap(result.Bytes) + len(strings.Join(doc.Sources, "")) + len(strings.Join(result.Warnings, ""))
	if err := c.reserveOrShed(ctx, doc, int64(size)); err != nil {
		return err
	}
	doc.setResult(&result)
	return nil
}

// setResult sets the document's body, its ETag and the other headers from the renderer's result.
func (doc *Document) setResult(result *document.Result) {
	doc.Type = []string{strings.Clone(result.MediaType)}
	doc.BreaksSchema = result.BreaksSchema
	room := maxListedBytes - len(strings.Join(doc.Sources, ""))
	if doc.Layers != nil {
		// A channel's response either names its layers, or may warn of them.
		room -= max(len(doc.Layers[0]), layerWarningBytes)
	}
	doc.Warnings = remedy.TruncateWarnings(result.Warnings, room, "render fewer keys")
	doc.Size = len(result.Bytes)
	doc.bodyHash = sha256.Sum256(result.Bytes)
	doc.Plain = newEncoded(result.Bytes, doc.etagOf(result.Bytes), nil)
	// The format env may hold bytes of any encoding, so declare UTF-8 only if the body is valid UTF-8. The body
	// alone decides that, so the ETag need not cover it.
	if result.MediaType == document.Env.MediaType() && doc.key.Format == document.Env && utf8.Valid(result.Bytes) {
		doc.Type[0] += "; charset=utf-8"
	}
}

// etagOf returns the document's ETag: the first 16 bytes of a SHA-256. bodyHash must be set.
func (doc *Document) etagOf(body []byte) string {
	if doc.Sources == nil {
		return fmt.Sprintf(`"%.16x"`, doc.bodyHash[:])
	}
	// A reader must learn that a source is gone, even if the bytes stay.
	sum := sha256.New()
	_, _ = fmt.Fprintf(sum, "%q%q", doc.Sources, doc.Type) // A hash never fails.
	sum.Write(body)
	return fmt.Sprintf(`"%.16x"`, sum.Sum(nil))
}

// reserveUntil returns the function with which a render reserves memory for each step. It fails once canceled is
// closed, which stops the render at its next step.
func (c *Cache) reserveUntil(canceled <-chan struct{}) document.Reserve {
	return func(bytes int64) (func(), error) {
		select {
		case <-canceled:
			return nil, ErrAbandoned
		default:
		}
		if c.workspace.Reserve == nil {
			return func() {}, nil
		}
		return c.workspace.Reserve(bytes)
	}
}

// runRenderer calls the renderer for the key's kind of document: a tree, the keys under a prefix, or a merged
// file.
func (k Key) runRenderer(w *document.Workspace, layers []document.Layer) (document.Result, error) {
	if k.Format == document.Tree {
		return w.RenderTree(layers, k.FileOptions())
	}
	if k.Files == "" {
		return w.RenderKeys(layers[0].Parts, document.RenderOptions{
			Prefix: layers[0].Prefix, Overlays: layers[1:], Format: k.Format, KeepCase: k.KeepCase, Explain: k.Explain,
		})
	}
	var sources []document.Part
	for _, layer := range layers {
		sources = append(sources, layer.Parts...)
	}
	return w.RenderFile(sources, k.FileOptions())
}
