package httpserver

import (
	"container/list"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// DefaultMaxConnections is the default limit on a node's client connections. It covers the maximum number of
// waiting requests, plus some other clients.
const DefaultMaxConnections = 24_000

// firstRequestGrace is how long a new connection without a request is safe from eviction. Otherwise, new
// connections would evict each other at the limit.
const firstRequestGrace = time.Second

// DetachedPerServed is the number of detached connections (see Detach) that use as much memory as one connection
// in net/http.
const DetachedPerServed = 3

// A connection's weight is its relative use of memory.
const (
	detachedWeight = 1
	servedWeight   = DetachedPerServed // a connection in net/http
)

// Connections limits the number and the memory of the open connections of one or more servers. A connection
// needs less memory while Detach has taken it out of net/http, as in a long poll. For its next request, it needs a
// full slot again.
//
// At a limit, a new connection evicts the longest-idle one, and detached connections are evicted last. A new
// connection has a second for its first request. If none can be evicted, one connection waits here and further
// connections wait in the kernel's backlog.
type Connections struct {
	// MemoryIsShort reports whether the owner is calling ShedSlow to free memory. Set it before Listen.
	MemoryIsShort func() bool

	// maxOpen limits the number of connections. maxWeight limits their memory. For example, a maxWeight of 300
	// allows 100 connections in net/http, or 50 there and 150 detached.
	maxOpen, maxWeight int
	// These semaphores limit concurrent TLS handshakes, work after Detached.Wake, and returns to the server.
	handshakes, waking, resuming semaphore
	// sending limits the streams that hold buffers for their output; see Detached.BeginSend.
	sending semaphore
	// writesInFlight counts all writes in progress. detachedWrites counts only the writes of detached connections.
	writesInFlight, detachedWrites atomic.Int64
	// shedding is locked while shedExcessWrites runs.
	shedding sync.Mutex

	mu   sync.Mutex
	open map[*limitedConnection]struct{}
	// idle and idleWithGrace list the connections in net/http without a request, longest idle first.
	// idleWithGrace has those that are new or have returned after Detach, which get firstRequestGrace. A
	// connection that becomes busy is removed lazily, by oldestIdle.
	idle, idleWithGrace list.List
	// idleDetached lists the detached connections without a request.
	idleDetached list.List
	// detachedCount counts all detached connections.
	detachedCount int
	// arrivingCount counts the TLS connections from their first byte to the end of their first request.
	arrivingCount int
	// lastIdleOrder is the last idleOrder that was given to a connection.
	lastIdleOrder uint64
	// slotFreed is closed when a waiting connection should try admit again. It is nil while none waits.
	slotFreed chan struct{}
	// evicted counts the connections that were closed to admit others.
	evicted uint64
}

// NewConnections returns a limiter that allows limit connections.
func NewConnections(limit int) *Connections { return NewConnectionsWithin(limit, limit) }

// NewConnectionsWithin is like NewConnections, but also limits memory. served is how many connections fit in
// net/http. DetachedPerServed times as many fit while they are detached.
func NewConnectionsWithin(limit, served int) *Connections {
	c := &Connections{
		maxOpen:    limit,
		maxWeight:  served * servedWeight,
		open:       map[*limitedConnection]struct{}{},
		handshakes: make(semaphore, handshakePermits()),
		waking:     make(semaphore, burstPermits),
		resuming:   make(semaphore, burstPermits),
	}
	c.MemoryIsShort = func() bool { return false }
	c.sending = make(semaphore, c.sendPermits())
	return c
}

// Open returns the number of open connections, and the number evicted so far.
func (c *Connections) Open() (open int, evicted uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open), c.evicted
}

// Idle returns the number of connections without a request.
func (c *Connections) Idle() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle := 0
	for lc := range c.open {
		// A connection stays in its list when a request begins.
		if lc.element != nil && !lc.busy.Load() {
			idle++
		}
	}
	return idle
}

// onConnState is the server's ConnState hook. A connection is busy from the arrival of a request's header until
// the response is sent.
func (c *Connections) onConnState(conn net.Conn, state http.ConnState) {
	lc := limitedOf(conn)
	switch state {
	case http.StateActive:
		lc.busy.Store(true)
	case http.StateIdle:
		lc.releasePermit()
		c.markIdle(lc)
	}
}

// beginArrival notes that a connection's TLS handshake has begun.
func (c *Connections) beginArrival(lc *limitedConnection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if lc.counted && !lc.arriving {
		lc.arriving = true
		c.arrivingCount++
	}
}

// endArrival undoes beginArrival. The caller holds mu.
func (c *Connections) endArrival(lc *limitedConnection) {
	if lc.arriving {
		lc.arriving = false
		c.arrivingCount--
	}
}

// markDetached lowers the weight of a connection that has left its server.
func (c *Connections) markDetached(lc *limitedConnection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if lc.counted {
		lc.removeFromList()
		c.endArrival(lc)
		lc.detached = true
		c.detachedCount++
		c.wakeWaiters()
	}
}

// weight returns the weight of the open connections. The caller holds mu.
func (c *Connections) weight() int {
	return c.detachedCount*detachedWeight + c.servedCount()*servedWeight
}

// servedCount returns the number of connections in net/http. The caller holds mu.
func (c *Connections) servedCount() int { return len(c.open) - c.detachedCount }

// maxServed returns the number of connections that net/http may hold while none is detached.
func (c *Connections) maxServed() int { return c.maxWeight / servedWeight }

// markIdle records that a connection's request has ended, which makes it the newest candidate for eviction.
func (c *Connections) markIdle(lc *limitedConnection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	lc.busy.Store(false)
	lc.reply.reset()
	c.endArrival(lc)
	switch {
	case !lc.counted:
		// A closed connection joins no list.
	case lc.detached:
		c.moveToBack(lc, &c.idleDetached)
	case lc.returned:
		// A long-polling client will ask again soon, so renew its grace period.
		lc.admittedAt = time.Now()
		c.moveToBack(lc, &c.idleWithGrace)
	default:
		c.moveToBack(lc, &c.idle)
	}
	c.wakeWaiters()
}

// moveToBack appends a connection to an idle list, and removes it from its current list.
func (c *Connections) moveToBack(lc *limitedConnection, target *list.List) {
	c.lastIdleOrder++
	lc.idleOrder = c.lastIdleOrder
	if lc.element != nil && lc.list == target {
		target.MoveToBack(lc.element)
		return
	}
	lc.removeFromList()
	lc.list = target
	lc.element = target.PushBack(lc)
}

func (c *limitedConnection) removeFromList() {
	if c.element != nil {
		c.list.Remove(c.element)
		c.element = nil
	}
}

// wakeWaiters makes the connections that wait for a slot try again. The caller holds mu.
func (c *Connections) wakeWaiters() {
	if c.slotFreed != nil {
		close(c.slotFreed)
		c.slotFreed = nil
	}
}

// release frees the slot of a closed connection. It may be called repeatedly.
func (c *Connections) release(lc *limitedConnection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if lc.counted {
		c.removeLocked(lc)
		c.wakeWaiters()
	}
}

// removeLocked removes a connection from all counts and lists. The caller holds mu.
func (c *Connections) removeLocked(lc *limitedConnection) {
	lc.removeFromList()
	c.endArrival(lc)
	if lc.detached {
		c.detachedCount--
	}
	lc.counted = false
	lc.detached = false
	delete(c.open, lc)
}
