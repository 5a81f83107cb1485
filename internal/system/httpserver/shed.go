package httpserver

import (
	"cmp"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

// This file sheds load: it closes connections to free memory. A detached connection has been taken by Detach out of
// net/http while its request waits. One change can make all of those write at once.

// sendBufferBytes estimates the kernel memory of a connection whose client
// doesn't keep up; see limitUnsent.
const sendBufferBytes = 64 << 10

// KernelBytes estimates the memory in the connections' send buffers.
func (c *Connections) KernelBytes() int64 { return c.writesInFlight.Load() * sendBufferBytes }

// A reply is slow if it passed largeReplyBytes at least slowAfter ago. A small
// reply, such as the acknowledgement of a write, is never slow.
const (
	largeReplyBytes = 16 << 10
	slowAfter       = 250 * time.Millisecond
)

// replyProgress tracks the size of a connection's current reply, and when it passed largeReplyBytes.
type replyProgress struct {
	bytes      atomic.Int64
	largeSince atomic.Pointer[time.Time]
}

func (p *replyProgress) add(bytes int) {
	total := p.bytes.Add(int64(bytes))
	if total > largeReplyBytes && p.largeSince.Load() == nil {
		p.largeSince.Store(new(time.Now()))
	}
}

func (p *replyProgress) reset() {
	total := p.bytes.Swap(0)
	if total > largeReplyBytes {
		p.largeSince.Store(nil)
	}
}

func (p *replyProgress) slow() bool {
	since := p.largeSince.Load()
	return since != nil && time.Since(*since) >= slowAfter
}

// ShedSlow resets the older half of the connections that wait for their client to
// read, and returns their number. Their replies keep old values in memory.
func (c *Connections) ShedSlow() int {
	slow := c.oldestFirst(func(lc *limitedConnection) bool { return lc.reply.slow() && lc.writeDeadline.isInFlight() })
	olderHalf := slow[:(len(slow)+1)/2]
	return resetConnections(olderHalf)
}

// shedInterval is how often blocked writes are counted again while there are too many.
const shedInterval = slowAfter / 5

// maxDetachedWrites returns how many writes of detached connections may block. Each fills a send buffer, and all of
// them together would exceed the memory limit.
func (c *Connections) maxDetachedWrites() int { return c.maxServed() / 2 }

// sendPermits returns how many detached streams may begin to send within slowAfter. Shedding needs about that
// long, so they must fit into the memory that is still free when the node notices pressure.
func (c *Connections) sendPermits() int { return max(c.maxDetachedWrites()/4, 1) }

// mustDelaySends reports whether memory is short, and many writes are blocked. The node sheds their clients then, and
// new sends must not take that memory back faster than it gets free.
func (c *Connections) mustDelaySends() bool {
	return c.detachedWrites.Load() > int64(c.sendPermits()/2) && c.MemoryIsShort()
}

// beginDetachedWrite counts a detached connection's write in detachedWrites, which the caller decrements
// afterwards. If too many are in progress, it starts to shed slow connections.
func (c *Connections) beginDetachedWrite() {
	isExcess := c.detachedWrites.Add(1) > int64(c.maxDetachedWrites())
	if isExcess && c.shedding.TryLock() {
		go c.shedExcessWrites()
	}
}

// shedExcessWrites resets slow connections until few enough detached writes remain, and then unlocks shedding.
func (c *Connections) shedExcessWrites() {
	defer c.shedding.Unlock()
	for c.detachedWrites.Load() > int64(c.maxDetachedWrites()) {
		c.ShedSlow()
		time.Sleep(shedInterval)
	}
}

// ShedAny resets the oldest quarter of the connections, and returns their number. It never leaves fewer than a
// quarter of the connections that net/http may hold. For example, if that limit is 400, it resets 50 of 200
// connections, but only 10 of 110.
func (c *Connections) ShedAny() int {
	all := c.oldestFirst(func(*limitedConnection) bool { return true })
	minRemaining := c.maxServed() / 4
	surplus := max(len(all)-minRemaining, 0)
	count := min(len(all)/4, surplus)
	return resetConnections(all[:count])
}

// oldestFirst returns the matching connections, ordered by the time at which
// they were last idle.
func (c *Connections) oldestFirst(match func(*limitedConnection) bool) (found []*limitedConnection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for lc := range c.open {
		if match(lc) {
			found = append(found, lc)
		}
	}
	slices.SortFunc(found, func(a, b *limitedConnection) int { return cmp.Compare(a.idleOrder, b.idleOrder) })
	return found
}

// resetConnections closes connections and discards their unsent data. Their clients see an
// error, never a reply that looks complete.
func resetConnections(connections []*limitedConnection) int {
	for _, lc := range connections {
		// Errors mean that the connection is closed already.
		if tcp, ok := lc.Conn.(*net.TCPConn); ok {
			_ = tcp.SetLinger(0)
		}
		_ = lc.Close()
	}
	return len(connections)
}
