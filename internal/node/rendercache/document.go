package rendercache

import (
	"bytes"
	"container/list"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/document"
)

// Key identifies a document in the cache.
type Key struct {
	Namespace string
	// Layers are the prefixes to merge, such as base/ and prod/, joined by LayerSeparator. Later layers override
	// earlier ones.
	Layers string
	// Files, unless empty, restricts the render to these keys, relative to each layer and joined by
	// LayerSeparator. Format may then be empty. Profile and Separator are as in document.FileOptions.
	Files, Profile, Separator string
	Format                    config.RenderFormat
	// KeepCase and Explain are as in document.RenderOptions.
	KeepCase, Explain bool
	// At is the past revision to render. Release selects a release (a named, frozen set of keys) by the revision
	// that created it. Both are 0 for the newest keys.
	At, Release uint64

	// Get sets these from the view, so that a change of either causes a new render. schemaRevision stays 0 if
	// the document merges no values, and so needs no validation.
	featureLevel   uint64
	schemaRevision uint64
}

// LayerSeparator can't be part of a prefix.
const LayerSeparator = "\x00"

// Document is a render's result: stored keys merged into one response body. It refers to no view (a snapshot of
// the store) and no entry, so caching it keeps no old state in memory. Callers must not change it.
type Document struct {
	// Revision is the revision at which the document's keys were read.
	Revision uint64
	// Plain is the uncompressed body.
	Plain Encoded
	// KeyCounts is the header value that lists each layer's number of keys.
	KeyCounts []string
	// These are the values of the headers Content-Type, Conclave-Sources and Conclave-Warning. Sources lists
	// those of sourceKeys that exist, and is nil without Key.Files.
	Type, Sources, Warnings []string
	// Absent is set if none of Key.Files exists. Plain is then empty.
	Absent bool
	// BreaksSchema is set if a merged value violates the schema of its first layer's key.
	BreaksSchema bool

	cache *Cache
	key   Key
	// prefixes is Key.Layers as a list.
	prefixes []string
	// sourceKeys holds each of Key.Files in each layer, whether or not it exists, such as base/app.yaml and
	// prod/app.yaml. It is nil if the document renders whole prefixes.
	sourceKeys []string
	// generation is the view's Generation. It changes when a snapshot replaces the state, which outdates the
	// document.
	generation uint64
	// checkedRevision is the newest revision at which the document is known to be current.
	checkedRevision atomic.Uint64

	// checking lets one request check for changes on behalf of all. It guards the next three fields.
	checking sync.Mutex
	outdated bool
	// layerKeyCounts holds the number of keys in each layer.
	layerKeyCounts []int
	// sourceRevisions holds the revision of each of sourceKeys, or 0 for a missing key.
	sourceRevisions []uint64

	// done is closed when the exported fields and err are final.
	done chan struct{}
	err  error

	// compressing lets one request compute gzipped on behalf of all.
	compressing sync.Mutex
	gzipped     atomic.Pointer[Encoded]

	// Cache.mu guards these. bytes is the document's accounted memory, and users counts the requests that have
	// yet to release it. element is its entry in Cache.lru, or nil outside the cache.
	bytes   int64
	users   int
	element *list.Element
}

// Encoded is a body with the values of its headers ETag, Content-Length and Content-Encoding. Each is a slice of
// one string, as http.Header holds it. Encoding is nil for an uncompressed body.
type Encoded struct {
	Body                  []byte
	Tag, Length, Encoding []string
}

func newEncoded(body []byte, tag string, encoding []string) Encoded {
	return Encoded{body, []string{tag}, []string{strconv.Itoa(len(body))}, encoding}
}

// isCurrentAt reports whether the document is current at a revision of the view, or is newer. Accepting a newer
// document keeps a slow request from replacing it with an older one.
func (doc *Document) isCurrentAt(view *config.View, revision uint64) bool {
	if doc.generation != view.Generation() {
		return false
	}
	if revision <= doc.checkedRevision.Load() {
		return true
	}
	doc.checking.Lock()
	defer doc.checking.Unlock()
	// Another request may have done the check while this one waited for the lock.
	checked := doc.checkedRevision.Load()
	if revision <= checked {
		return true
	}
	doc.outdated = doc.outdated || !doc.unchanged(view, checked, revision)
	if !doc.outdated {
		doc.checkedRevision.Store(revision)
	}
	return !doc.outdated
}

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
	if doc.sourceKeys != nil {
		doc.err = c.buildFiles(ctx, doc, job)
		return
	}
	references, listBytes, err := c.listEntries(ctx, doc, job.view)
	if err == nil {
		err = c.render(ctx, doc, job, func() (layers []document.Layer) {
			for i, entries := range references {
				layers = append(layers, config.LayerOf(doc.prefixes[i], entries))
			}
			return layers
		})
		// Free the memory that listEntries has reserved.
		c.reserve(doc, -listBytes)
	}
	doc.err = err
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
			count = count + 1
			size = size + len(entry.Entry().Value)
			if size > config.MaxRenderBytes || count > maxEntries {
				return nil, 0, problem.ReplyTooLarge.Because("the prefix holds more than %d bytes or %d keys, with its overlays",
					config.MaxRenderBytes, maxEntries)
			}
		}
		layers, keyCounts, countTexts =
			append(layers, entries), append(keyCounts, len(entries)), append(countTexts, strconv.Itoa(len(entries)))
	}
	listBytes = entryBytes * int64(count)
	if err := c.reserveOrShed(ctx, doc, listBytes); err != nil {
		return nil, 0, err
	}
	doc.checking.Lock()
	defer doc.checking.Unlock()
	doc.layerKeyCounts, doc.KeyCounts = keyCounts, []string{strings.Join(countTexts, ",")}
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
	loadedLayers := layers()
	result, err := doc.key.runRenderer(workspace, loadedLayers)
	if errors.Is(err, config.ErrTooLarge) {
		return problem.ReplyTooLarge.Because("%v", err)
	} else if err != nil {
		return err
	}
	// Warnings that don't fit into the headers are cut from the end, so the order matters. A schema violation
	// stays first, and the warnings of missing or emptied layers come next.
	insertAt := 0
	if result.BreaksSchema {
		insertAt = 1
	}
	result.Warnings = slices.Insert(result.Warnings, insertAt, doc.layerWarnings(job.view, loadedLayers)...)
	size := cap(result.Bytes) + len(strings.Join(doc.Sources, "")) + len(strings.Join(result.Warnings, ""))
	if err := c.reserveOrShed(ctx, doc, int64(size)); err != nil {
		return err
	}
	doc.Type, doc.BreaksSchema = []string{strings.Clone(result.MediaType)}, result.BreaksSchema
	doc.Warnings = truncateWarnings(result.Warnings, maxListedBytes-len(strings.Join(doc.Sources, "")))
	// The ETag is the first 16 bytes of a SHA-256.
	sum := sha256.New()
	if doc.Sources != nil { // A reader must learn that a source is gone, even if the bytes stay.
		_, _ = fmt.Fprintf(sum, "%q%q", doc.Sources, doc.Type) // A hash never fails.
	}
	sum.Write(result.Bytes)
	doc.Plain = newEncoded(result.Bytes, fmt.Sprintf(`"%.16x"`, sum.Sum(nil)), nil)
	// The format env may hold bytes of any encoding, so declare UTF-8 only if the body is valid UTF-8. The body
	// alone decides that, so the ETag need not cover it.
	if result.MediaType == document.Env.MediaType() && doc.key.Format == document.Env && utf8.Valid(result.Bytes) {
		doc.Type[0] += "; charset=utf-8"
	}
	return nil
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

// Gzipped returns the compressed body, or Plain if memory is short.
func (doc *Document) Gzipped() *Encoded {
	c := doc.cache
	if encoded := doc.gzipped.Load(); encoded != nil {
		return encoded
	}
	doc.compressing.Lock()
	defer doc.compressing.Unlock()
	if encoded := doc.gzipped.Load(); encoded != nil {
		return encoded
	}
	// Reserve for the worst case: incompressible data grows a little.
	maxBytes := int64(len(doc.Plain.Body) + len(doc.Plain.Body)/256 + 64)
	if !c.reserve(doc, maxBytes) {
		return &doc.Plain
	}
	var body []byte
	// The reservation above is for the cached result. Run reserves the node's memory for the temporary buffers,
	// only while the compression runs.
	err := c.workspace.Run(3*maxBytes, func() error {
		body = bytes.Clone(c.Compressors.compress(doc.Plain.Body))
		return nil
	})
	// Return the unused part of the reservation.
	c.reserve(doc, int64(len(body))-maxBytes)
	if err != nil {
		return &doc.Plain
	}
	c.compressionCount.Add(1)
	encoded := newEncoded(body, GzipTag(doc.Plain.Tag[0]), []string{"gzip"})
	doc.gzipped.Store(&encoded)
	return &encoded
}
