package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/forward"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// A linearizable read waits for a read barrier, which needs the leader and a quorum. If the barrier is slow, the read
// is hedged: it also goes to a peer. With the header Cache-Control: stale-if-error=SECONDS, the client accepts
// this member's local value too, if the member was up to date within that time.
//
// A member is current if it has recently passed a read barrier, and stale if it can't keep up with the cluster.
//
// A member forwards the whole read. Relaying only the barrier isn't enough, because the member usually lacks the
// entries too. The response is buffered, so a slow client holds no peer connection.

const (
	// forwardAfter is how long a read waits for its barrier before a current member also asks a peer.
	forwardAfter = 250 * time.Millisecond
	// staleFallbackAfter is how long a read with stale-if-error waits before it takes the local value.
	staleFallbackAfter = time.Second
	// maxForwardedPolls limits the long polls in the forwarding queue. A stale member wakes all its polls
	// together, and plain reads must not wait behind thousands of them. Further polls wait for their turn.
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
	// reported is set after a long poll's first read, which passes the client's Conclave-Reader header on to the
	// leader. A peer that serves a later read must not pass it on as a new report.
	reported bool
	// maxStaleness is the value of stale-if-error, or 0.
	maxStaleness time.Duration
	// fallbackErr is the reason why stale-if-error didn't apply when it was due.
	fallbackErr error
	// response is set when the read has ended with gate.ErrForwarded.
	response *forward.Response
}

// serveHedged checks the permissions for a linearizable read of a key, a listing or a render, and serves it. The
// store calls hedge.Await while the read waits for its barrier. If an alternative wins, the route's handler
// fails with Await's error, and serveHedged sends the response.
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
		err = h.serveFallback(row, w, r, to)
	}
	if errors.Is(err, gate.ErrForwarded) {
		return to.hedge.relay(w)
	}
	// Tell the client why stale-if-error didn't help. errDetached is not a failure: a long poll's goroutine has
	// taken over, and now owns the hedge, so its fields must not be read here.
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
func (hg *hedge) releaseRequest() {
	hg.head = forward.EncodeHead(hg.request)
	hg.request = nil
	hg.maxStaleness = 0
}

// Await implements config.Hedge. It returns nil if the barrier finishes first, gate.ErrForwarded if a peer
// responds first, and errUseLocal if stale-if-error applies. A failed alternative doesn't fail the read, which
// keeps waiting for its barrier until ctx ends. Under load, or during an election, a member looks stale and then
// recovers. Failing fast would lose those reads.
func (hg *hedge) Await(ctx context.Context, barrierDone <-chan struct{}) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	responses := make(chan *forward.Response, 1)
	forwardDue := time.After(hg.forwardDelay())
	fallbackDue := time.After(staleFallbackAfter)
	for {
		select {
		case <-barrierDone:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-forwardDue:
			hg.startForward(ctx, responses)
		case response := <-responses:
			hg.response = response
			return gate.ErrForwarded
		case <-fallbackDue:
			if hg.maxStaleness == 0 {
				continue
			}
			hg.fallbackErr = checkFallback(hg.handler.gate.Standing().Staleness, hg.maxStaleness)
			if hg.fallbackErr == nil {
				return errUseLocal
			}
		}
	}
}

// forwardDelay returns how long a read waits before it asks a peer. A stale member asks at once.
func (hg *hedge) forwardDelay() time.Duration {
	if hg.handler.Staleness.Phase() == staleness.Current {
		return forwardAfter
	}
	return 0
}

// startForward asks a peer in the background. It sends nothing on responses if that fails.
func (hg *hedge) startForward(ctx context.Context, responses chan<- *forward.Response) {
	h := hg.handler
	if h.Forwarder == nil {
		return
	}
	request := hg.forwardRequest() // The goroutine may outlive the call, so it must not use it.
	isPoll := hg.request == nil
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
func (hg *hedge) forwardDenied(ctx context.Context, denial error) error {
	ctx, cancel := context.WithTimeout(ctx, hg.handler.ReadTimeout)
	defer cancel()
	response, err := hg.handler.Forwarder.Forward(ctx, hg.forwardRequest())
	if err != nil {
		return denial
	}
	if response.Status == http.StatusNotModified {
		// The read may be a long poll, but a peer responds at once. Without a delay, the client would poll in a
		// tight loop.
		bounded.Sleep(ctx, gate.MinWait)
	}
	hg.response = response
	return gate.ErrForwarded
}

func (hg *hedge) forwardRequest() *forward.Request {
	head := hg.head
	if hg.request != nil {
		head = forward.EncodeHead(hg.request)
	}
	return &forward.Request{Head: head, Credentials: hg.call.ForwardedCredentials(), Reported: hg.reported}
}

// relay sends the peer's response to the client, or returns an error and has written nothing.
func (hg *hedge) relay(w http.ResponseWriter) error {
	// The peer has audited the read.
	hg.call.SkipAudit()
	return hg.handler.writeForwarded(w, hg.response)
}
