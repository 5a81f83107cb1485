package httpserver

import (
	"container/list"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"time"
)

// DefaultMaxConnections is how many clients may be connected to a node: as many as
// may wait for a change, with room for others.
const DefaultMaxConnections = 24_000

// firstRequestTime is how long a new connection keeps its place without a request,
// so that those who come while there is no room don't displace each other.
const firstRequestTime = time.Second

// ParkedPerServed is how many parked connections take the memory of one that a server holds.
const ParkedPerServed = 3

// Connections limits the open connections of one or more servers. At a limit, a new
// connection replaces the longest-idle one, and parked ones go last. A new connection
// has a second for its first request. If none can be replaced, one connection waits
// here and the next ones wait in the kernel.
//
// If only TLS handshakes have used up the budget, nobody is replaced. Their clients are
// probably a fleet that is about to park, and replacing them would repeat the handshakes.
type Connections struct {
	// limit is the number of connections. budget limits their weight: 1 for a parked one, else ParkedPerServed.
	limit, budget int
	// greeting, waking and resuming pace TLS handshakes, Parked.Wake and returns from parking.
	greeting, waking, resuming turns
	// sending counts the writes in progress, and sendingParked those of parked connections.
	sending, sendingParked atomic.Int64
	// shedding is held by the write that makes room for itself and others.
	shedding sync.Mutex

	mu   sync.Mutex
	open map[*limitedConnection]struct{}
	// idle holds those without a request, the one that is so for longest first, and some
	// that have got one since. Those that never had one, or came back from parking, are in fresh instead.
	idle, fresh list.List
	// resting holds the parked ones without a request, and parked counts all parked ones.
	resting list.List
	parked  int
	// arriving counts the TLS connections from their first byte to the end of their first request.
	arriving int
	// turns is how many were put into these.
	turns uint64
	// room is closed when a waiting connection may find a place. It is nil while
	// none waits.
	room   chan struct{}
	closed uint64
}

// NewConnections allows limit connections.
func NewConnections(limit int) *Connections { return NewConnectionsWithin(limit, limit) }

// NewConnectionsWithin allows limit connections, within the memory of served ones that aren't parked.
func NewConnectionsWithin(limit, served int) *Connections {
	return &Connections{
		limit: limit, budget: served * ParkedPerServed, open: map[*limitedConnection]struct{}{},
		greeting: make(turns, handshakeTurns()), waking: make(turns, burstTurns), resuming: make(turns, burstTurns),
	}
}

// Open is how many connections are open, and Displaced how many had to make room
// for others until now.
func (c *Connections) Open() (open int, displaced uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open), c.closed
}

// Idle returns the number of connections without a request.
func (c *Connections) Idle() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	idle := 0
	for one := range c.open {
		// A connection stays in its list when a request begins.
		if one.place != nil && !one.busy.Load() {
			idle++
		}
	}
	return idle
}

// changed is told by a server what state a connection is in. It has a request from
// when the head is here until the reply is on its way.
func (c *Connections) changed(conn net.Conn, state http.ConnState) {
	one := limitedOf(conn)
	switch state {
	case http.StateActive:
		one.busy.Store(true)
	case http.StateIdle:
		one.endTurn()
		c.rest(one)
	}
}

// arrive notes that a connection's TLS handshake has begun.
func (c *Connections) arrive(one *limitedConnection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if one.counted && !one.arriving {
		one.arriving = true
		c.arriving++
	}
}

func (c *Connections) settle(one *limitedConnection) {
	if one.arriving {
		one.arriving = false
		c.arriving--
	}
}

// park lowers the weight of a connection that has left its server.
func (c *Connections) park(one *limitedConnection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if one.counted {
		one.unlist()
		c.settle(one)
		one.parked = true
		c.parked++
		c.makeRoom()
	}
}

// restParked is rest for a parked connection. It reports false if the listener is closed.
func (c *Connections) restParked(one *limitedConnection) bool {
	c.rest(one)
	select {
	case <-one.listener.ended:
		return false
	default:
		return true
	}
}

// weight returns the weight of the open connections.
func (c *Connections) weight() int { return c.parked + (len(c.open)-c.parked)*ParkedPerServed }

// rest puts a connection at the end of those that may be displaced.
func (c *Connections) rest(one *limitedConnection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	one.busy.Store(false)
	one.reply.reset()
	c.settle(one)
	switch {
	case one.parked:
		c.enlist(one, &c.resting)
	case one.counted && one.returned: // A reader between two polls gets the time of a first request.
		one.admitted = time.Now()
		c.enlist(one, &c.fresh)
	case one.counted:
		c.enlist(one, &c.idle)
	}
	c.makeRoom()
}

// displaceable returns the connection that has stood without a request for longest, and
// nil when none may be displaced. In that case it returns how long until one may be, 0
// when all have a request.
func (c *Connections) displaceable() (one *limitedConnection, in time.Duration) {
	idle, fresh := longest(&c.idle), longest(&c.fresh)
	if fresh != nil {
		in = firstRequestTime - time.Since(fresh.admitted)
		if in <= 0 && (idle == nil || fresh.turn < idle.turn) {
			return fresh, 0
		}
	}
	if idle != nil {
		return idle, 0
	}
	return nil, in
}

// longest returns the first of a list that has no request, nil if all have one. Those
// that have got one since leave the list here.
func longest(among *list.List) *limitedConnection {
	for front := among.Front(); front != nil; front = among.Front() {
		one := front.Value.(*limitedConnection)
		if !one.busy.Load() {
			return one
		}
		one.unlist()
	}
	return nil
}

// enlist puts a connection at the end of a list, and takes it out of the one it is in.
func (c *Connections) enlist(one *limitedConnection, in *list.List) {
	c.turns++
	one.turn = c.turns
	if one.place != nil && one.list == in {
		in.MoveToBack(one.place)
		return
	}
	one.unlist()
	one.list, one.place = in, in.PushBack(one)
}

func (c *limitedConnection) unlist() {
	if c.place != nil {
		c.list.Remove(c.place)
		c.place = nil
	}
}

func (c *Connections) makeRoom() {
	if c.room != nil {
		close(c.room)
		c.room = nil
	}
}

// forget ends the count of a connection.
func (c *Connections) forget(one *limitedConnection) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if one.counted {
		c.leave(one)
		c.makeRoom()
	}
}

// leave takes a connection out of the count.
func (c *Connections) leave(one *limitedConnection) {
	one.unlist()
	c.settle(one)
	if one.parked {
		c.parked--
	}
	one.counted, one.parked = false, false
	delete(c.open, one)
}

// admit gives a new or parked connection a place in its server. The caller closes the displaced ones.
// Without a place, admit returns what to wait for, and the longest wait or 0.
func (c *Connections) admit(one *limitedConnection) (displaced []*limitedConnection, wait <-chan struct{}, most time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !one.counted && !one.admitted.IsZero() {
		return nil, nil, 0 // It was closed while it was parked, as its server will find.
	}
	for !c.hasRoomFor(one, c.weight()) {
		other, in := c.replacedBy(one)
		if other == nil {
			if c.room == nil {
				c.room = make(chan struct{})
			}
			return displaced, c.room, in
		}
		c.leave(other)
		c.closed++
		displaced = append(displaced, other)
	}
	one.returned = one.parked
	c.leave(one)
	one.counted, one.admitted = true, time.Now()
	one.busy.Store(false)
	c.open[one] = struct{}{}
	c.enlist(one, &c.fresh)
	return displaced, nil, 0
}

// replacedBy returns the connection that makes room for one, or nil and the longest wait as in displaceable.
func (c *Connections) replacedBy(one *limitedConnection) (other *limitedConnection, in time.Duration) {
	if c.hasRoomFor(one, c.weight()-c.arriving*(ParkedPerServed-1)) {
		return nil, 0
	}
	other, in = c.displaceable()
	if other == nil && !one.parked { // A returning one waits instead: the others are about to return too.
		other = longest(&c.resting)
	}
	return other, in
}

func (c *Connections) hasRoomFor(one *limitedConnection, weight int) bool {
	if one.parked {
		// A few may always return, or parked connections that all have a request would block each other.
		return weight-1+ParkedPerServed <= c.budget || len(c.open)-c.parked < burstTurns
	}
	return len(c.open) < c.limit && weight+ParkedPerServed <= c.budget
}
