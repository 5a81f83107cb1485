package rendercache

import (
	"bytes"
	"container/list"
	"crypto/sha256"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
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
	// Required has the names that the request needs to match; see Document.Lacks. It doesn't select the document.
	Required Names

	// Get sets schemaRevision from the view, so that a change of the schemas causes a new render. It stays 0 if the
	// document neither merges nor converts values, and so needs no validation.
	schemaRevision uint64
}

// LayerSeparator can't be part of a prefix.
const LayerSeparator = "\x00"

// Document is a render's result: stored keys merged into one response body. It refers to no view (a snapshot of
// the store) and no entry, so caching it keeps no old state in memory. Callers must not change it.
type Document struct {
	// Revision is the revision at which the document's keys were read.
	Revision uint64
	// Plain is the uncompressed body. A stub has only its headers.
	Plain Encoded
	// Size is the length of the uncompressed body, even in a stub.
	Size int
	// KeyCounts is the header value that lists each layer's number of keys.
	KeyCounts []string
	// Layers is the value of the header Conclave-Layers. It is nil unless the document is from a release.
	Layers []string
	// These are the values of the headers Content-Type, Conclave-Sources and Conclave-Warning. Sources lists
	// those of sourceKeys that exist, and is nil without Key.Files.
	Type, Sources, Warnings []string
	// Absent is set if none of Key.Files exists. Plain is then empty.
	Absent bool
	// BreaksSchema is set if a merged value violates the schema of its first layer's key.
	BreaksSchema bool

	cache *Cache
	key   Key
	// bodyHash is the SHA-256 of the uncompressed body.
	bodyHash [sha256.Size]byte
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
	// refusedWith is nil unless refuseNewViolations has failed the render.
	refusedWith atomic.Pointer[historyExtent]

	// checking lets one request check for changes on behalf of all. It guards the next four fields.
	checking sync.Mutex
	outdated bool
	// layerKeyCounts holds the number of keys in each layer.
	layerKeyCounts []int
	// sourceRevisions holds the revision of each of sourceKeys, or 0 for a missing key.
	sourceRevisions []uint64
	// unmatched has the layers without any key, and the files that no layer has. It is final once done is closed.
	unmatched Names

	// done is closed when the exported fields and err are final.
	done chan struct{}
	err  error

	// compressing lets one request compute gzipped on behalf of all.
	compressing sync.Mutex
	gzipped     atomic.Pointer[Encoded]

	// Cache.mu guards these. bytes is the document's accounted memory, and users counts the requests that have
	// yet to release it. element is its entry in Cache.lru or Cache.stubs, or nil outside the cache.
	bytes   int64
	users   int
	element *list.Element
	// isStub is set once the bodies are evicted. That happens only while the document has no users, so a user reads
	// it without a lock.
	isStub bool
	// stubUsedAt is when the document became a stub, or was last requested as one. Cache.mu guards it.
	stubUsedAt time.Time
}

// Encoded is a body with the values of its headers ETag, Content-Length and Content-Encoding. Each is a slice of
// one string, as http.Header holds it. Encoding is nil for an uncompressed body.
type Encoded struct {
	Body                  []byte
	Tag, Length, Encoding []string
}

func newEncoded(body []byte, tag string, encoding []string) Encoded {
	return Encoded{Body: body, Tag: []string{tag}, Length: []string{strconv.Itoa(len(body))}, Encoding: encoding}
}

// isCurrentAt reports whether the document is current at a revision of the view, or is newer. Accepting a newer
// document keeps a slow request from replacing it with an older one.
//
// Writes don't invalidate the cache. Instead, the first request that sees a newer revision checks whether the
// document's keys have changed since the last check, and concurrent requests reuse its result. Invalidating documents
// in Apply would make every write pay for the cache.
func (doc *Document) isCurrentAt(view *config.View, revision uint64) bool {
	if doc.generation != view.Generation() {
		return false
	}
	if extent := doc.refusedWith.Load(); extent != nil && *extent != historyExtentOf(view, doc.key.Namespace) {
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
	if doc.outdated || !doc.unchanged(view, checked, revision) {
		doc.outdated = true
		return false
	}
	doc.checkedRevision.Store(revision)
	return true
}

// HasSameBody reports whether two documents, which may be stubs, have equal bodies. Their ETags may still differ,
// because an ETag also covers the names of the sources.
func (doc *Document) HasSameBody(other *Document) bool {
	bothEmpty := doc.Size == 0 && other.Size == 0 // An absent document has no hash.
	return bothEmpty || doc.bodyHash == other.bodyHash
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
