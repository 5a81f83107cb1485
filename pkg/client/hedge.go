package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"
)

// A frozen node and a busy node look alike: both accept a TCP connection, and leave its TLS handshake unanswered.
// A read therefore dials again (it hedges), but keeps the extra cost for a busy node small:
//
//   - The oldest handshake at an endpoint keeps its place in the node's queue.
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

// readAttempts holds the running attempts of one read.
type readAttempts struct {
	mu sync.Mutex
	// running has the attempts in flight, oldest first.
	running []*readAttempt
	// exhausted is set once the read may start no further attempt.
	exhausted bool
}

// A readAttempt is the context of one attempt of a read. The request's trace and the TLS dialer find it with
// attemptOf.
type readAttempt struct {
	context.Context
	cancel   context.CancelCauseFunc
	all      *readAttempts
	endpoint int
	// waiting is set while the attempt waits for a connection. all.mu guards it.
	waiting bool
}

type attemptKey struct{}

// Value implements context.Context.
func (a *readAttempt) Value(key any) any {
	if key == (attemptKey{}) {
		return a
	}
	return a.Context.Value(key)
}

// attemptOf returns the attempt to which a request or its dial belongs, or nil.
func attemptOf(ctx context.Context) *readAttempt {
	a, _ := ctx.Value(attemptKey{}).(*readAttempt)
	return a
}

// begin adds an attempt, whose context ends with ctx at the latest.
func (r *readAttempts) begin(ctx context.Context, endpoint int) *readAttempt {
	a := &readAttempt{all: r, endpoint: endpoint}
	a.Context, a.cancel = context.WithCancelCause(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = append(r.running, a)
	return a
}

// end removes an attempt. Its dial, if any, continues until handshakeTimeout, for use by a later request.
func (a *readAttempt) end() {
	a.all.mu.Lock()
	defer a.all.mu.Unlock()
	a.all.running = slices.DeleteFunc(a.all.running, func(other *readAttempt) bool { return other == a })
}

// markExhausted notes that the read may start no further attempt.
func (r *readAttempts) markExhausted() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.exhausted = true
}

// wantConn notes that the attempt waits for a connection.
func (a *readAttempt) wantConn() {
	a.all.mu.Lock()
	defer a.all.mu.Unlock()
	a.waiting = true
}

// claimConn cancels the attempts that still wait for a connection to the same endpoint. net/http would give them
// this attempt's connection next, so they couldn't reach another node anyway. An attempt calls it when it gets its
// connection, and again with the response, for the attempts that have started meanwhile.
func (a *readAttempt) claimConn() {
	a.all.mu.Lock()
	defer a.all.mu.Unlock()
	a.waiting = false
	// Two attempts may get their connections at the same moment, and one of them must survive.
	if a.Err() != nil {
		return
	}
	for _, other := range a.all.running {
		if other.waiting && other.endpoint == a.endpoint {
			other.cancel(errSuperseded)
		}
	}
}

func (a *readAttempt) isSuperseded() bool { return errors.Is(context.Cause(a), errSuperseded) }

// keepsHandshake reports whether the attempt's handshake may exceed handshakeTimeout. That holds for the oldest
// attempt that waits for the endpoint, as long as further attempts can get past a frozen node. The attempt's own
// timeout still applies.
func (a *readAttempt) keepsHandshake() bool {
	a.all.mu.Lock()
	defer a.all.mu.Unlock()
	for _, other := range a.all.running {
		if other.waiting && other.endpoint == a.endpoint {
			return other == a && !a.all.exhausted
		}
	}
	return false
}

// untilSuperseded returns the context for a dial. It ends when the dial's attempt is superseded.
func untilSuperseded(ctx context.Context) (context.Context, context.CancelFunc) {
	a := attemptOf(ctx)
	ctx, cancel := context.WithCancel(ctx)
	if a == nil {
		return ctx, cancel
	}
	// The attempt's context ends with its call, which releases this function.
	context.AfterFunc(a, func() {
		if a.isSuperseded() {
			cancel()
		}
	})
	return ctx, cancel
}

// withHandshakeTimeout returns the context for a TLS handshake. Its cause says why it ended.
func withHandshakeTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	a := attemptOf(ctx)
	p := progressOf(ctx)
	if a == nil {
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
