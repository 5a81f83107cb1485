package rendercache

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Cache holds rendered documents. It is safe for concurrent use.
type Cache struct {
	// Compressors are shared with other replies. Their memory counts against the limit.
	Compressors Compressors
	// Schemas, if not nil, returns the schemas against which a namespace's merged values are validated.
	Schemas func(view *config.View, namespace string) document.SchemasOf

	workspace *document.Workspace
	// parsers limits the concurrent renders. listings limits the concurrent listings of keys that precede them.
	parsers, listings *semaphore.Weighted
	limit             int64

	renderCount, compressionCount atomic.Int64

	mu sync.Mutex
	// used is the memory of all documents that are cached or in use.
	used  int64
	byKey map[Key]*Document
	// lru holds the documents of byKey that aren't stubs, least recently used first.
	lru list.List
	// stubs holds the stubs of byKey in the same order. stubBytes is their part of used.
	stubs     list.List
	stubBytes int64
	// senders are the large replies in progress.
	senders map[*sender]struct{}
}

const (
	// maxEntries limits the keys of one document.
	maxEntries = 250_000
	// documentOverhead is a document's memory besides its body and entries.
	documentOverhead = 4 << 10
	// entryBytes is an entry's memory while its document is being rendered.
	entryBytes = 40
	// maxListings limits the concurrent listings, of up to 10 MB each.
	maxListings = 2
)

var (
	// ErrAbandoned means that the request that was rendering the document ended. Call Get again.
	ErrAbandoned = errors.New("the render was abandoned")
	// ErrBusy means that no parser became free in time.
	ErrBusy = fmt.Errorf("%w: timed out waiting for other renders and patches", config.ErrOverloaded)
	errFull = fmt.Errorf("%w: rendered documents in use have reached their memory limit", config.ErrOverloaded)
)

// New returns a cache of at most limit bytes. Each render holds one unit of parsers.
func New(workspace *document.Workspace, parsers *semaphore.Weighted, limit int64) *Cache {
	return &Cache{
		Compressors: newCompressors(),
		limit:       limit - maxCompressors*compressorBytes,
		workspace:   workspace,
		parsers:     parsers,
		listings:    semaphore.NewWeighted(maxListings),
		byKey:       map[Key]*Document{},
		senders:     map[*sender]struct{}{},
	}
}

// Stats returns the memory in use, and how many documents were ever rendered and compressed.
func (c *Cache) Stats() (bytes, renders, compressions int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.used, c.renderCount.Load(), c.compressionCount.Load()
}

// Get returns the document at a revision of the view, or a newer one. The first request for a document renders
// it, and the others wait for that result until deadline. The caller must release the document. Get fails with
// the render's error, config.ErrOverloaded or ErrAbandoned.
//
// The document may lack its body if needsBody returns false for its ETag, or if it Lacks key.Required.
func (c *Cache) Get(
	ctx context.Context, deadline time.Time, key Key, view *config.View, revision uint64, needsBody NeedsBody,
) (*Document, error) {
	required := key.Required
	key.Required = 0
	// Only files and overlays merge values, and only files and JSON convert them. So only those documents depend on
	// the schemas.
	if key.Files != "" || key.Format == document.JSON || strings.Contains(key.Layers, LayerSeparator) {
		key.schemaRevision = view.SchemaRevision(key.Namespace)
	}
	doc, isNew, err := c.acquireOrShed(ctx, key, view.Generation(), revision)
	// Replace the cached document if the caller needs its evicted body, or if its keys have changed.
	for err == nil && !isNew && (doc.lacksBodyFor(needsBody) || !doc.isCurrentAt(view, revision)) {
		c.drop(doc)
		doc.Release()
		doc, isNew, err = c.acquireOrShed(ctx, key, view.Generation(), revision)
	}
	if err != nil {
		return nil, err
	}
	// An unmatched name outranks a failed merge, because it may be the cause.
	err = c.buildOrWait(ctx, deadline, doc, view, isNew)
	if err != nil && !(errors.Is(err, config.ErrRender) && doc.Lacks(required)) {
		doc.Release()
		return nil, err
	}
	return doc, nil
}

// buildOrWait builds a new document, or waits until deadline for the request that builds it. It returns the
// render's error.
func (c *Cache) buildOrWait(
	requestCtx context.Context, deadline time.Time, doc *Document, view *config.View, isNew bool,
) error {
	select {
	case <-doc.done:
		return doc.err // A finished document needs no timer.
	default:
	}

	ctx, cancel := context.WithDeadline(requestCtx, deadline)
	defer cancel()
	if isNew {
		c.build(ctx, doc, renderJob{view: view, canceled: requestCtx.Done()})
	} else {
		select {
		case <-doc.done:
		case <-ctx.Done():
			return ErrBusy
		}
	}
	if errors.Is(doc.err, ErrAbandoned) && ctx.Err() != nil {
		return ErrBusy // ErrAbandoned asks for a retry, but this request has no time left for one.
	}
	return doc.err
}

// acquire returns the cached document, or a new one that the caller must build.
func (c *Cache) acquire(key Key, generation, revision uint64) (doc *Document, isNew bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	doc = c.byKey[key]
	if doc != nil {
		doc.users++
		c.listOf(doc).MoveToBack(doc.element)
		if doc.isStub {
			doc.stubUsedAt = time.Now()
		}
		return doc, false, nil
	}
	// Copy the strings. As substrings, they would keep the whole request line in memory.
	key.Namespace = strings.Clone(key.Namespace)
	key.Layers = strings.Clone(key.Layers)
	key.Files = strings.Clone(key.Files)
	key.Profile = strings.Clone(key.Profile)
	key.Separator = strings.Clone(key.Separator)
	key.Format = config.RenderFormat(strings.Clone(string(key.Format)))
	doc = &Document{
		cache:      c,
		key:        key,
		prefixes:   strings.Split(key.Layers, LayerSeparator),
		sourceKeys: key.Sources(),
		generation: generation,
		Revision:   revision,
		done:       make(chan struct{}),
		users:      1,
	}
	doc.checkedRevision.Store(revision)
	if !c.reserveLocked(doc, key.emptyBytes(doc.sourceKeys)) {
		return nil, false, errFull
	}
	c.byKey[key] = doc
	doc.element = c.lru.PushBack(doc)
	return doc, true, nil
}

// emptyBytes returns the memory that a document takes before it is built. It holds its layers twice: in its key,
// and in a header.
func (k Key) emptyBytes(sources []string) int64 {
	return documentOverhead + int64(2*len(k.Layers)+len(k.Files)+len(strings.Join(sources, "")))
}

// reserve adds bytes to a document in use, and reports whether they fit. Negative bytes free memory.
func (c *Cache) reserve(doc *Document, bytes int64) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reserveLocked(doc, bytes)
}

func (c *Cache) reserveLocked(doc *Document, bytes int64) bool {
	c.evictLocked(c.limit - bytes)
	if c.used+bytes > c.limit {
		return false
	}
	c.used += bytes
	doc.bytes += bytes
	return true
}

// drop removes a document from the cache.
func (c *Cache) drop(doc *Document) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropLocked(doc)
}

// evictLocked frees memory until the cache fits the limit. It drops abandoned stubs, then evicts the bodies of unused
// documents, oldest first, and then drops the other stubs.
func (c *Cache) evictLocked(limit int64) {
	c.dropAbandonedStubsLocked(limit)
	for element := c.lru.Front(); element != nil && c.used > limit; {
		doc := element.Value.(*Document)
		element = element.Next()
		if doc.users == 0 {
			c.evictBodyLocked(doc)
		}
	}
	excess := c.used - limit
	c.trimStubsLocked(c.stubBytes - excess)
}

// dropLocked removes a document from the cache. The document's memory counts until its last user releases it.
func (c *Cache) dropLocked(doc *Document) {
	if doc.element == nil {
		return
	}
	c.listOf(doc).Remove(doc.element)
	if doc.isStub {
		c.stubBytes -= doc.bytes
	}
	doc.element = nil
	delete(c.byKey, doc.key)
	if doc.users == 0 {
		c.used -= doc.bytes
	}
}

// Release ends the caller's use of the document.
func (doc *Document) Release() {
	c := doc.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	doc.users--
	if doc.users == 0 && doc.element == nil {
		c.used -= doc.bytes
	}
}

// DropUnused drops all documents that no request is using.
func (c *Cache) DropUnused() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.evictLocked(0)
}
