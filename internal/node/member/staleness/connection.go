package staleness

import (
	"context"
	"net"
	"sync"
	"time"
)

// A client that sends plain requests on a kept connection leaves when a response closes that connection. A
// response can't wait for its turn, so the connection remembers the turn, and a later response closes it.
//
// A read that times out closes its connection without waiting for a turn. If all members are slow, the connection
// stays open, because the other members would fail too.

// closeAhead is how long before its turn a connection may close. It lets a small fleet leave with its first
// responses.
const closeAhead = time.Second

// connection is the state of one client connection.
type connection struct {
	openedAt time.Time

	mu sync.Mutex
	// turnFrom is the pacer that gave the connection its turn, or nil.
	turnFrom *pacer
	turnAt   time.Time
}

type connectionKey struct{}

// ConnContext is for http.Server.ConnContext. Without it, TakeCloseTurn treats each request as a new connection.
func ConnContext(ctx context.Context, _ net.Conn) context.Context {
	return context.WithValue(ctx, connectionKey{}, &connection{openedAt: time.Now()})
}

// TakeCloseTurn reports whether the response must close the request's connection. While the member sends its clients
// away, a connection's first call reserves its turn: the time at which the rate limit lets the connection close.
func (s *Signal) TakeCloseTurn(ctx context.Context) bool {
	latest := s.latest.Load()
	if !latest.phase.MayBeCutOff() {
		return false
	}
	now := time.Now()
	conn, ok := ctx.Value(connectionKey{}).(*connection)
	if !ok {
		conn = &connection{openedAt: now}
	}
	// Without a quorum, a client that has come back stays. An older connection still leaves, because the member
	// may only be cut off.
	hasComeBack := latest.phase == QuorumLost && !conn.openedAt.Before(latest.since)
	if hasComeBack {
		return false
	}
	conn.mu.Lock()
	defer conn.mu.Unlock()
	if conn.turnFrom != latest.turns {
		conn.turnFrom = latest.turns
		conn.turnAt = now.Add(latest.turns.takeTurn())
	}
	return conn.turnAt.Sub(now) <= closeAhead
}
