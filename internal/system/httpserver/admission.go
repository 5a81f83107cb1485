package httpserver

import (
	"container/list"
	"time"
)

// The listener calls admit before it hands a connection to net/http. That is either a new connection, or
// a detached one: Detach took it out of net/http during a long poll, and it returns with its next request. The
// weight of a connection stands for its memory, which is smaller while it is detached.

// admit gives a new or detached connection a slot in its server, and evicts others if needed. The caller must
// close the evicted connections. If wait isn't nil, no slot was free: the caller should retry when wait is
// closed, or after retryAfter if retryAfter is positive.
func (c *Connections) admit(lc *limitedConnection) (
	evicted []*limitedConnection, wait <-chan struct{}, retryAfter time.Duration,
) {
	c.mu.Lock()
	defer c.mu.Unlock()
	closedWhileDetached := !lc.counted && !lc.admittedAt.IsZero()
	if closedWhileDetached {
		return nil, nil, 0 // It needs no slot, because the server's next read fails.
	}
	for !c.hasRoomFor(lc, c.weight()) {
		victim, graceLeft := c.chooseVictim(lc)
		if victim == nil {
			if c.slotFreed == nil {
				c.slotFreed = make(chan struct{})
			}
			return evicted, c.slotFreed, graceLeft
		}
		c.removeLocked(victim)
		c.evicted++
		evicted = append(evicted, victim)
	}
	c.markServed(lc)
	return evicted, nil, 0
}

// hasRoomFor reports whether lc can be admitted, given the total weight of the open connections.
func (c *Connections) hasRoomFor(lc *limitedConnection, weight int) bool {
	if !lc.detached {
		return len(c.open) < c.maxOpen && weight+servedWeight <= c.maxWeight
	}
	// A returning connection is open already, and only becomes heavier.
	if weight-detachedWeight+servedWeight <= c.maxWeight {
		return true
	}
	// If detached connections used up maxWeight and all had a request, none could ever return. So net/http may
	// hold burstPermits connections regardless of the weight.
	return c.servedCount() < burstPermits
}

// chooseVictim returns the connection to evict in favor of lc. Without one, retryAfter is as in oldestEvictable.
func (c *Connections) chooseVictim(lc *limitedConnection) (victim *limitedConnection, retryAfter time.Duration) {
	// TLS connections that haven't finished their first request are probably clients that reconnect for long
	// polls, and each will weigh less once it is detached. If lc would fit then, it waits, because evictions
	// would only cause more handshakes.
	expectedWeight := c.weight() - c.arrivingCount*(servedWeight-detachedWeight)
	if c.hasRoomFor(lc, expectedWeight) {
		return nil, 0
	}
	victim, retryAfter = c.oldestEvictable()
	// Only a new connection may evict an idle detached one. A returning connection waits instead, because the
	// other detached connections will return soon too.
	if victim == nil && !lc.detached {
		victim = oldestIdle(&c.idleDetached)
	}
	return victim, retryAfter
}

// oldestEvictable returns the longest-idle connection that is neither detached nor in its grace period. If there
// is none, it returns the time until a grace period ends, or 0 if all connections are busy.
func (c *Connections) oldestEvictable() (lc *limitedConnection, retryAfter time.Duration) {
	idle := oldestIdle(&c.idle)
	if withGrace := oldestIdle(&c.idleWithGrace); withGrace != nil {
		retryAfter = firstRequestGrace - time.Since(withGrace.admittedAt)
		graceEnded := retryAfter <= 0
		isOldest := idle == nil || withGrace.idleOrder < idle.idleOrder
		if graceEnded && isOldest {
			return withGrace, 0
		}
	}
	if idle != nil {
		return idle, 0
	}
	return nil, retryAfter
}

// oldestIdle returns the first connection of a list that isn't busy, or nil. It removes the busy connections
// before it.
func oldestIdle(among *list.List) *limitedConnection {
	for front := among.Front(); front != nil; front = among.Front() {
		lc := front.Value.(*limitedConnection)
		if !lc.busy.Load() {
			return lc
		}
		lc.removeFromList()
	}
	return nil
}

// markServed counts a connection as one in net/http, and starts its grace period. The caller holds mu.
func (c *Connections) markServed(lc *limitedConnection) {
	lc.returned = lc.detached
	// A returning connection is still counted as detached, so remove it before counting it again.
	c.removeLocked(lc)
	lc.counted = true
	lc.admittedAt = time.Now()
	lc.busy.Store(false)
	c.open[lc] = struct{}{}
	c.moveToBack(lc, &c.idleWithGrace)
}
