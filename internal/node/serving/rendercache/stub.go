package rendercache

import (
	"container/list"
	"time"
)

// A stub is an evicted document without its bodies. It keeps the ETag and the other headers, which are enough for a
// 304. It becomes outdated like any other document.
//
// Waiting readers renew their polls in turn, which is the worst order for an LRU cache. Without stubs, documents that
// together just exceed the limit would be rendered again for every poll, only to compare their ETags.

const (
	// stubOverhead is a stub's memory besides its key and headers. It replaces documentOverhead.
	stubOverhead = 2 << 10
	// maxStubPercent limits the stubs' share of the cache. Bodies are evicted first, so without a limit the stubs
	// would leave no room for them.
	maxStubPercent = 25
	// stubLifetime is how long an unused stub outranks a body. It exceeds the longest wait of a long poll. Without it,
	// the stubs of old releases would keep their share of the cache forever.
	stubLifetime = 11 * time.Minute
)

// NeedsBody reports whether a caller needs the body of the document with this ETag, which is Plain's. If it returns
// false, the caller may get a stub.
type NeedsBody func(etag string) bool

// Never is the NeedsBody of a caller that uses only the ETag and the other headers.
func Never(string) bool { return false }

// lacksBodyFor reports whether the document is a stub whose body the caller needs.
func (doc *Document) lacksBodyFor(needsBody NeedsBody) bool {
	return doc.isStub && needsBody(doc.Plain.Tag[0])
}

// listOf returns the list that holds a cached document.
func (c *Cache) listOf(doc *Document) *list.List {
	if doc.isStub {
		return &c.stubs
	}
	return &c.lru
}

// evictBodyLocked turns an unused document into a stub. It drops a document without an ETag, such as a cached error.
func (c *Cache) evictBodyLocked(doc *Document) {
	if doc.Plain.Tag == nil {
		c.dropLocked(doc)
		return
	}
	freed := int64(cap(doc.Plain.Body)) + documentOverhead - stubOverhead
	gzipped := doc.gzipped.Swap(nil)
	if gzipped != nil {
		freed += int64(len(gzipped.Body))
	}
	doc.Plain.Body = nil
	doc.bytes -= freed
	c.used -= freed

	c.lru.Remove(doc.element)
	doc.isStub = true
	doc.stubUsedAt = time.Now()
	doc.element = c.stubs.PushBack(doc)
	c.stubBytes += doc.bytes
	c.trimStubsLocked(c.limit / 100 * maxStubPercent)
}

// dropAbandonedStubsLocked drops the stubs that nobody has used for stubLifetime, until the cache fits the limit.
func (c *Cache) dropAbandonedStubsLocked(limit int64) {
	for c.used > limit && c.stubs.Len() > 0 {
		oldest := c.stubs.Front().Value.(*Document)
		if time.Since(oldest.stubUsedAt) < stubLifetime {
			return
		}
		c.dropLocked(oldest)
	}
}

// trimStubsLocked drops unused stubs, oldest first, until the rest take at most limit bytes.
func (c *Cache) trimStubsLocked(limit int64) {
	for element := c.stubs.Front(); element != nil && c.stubBytes > limit; {
		doc := element.Value.(*Document)
		element = element.Next()
		if doc.users == 0 {
			c.dropLocked(doc)
		}
	}
}
