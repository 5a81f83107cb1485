package rendercache

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// A document stays in memory while it is being sent, so clients that stop reading could fill the cache. When a
// render needs that memory, the cache sheds those stalled readers: it aborts their responses.
//
// A full render cache disconnects readers by progress, not by age. A limit on a reply's duration would keep a slow
// link from ever finishing a large document.

const (
	// A reader is stalled once the write of one chunk of sendChunkBytes has taken stallAfter.
	sendChunkBytes = 128 << 10
	stallAfter     = 500 * time.Millisecond
	// A body of up to smallBodyBytes fits the socket's buffer, so Send doesn't track it.
	smallBodyBytes = 16 << 10
	// A render waits up to shedTimeout for memory, and checks every shedPollInterval. The wait is short because
	// the render holds a parser.
	shedTimeout      = 2 * stallAfter
	shedPollInterval = 5 * time.Millisecond
)

// sender is one reply in progress. Cache.mu guards it.
type sender struct {
	doc *Document
	// since is when the write of the current chunk began.
	since time.Time
	// abort makes the write fail. It is nil once it has been called.
	abort func()
}

// Send writes one of the document's bodies to a client, and stops at the first error. If the client stalls while
// a render needs the memory, another goroutine calls abort, at most once and only during Send. abort must make
// the write fail, and must not block.
func (doc *Document) Send(w io.Writer, body []byte, abort func()) {
	if len(body) <= smallBodyBytes {
		_, _ = w.Write(body) // The client may be gone.
		return
	}
	c := doc.cache
	s := &sender{doc: doc, abort: abort}
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.senders, s)
	}()
	for chunk := range slices.Chunk(body, sendChunkBytes) {
		c.mu.Lock()
		s.since = time.Now()
		c.senders[s] = struct{}{}
		c.mu.Unlock()
		if _, err := w.Write(chunk); err != nil {
			return
		}
	}
}

// acquireOrShed calls acquire. If memory is short, it aborts stalled readers and retries.
func (c *Cache) acquireOrShed(
	ctx context.Context, key Key, generation, revision uint64,
) (doc *Document, isNew bool, err error) {
	try := func() bool {
		doc, isNew, err = c.acquire(key, generation, revision)
		return err == nil
	}
	if try() {
		return doc, isNew, nil
	}
	if bytes := key.emptyBytes(key.Sources()); bytes <= c.limit {
		c.shedUntil(ctx, bytes, try)
	}
	return doc, isNew, err
}

// reserveOrShed calls reserve. If memory is short, it aborts stalled readers and retries. A document that
// wouldn't fit an empty cache fails at once, and aborts no reader.
func (c *Cache) reserveOrShed(ctx context.Context, doc *Document, bytes int64) error {
	c.mu.Lock()
	total := doc.bytes + bytes
	c.mu.Unlock()
	if total > c.limit {
		return fmt.Errorf("%w: the document needs %d KiB, and this member's memory limit for rendered documents is %d KiB; "+
			"render a smaller prefix, or give the member more memory", config.ErrOverloaded, total>>10, max(c.limit, 0)>>10)
	}
	try := func() bool { return c.reserve(doc, bytes) }
	if try() {
		return nil
	}
	if reserved := c.shedUntil(ctx, bytes, try); !reserved {
		return errFull
	}
	return nil
}

// shedUntil aborts stalled readers to free bytes of memory, and reports whether try then succeeds. It waits up
// to shedTimeout for readers to stall, and for aborted readers to release their documents.
func (c *Cache) shedUntil(ctx context.Context, bytes int64, try func() bool) bool {
	if sending := c.shed(bytes); !sending {
		return try() // No reader holds the memory, so waiting wouldn't help.
	}
	deadline := time.Now().Add(shedTimeout)
	for ctx.Err() == nil && time.Now().Before(deadline) {
		time.Sleep(shedPollInterval)
		if try() {
			return true
		}
		c.shed(bytes)
	}
	return false
}

// shed aborts enough stalled readers to make room for bytes, longest stalled first. A document's memory is freed
// only when its last user releases it, so shed aborts a document's readers only if all its users are stalled. It
// reports whether any reply is in progress.
func (c *Cache) shed(bytes int64) (sending bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var stalled []*sender
	byDocument := map[*Document][]*sender{}
	now := time.Now()
	for s := range c.senders {
		// Include the readers that are already aborted. Their memory is about to be freed, and counts toward
		// bytes.
		if s.abort == nil || now.Sub(s.since) >= stallAfter {
			stalled = append(stalled, s)
			byDocument[s.doc] = append(byDocument[s.doc], s)
		}
	}
	slices.SortFunc(stalled, func(a, b *sender) int { return a.since.Compare(b.since) })
	c.evictLocked(c.limit - bytes)
	missing := c.used + bytes - c.limit
	for _, s := range stalled {
		if missing <= 0 {
			break
		}
		readers := byDocument[s.doc]
		allUsersStalled := len(readers) == s.doc.users
		if allUsersStalled {
			missing -= s.doc.bytes
			delete(byDocument, s.doc)
			for _, reader := range readers {
				if reader.abort != nil {
					reader.abort()
					reader.abort = nil
				}
			}
		}
	}
	return len(c.senders) > 0
}
