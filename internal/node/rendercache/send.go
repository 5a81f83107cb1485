package rendercache

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// A reader is stalled once it has taken stallAfter for one piece of sendPieceBytes.
	sendPieceBytes = 128 << 10
	stallAfter     = 500 * time.Millisecond
	// A body of up to smallBodyBytes fits the socket's buffer, so Send doesn't track it.
	smallBodyBytes = 16 << 10
	// A render waits up to roomWait for room, and checks every roomInterval. The wait is
	// short because the render holds a parser.
	roomWait     = 2 * stallAfter
	roomInterval = 5 * time.Millisecond
)

// sender is one reply in progress. Cache.mu guards it.
type sender struct {
	doc *Document
	// since is when the current piece began.
	since time.Time
	// cut is nil once it has been called.
	cut func()
}

// Send writes one of the document's bodies to a client, and stops at the first error.
// If the client stalls while a render needs the memory, another goroutine calls cut, at
// most once and only during Send. cut must make the write fail, and must not block.
func (doc *Document) Send(w io.Writer, body []byte, cut func()) {
	if len(body) <= smallBodyBytes {
		_, _ = w.Write(body) // The client may be gone.
		return
	}
	c, s := doc.cache, &sender{doc: doc, cut: cut}
	defer func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.senders, s)
	}()
	for piece := range slices.Chunk(body, sendPieceBytes) {
		c.mu.Lock()
		s.since, c.senders[s] = time.Now(), struct{}{}
		c.mu.Unlock()
		if _, err := w.Write(piece); err != nil {
			return
		}
	}
}

// acquireOrShed is acquire, but cuts stalled readers before it fails.
func (c *Cache) acquireOrShed(ctx context.Context, key Key, generation, revision uint64) (doc *Document, isNew bool, err error) {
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

// reserveOrShed is reserve, but cuts stalled readers before it fails. A document that even
// an empty cache can't hold fails at once, and disturbs nobody.
func (c *Cache) reserveOrShed(ctx context.Context, doc *Document, bytes int64) error {
	c.mu.Lock()
	total := doc.bytes + bytes
	c.mu.Unlock()
	if total > c.limit {
		return fmt.Errorf("%w: the document needs %d KiB, and this member's memory limit for rendered documents is %d KiB; "+
			"render a smaller prefix, or give the member more memory", config.ErrOverloaded, total>>10, max(c.limit, 0)>>10)
	}
	if try := func() bool { return c.reserve(doc, bytes) }; !try() && !c.shedUntil(ctx, bytes, try) {
		return errFull
	}
	return nil
}

// shedUntil cuts stalled readers until try, which needs bytes, succeeds. It waits for
// readers to stall and for those that were cut to release their documents.
func (c *Cache) shedUntil(ctx context.Context, bytes int64, try func() bool) bool {
	if !c.shed(bytes) {
		return try() // No reader holds the memory, so waiting wouldn't help.
	}
	for end := time.Now().Add(roomWait); ctx.Err() == nil && time.Now().Before(end); c.shed(bytes) {
		time.Sleep(roomInterval)
		if try() {
			return true
		}
	}
	return false
}

// shed cuts enough stalled readers to make room for bytes, longest stalled first. It skips
// a document with another user, which would stay in memory anyway. It reports whether any
// reply is in progress.
func (c *Cache) shed(bytes int64) (sending bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	var stalled []*sender
	byDocument, now := map[*Document][]*sender{}, time.Now()
	for s := range c.senders {
		if s.cut == nil || now.Sub(s.since) >= stallAfter {
			stalled, byDocument[s.doc] = append(stalled, s), append(byDocument[s.doc], s)
		}
	}
	slices.SortFunc(stalled, func(a, b *sender) int { return a.since.Compare(b.since) })
	c.evict(c.limit - bytes)
	missing := c.used + bytes - c.limit
	for _, s := range stalled {
		if readers := byDocument[s.doc]; missing > 0 && len(readers) == s.doc.users {
			missing -= s.doc.bytes
			delete(byDocument, s.doc)
			for _, reader := range readers {
				if reader.cut != nil {
					reader.cut()
					reader.cut = nil
				}
			}
		}
	}
	return len(c.senders) > 0
}
