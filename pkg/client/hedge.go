package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// A frozen node and a busy node look alike: both accept a TCP connection, and leave its TLS handshake unanswered.
// A read therefore dials again (it hedges), but keeps the extra cost for a busy node small:
//
//   - The oldest handshake at an endpoint keeps its position in the node's queue.
//   - Once the read has a connection, it closes its other dials, which the node then skips.
//
// net/http does neither. It lets a dial continue after its request has ended. It also hands a connection that
// becomes idle to any request that waits for one, and closes it when that request is cancelled. So a losing
// attempt would destroy the connection that the winner has waited for.
//
// Writes take no part, because cancelling an attempt could make the outcome unknown.

const (
	// handshakeTimeout bounds the TLS handshake with an endpoint, unless its attempt keepsHandshake.
	handshakeTimeout = 5 * time.Second
	// handshakeTimeoutQueued is how long a reader whose member has died waits for a handshake before it dials again.
	// A node allows a handshake the same time.
	handshakeTimeoutQueued = 30 * time.Second
	// handshakeRecheck is how often a handshake that has passed its timeout checks whether it may continue.
	handshakeRecheck = 250 * time.Millisecond
)

var errHandshakeTimeout = fmt.Errorf("TLS handshake: %w", context.DeadlineExceeded)

// errSuperseded cancels an attempt because another attempt of its call is further ahead.
var errSuperseded = errors.New("another attempt got a connection first")

// An attempt tries one endpoint. It is also the only context that its requests get, because each further context is a
// measurable part of a call. The request's trace and the dialers find it with attemptOf.
type attempt struct {
	context.Context
	cancel context.CancelCauseFunc
	// endpoint is an index into Options.Endpoints.
	endpoint int
	// ping is set if the attempt begins with a ping, and isRead if it takes part in the rules above.
	ping, isRead bool
	progress     progress

	// group.mu guards the remaining fields. waiting is set while a read's attempt waits for a connection.
	group               *attemptGroup
	waiting, superseded bool
	cancelDials         []context.CancelFunc
}

// attemptGroup holds the attempts of one call.
type attemptGroup struct {
	mu sync.Mutex
	// all has the attempts so far, oldest first. An ended attempt's dial continues, for use by a later request.
	all []*attempt
	// exhausted is set once the call may start no further attempt.
	exhausted bool
}

type attemptKey struct{}

// Value implements context.Context.
func (a *attempt) Value(key any) any {
	if key == (attemptKey{}) {
		return a
	}
	return a.Context.Value(key)
}

// attemptOf returns the attempt to which a request or its dial belongs. Outside an attempt, it returns a new,
// unshared attempt.
func attemptOf(ctx context.Context) *attempt {
	if a, ok := ctx.Value(attemptKey{}).(*attempt); ok {
		return a
	}
	return new(attemptGroup).add(context.Background(), false)
}

// add adds an attempt, whose context ends with ctx at the latest.
func (g *attemptGroup) add(ctx context.Context, isLast bool) *attempt {
	a := &attempt{group: g}
	a.Context, a.cancel = context.WithCancelCause(ctx)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.all = append(g.all, a)
	g.exhausted = isLast
	return a
}

// end cancels all attempts. If one of them has won, it also closes their dials.
func (g *attemptGroup) end(won bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, a := range g.all {
		if won {
			a.supersede()
		}
		a.cancel(nil)
	}
}

// supersede cancels the attempt and its dials. The caller holds group.mu.
func (a *attempt) supersede() {
	a.superseded = a.isRead
	a.cancel(errSuperseded)
	for _, cancel := range a.cancelDials {
		cancel()
	}
}

// setWaiting notes whether the attempt waits for a connection. It reports whether a read's attempt is superseded.
func (a *attempt) setWaiting(waiting bool) (superseded bool) {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	a.waiting = waiting && a.isRead
	return a.superseded
}

// claimConn cancels the attempts that still wait for a connection to the same endpoint. net/http would give them
// this attempt's connection next, so they couldn't reach another node anyway. An attempt calls it when it gets its
// connection, and again with the response, for the attempts that have started meanwhile.
func (a *attempt) claimConn() {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	a.waiting = false
	// Two attempts may get their connections at the same moment, and one of them must survive.
	if a.Err() != nil {
		return
	}
	for _, other := range a.group.all {
		if other.waiting && other.endpoint == a.endpoint {
			other.supersede()
		}
	}
}

// keepsHandshake reports whether the attempt's handshake may exceed handshakeTimeout. That holds for the oldest
// attempt that waits for the endpoint, as long as further attempts can get past a frozen node. The attempt's own
// timeout still applies.
func (a *attempt) keepsHandshake() bool {
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	for _, other := range a.group.all {
		if other.waiting && other.endpoint == a.endpoint {
			return other == a && !a.group.exhausted
		}
	}
	return false
}

// untilSuperseded returns the context for a dial. It ends when the dial's attempt is superseded.
func untilSuperseded(ctx context.Context) (context.Context, context.CancelFunc) {
	a := attemptOf(ctx)
	ctx, cancel := context.WithCancel(ctx)
	a.group.mu.Lock()
	defer a.group.mu.Unlock()
	if a.superseded {
		cancel()
	} else if a.isRead {
		a.cancelDials = append(a.cancelDials, cancel)
	}
	return ctx, cancel
}

// withHandshakeTimeout returns the context for a TLS handshake. Its cause says why it ended.
func withHandshakeTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	a := attemptOf(ctx)
	p := &a.progress
	if !a.isRead {
		timeout := handshakeTimeout
		// net/http itself repeats a long poll whose member has died. Behind a Service, that dial queues at a survivor.
		if p.handshakeGrace > 0 && p.wasConnected() {
			timeout = p.handshakeGrace
			p.noteHandshake()
		}
		return context.WithTimeoutCause(ctx, timeout, errHandshakeTimeout)
	}
	if a.keepsHandshake() {
		p.noteHandshake()
	}
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for delay := handshakeTimeout; sleep(ctx, delay); delay = handshakeRecheck {
			if !a.keepsHandshake() {
				cancel(errHandshakeTimeout)
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}
