package httpapi

import (
	"bytes"
	"sync"

	"github.com/conclave-dev/conclave/pkg/config"
)

// eventCache lets watches share a revision's JSON. A revision is encoded once for all watches that see the same
// changes. An evicted entry counts against the limit until its last watch has sent it. If an entry doesn't fit,
// each watch encodes the revision itself, in chunks.
type eventCache struct {
	limit int64

	mu sync.Mutex
	// usedBytes is the weight of all entries that are cached or still being sent.
	usedBytes int64
	// created counts the entries ever created.
	created int64
	byKey   map[eventKey]*cachedEvent
	// order holds the entries of byKey, oldest first.
	order []*cachedEvent
}

// eventKey identifies the part of a revision that a watch sees.
type eventKey struct {
	revision  uint64
	namespace string
	// prefix is empty if the watch sees all of the revision's changes in the namespace.
	prefix string
	// corrections counts the replacements of a diverged state; see config.Follower.Corrections. The diverged
	// state may have had different changes under the same revision number.
	corrections uint64
}

// cachedEvent holds a revision's changes as JSON objects, separated by commas.
type cachedEvent struct {
	key eventKey
	// once lets the first watch encode the revision, while the others wait.
	once sync.Once
	// bytes may be read once acquire has returned.
	bytes []byte

	// eventCache.mu guards the remaining fields. weight is the entry's memory in bytes, and users counts the
	// watches between acquire and release.
	weight int64
	users  int
	// cached is true while the entry is in byKey.
	cached bool
}

const (
	// encodingShare limits one entry to 1/encodingShare of the cache.
	encodingShare = 8
	// encodingOverhead is added to each entry's bytes to get its weight.
	encodingOverhead = 512
)

func newEventCache(limit int64) *eventCache {
	return &eventCache{limit: limit, byKey: map[eventKey]*cachedEvent{}}
}

// load returns the bytes in use, and the number of entries ever created.
func (c *eventCache) load() (bytes, made int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.usedBytes, c.created
}

// acquire returns the shared encoding of a revision as a watch sees it, or nil if it doesn't fit the cache. The
// caller must release it. whole is true if the watch's prefix filtered out no change.
func (c *eventCache) acquire(s *watchStream, revision *config.Revision, whole bool) *cachedEvent {
	key := eventKey{revision: revision.Number, namespace: s.request.Namespace, corrections: s.follower.Corrections()}
	if !whole {
		key.prefix = s.request.Prefix
	}
	e := c.getOrReserve(key, revision)
	if e == nil {
		return nil
	}
	e.once.Do(func() {
		var b bytes.Buffer
		for change := range revision.Changes() {
			if b.Len() > 0 {
				b.WriteByte(',')
			}
			if err := writeChange(&b, change.Entry); err != nil {
				panic("httpapi: a change can't be encoded: " + err.Error())
			}
		}
		e.bytes = b.Bytes()
		c.setWeight(e, int64(b.Cap())+encodingOverhead)
	})
	return e
}

// estimateWeight returns the approximate memory of a revision's encoding, in bytes.
func estimateWeight(revision *config.Revision) int64 {
	weight := int64(encodingOverhead)
	for c := range revision.Changes() {
		// Allow 200 bytes for the JSON fields, and 4/3 of the value's size for base64.
		weight += 200 + int64(len(c.Entry.Key)+len(c.Entry.Author)+len(c.Entry.Value)*4/3)
	}
	return weight
}

// getOrReserve returns the entry for a key, and counts the caller as a user. It adds an empty entry if there is
// none, evicting the oldest as needed. It returns nil if the entry doesn't fit.
func (c *eventCache) getOrReserve(key eventKey, revision *config.Revision) *cachedEvent {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.byKey[key]
	if e == nil {
		weight := estimateWeight(revision)
		if weight > c.limit/encodingShare {
			return nil
		}
		for c.usedBytes+weight > c.limit && len(c.order) > 0 {
			c.evictOldest()
		}
		if c.usedBytes+weight > c.limit {
			return nil // The remaining bytes belong to evicted entries that are still being sent.
		}
		e = &cachedEvent{key: key, weight: weight, cached: true}
		c.byKey[key] = e
		c.order = append(c.order, e)
		c.usedBytes += weight
		c.created++
	}
	e.users++
	return e
}

func (c *eventCache) evictOldest() {
	oldest := c.order[0]
	c.order[0] = nil
	c.order = c.order[1:]
	delete(c.byKey, oldest.key)
	oldest.cached = false
	if oldest.users == 0 {
		c.usedBytes -= oldest.weight
	}
}

// setWeight replaces an entry's estimated weight with its actual weight.
func (c *eventCache) setWeight(e *cachedEvent, weight int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.usedBytes += weight - e.weight
	e.weight = weight
}

// release undoes acquire. An evicted entry stops counting against the limit when its last user releases it.
func (c *eventCache) release(e *cachedEvent) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.users--
	if e.users == 0 && !e.cached {
		c.usedBytes -= e.weight
	}
}
