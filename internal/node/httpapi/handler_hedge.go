package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/node/forward"
	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/staleness"
)

const (
	// forwardAfter is how long a read waits for its barrier before a current member also asks a peer.
	forwardAfter = 250 * time.Millisecond
	// staleFallbackAfter is how long a read with stale-if-error waits before it takes the local value.
	staleFallbackAfter = time.Second
	// maxForwardedPolls limits the long polls in the forwarding queue. A stale member wakes all its polls
	// together, and plain reads must not wait behind thousands of them.
	maxForwardedPolls = 32
)

// errUseLocal ends a linearizable read that must be repeated as a local read, for stale-if-error.
var errUseLocal = errors.New("the client accepts the local value")

// Forwarder sends reads to peers. forward.Client implements it.
type Forwarder interface {
	Forward(context.Context, *forward.Request) (*forward.Response, error)
	HasCurrentPeer() bool
}

// hedge gives a linearizable read two alternatives to a slow barrier: a peer's response, and the
// local value if the client accepts that. It implements config.Hedge.
type hedge struct {
	handler *Handler
	call    *gate.Call
	// request is nil in a long poll, which keeps only the encoded request line and headers in head.
	request *http.Request
	head    []byte
	// reported is set after a long poll's first read, which sends the reader's report to the leader.
	reported bool
	// maxStaleness is the value of stale-if-error, or 0.
	maxStaleness time.Duration
	// fallbackErr is the reason why stale-if-error didn't apply when it was due.
	fallbackErr error
	// response is set when the read has ended with gate.ErrForwarded.
	response *forward.Response
}

// serveHedged admits and serves a linearizable read of a key, a listing or a render.
func (h *Handler) serveHedged(row *route, w http.ResponseWriter, r *http.Request, to target) error {
	maxStaleness, err := readStaleIfError(r.Header)
	if err != nil {
		return err
	}
	to.hedge = &hedge{handler: h, call: to.call, request: r, maxStaleness: maxStaleness}
	to.call.SetHedge(to.hedge)
	err = row.needs.admit(r.Context(), to)
	if err == nil {
		err = h.serveRoute(row, w, r, to)
	} else if isAccessDenied(err) && h.isBehindPeer() {
		// This member may lack a new token or permission, so the peer's rules decide.
		err = to.hedge.forwardDenied(r.Context(), err)
	}
	if errors.Is(err, errUseLocal) {
		return h.serveRoute(row, w, r, withLocalConsistency(to))
	}
	if errors.Is(err, gate.ErrForwarded) {
		return to.hedge.relay(w)
	}
	// After errDetached, another goroutine owns the hedge.
	failed := err != nil && !errors.Is(err, errDetached)
	if failed && to.hedge.fallbackErr != nil && isMemberFailure(err) {
		return fmt.Errorf("%w; %w", err, to.hedge.fallbackErr)
	}
	return err
}

func isAccessDenied(err error) bool {
	status := problem.KindOf(err).Status
	return status == http.StatusUnauthorized || status == http.StatusForbidden
}

// releaseRequest drops the reference to the http.Request, so that a long poll doesn't keep it in memory. It also
// disables stale-if-error, because a long poll's client already has a value.
func (e *hedge) releaseRequest() {
	e.head = forward.EncodeHead(e.request)
	e.request = nil
	e.maxStaleness = 0
}

// Await implements config.Hedge. Whichever answer comes first wins. If no alternative answers, the
// read waits for its barrier's timeout, so a long election only slows it down.
func (e *hedge) Await(ctx context.Context, barrierDone <-chan struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	responses := make(chan *forward.Response, 1)
	forwardDue := time.After(e.forwardDelay())
	fallbackDue := time.After(staleFallbackAfter)
	for {
		select {
		case <-barrierDone:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-forwardDue:
			e.startForward(ctx, responses)
		case response := <-responses:
			e.response = response
			return gate.ErrForwarded
		case <-fallbackDue:
			if e.maxStaleness == 0 {
				continue
			}
			e.fallbackErr = checkFallback(e.handler.gate.Standing().Staleness, e.maxStaleness)
			if e.fallbackErr == nil {
				return errUseLocal
			}
		}
	}
}

func (e *hedge) forwardDelay() time.Duration {
	if e.handler.Staleness.Phase() == staleness.Current {
		return forwardAfter
	}
	return 0
}

// startForward asks a peer in the background. It sends nothing on responses if that fails.
func (e *hedge) startForward(ctx context.Context, responses chan<- *forward.Response) {
	h := e.handler
	if h.Forwarder == nil {
		return
	}
	request := e.forwardRequest() // The goroutine may outlive the call, so it must not use it.
	isPoll := e.request == nil
	go func() {
		if isPoll {
			if err := h.forwardedPolls.Acquire(ctx, 1); err != nil {
				return // The read has ended.
			}
			defer h.forwardedPolls.Release(1)
		}
		response, err := h.Forwarder.Forward(ctx, request)
		if err != nil {
			h.Logger.Debug("read not forwarded", "error", err)
			return
		}
		responses <- response
	}()
}

// forwardDenied asks a peer about a read that this member's rules deny. It returns gate.ErrForwarded,
// or denial if no peer responds.
func (e *hedge) forwardDenied(ctx context.Context, denial error) error {
	ctx, cancel := context.WithTimeout(ctx, e.handler.ReadTimeout)
	defer cancel()
	response, err := e.handler.Forwarder.Forward(ctx, e.forwardRequest())
	if err != nil {
		return denial
	}
	if response.Status == http.StatusNotModified {
		// The read may be a long poll, whose client would otherwise poll in a tight loop.
		bounded.Sleep(ctx, gate.MinWait)
	}
	e.response = response
	return gate.ErrForwarded
}

func (e *hedge) forwardRequest() *forward.Request {
	head := e.head
	if e.request != nil {
		head = forward.EncodeHead(e.request)
	}
	return &forward.Request{Head: head, Credentials: e.call.ForwardedCredentials(), Reported: e.reported}
}

// relay sends the peer's response to the client, or returns an error and has written nothing.
func (e *hedge) relay(w http.ResponseWriter) error {
	e.call.SkipAudit()
	return e.handler.writeForwarded(w, e.response)
}
