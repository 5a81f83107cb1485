package httpapi

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/config"
)

// Handler serves the API. Create one with New.
type Handler struct {
	Options
	gate  *gate.Gate
	hosts hostAllowlist
	// clusterHeader is ClusterID as a header's value.
	clusterHeader []string
	// eventCache holds the encoded events that watches share.
	eventCache *eventCache
	// encoders limits the streamed listings that encode lines at one moment. Without it, a render would wait for the
	// CPU behind a time slice of each stream. A stream holds no slot while it waits for its client.
	encoders chan struct{}
	// forwardedPolls enforces maxForwardedPolls.
	forwardedPolls *semaphore.Weighted
	// originCheck refuses writes from web pages of other origins. Without it, any page that a user visits could send
	// writes to a node on the user's loopback port. Requiring a JSON Content-Type, the usual defense, isn't possible on
	// every route, because a PUT stores values of any media type.
	//
	// Reads need no such check. The node sends no CORS headers, so the browser hides the response from the page.
	// Cross-Origin-Resource-Policy covers scripts and images, and the hosts allowlist stops DNS rebinding.
	originCheck http.CrossOriginProtection

	// detached counts the long polls and watches that have taken over their connections from net/http. Their
	// connections close when shutdownCtx is canceled.
	detached      sync.WaitGroup
	shutdownCtx   context.Context // It belongs to the handler, not to a request.
	closeDetached context.CancelFunc
}

// New returns the API's handler, or an error that names an unusable option.
func New(o Options) (*Handler, error) {
	if err := o.Validate(); err != nil {
		return nil, fmt.Errorf("http api options: %w", err)
	}
	o = o.withDefaults()
	g, err := gate.New(o.forGate())
	if err != nil {
		return nil, fmt.Errorf("http api options: %w", err)
	}
	shutdownCtx, closeDetached := context.WithCancel(context.Background())
	return &Handler{
		Options:        o,
		gate:           g,
		hosts:          newHostAllowlist(o.Hosts),
		encoders:       make(chan struct{}, (runtime.GOMAXPROCS(0)+1)/2),
		eventCache:     newEventCache(o.MaxEventBytes),
		forwardedPolls: semaphore.NewWeighted(maxForwardedPolls),
		shutdownCtx:    shutdownCtx,
		closeDetached:  closeDetached,
		clusterHeader:  []string{o.ClusterID},
	}, nil
}

// Load is the handler's current work.
type Load struct {
	gate.Load
	// EncodedBytes is the size of the watch event cache. Encodings counts the events ever cached.
	EncodedBytes, Encodings int64
}

// Load returns the current work without blocking.
func (h *Handler) Load() Load {
	l := Load{Load: h.gate.Load()}
	l.EncodedBytes, l.Encodings = h.eventCache.load()
	return l
}

// Decisions counts requests by their access decision.
type Decisions = gate.Decisions

// Decisions returns the counts since New.
func (h *Handler) Decisions() Decisions { return h.gate.Decisions() }

// Compare reports how a channel's candidate release would change the document that a reader requests. It shares
// the cache and the limits of renders.
func (h *Handler) Compare(
	ctx context.Context, view *config.View, c *config.Channel, r *readertable.Request,
) (rollout.Effect, error) {
	return h.gate.Comparer().Compare(ctx, view, c, r)
}

// DropCaches frees the cached documents of rendered prefixes.
func (h *Handler) DropCaches() { h.gate.DropCaches() }

// Drain moves clients to other members. Waits and watches end within gate.DrainSpread,
// and every reply closes its connection. Other requests are served as before.
func (h *Handler) Drain() { h.gate.Drain() }

// End drains the handler and waits for all polls and watches. If ctx ends first, it closes their
// connections. Call it after the servers have stopped.
func (h *Handler) End(ctx context.Context) {
	h.Drain()
	stop := context.AfterFunc(ctx, h.closeDetached)
	defer stop()
	h.detached.Wait()
}

func (h *Handler) isDraining() bool {
	select {
	case <-h.gate.Draining():
		return true
	default:
		return false
	}
}

// closeIfLeaving makes a response close its connection if the node is stopping, or if the member is stale and it
// is this client's turn to leave. Behind a Service, only a new connection can reach another member.
func (h *Handler) closeIfLeaving(header http.Header, r *http.Request) {
	// A connection that its client closes anyway takes no turn.
	if h.isDraining() || (!r.Close && h.Staleness.TakeCloseTurn(r.Context())) {
		header["Connection"] = closeConnection
	}
}

// isBehindPeer reports whether this member is stale (can't keep up with the cluster) while a peer is up to date.
func (h *Handler) isBehindPeer() bool {
	return h.Staleness.Phase() != staleness.Current && h.Forwarder != nil && h.Forwarder.HasCurrentPeer()
}

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	h.setCommonHeaders(w.Header())
	if r.ProtoMajor == 1 {
		// net/http ignores Content-Length in a chunked request, but a proxy may not have. The two could then
		// disagree on where the next request starts, so close the connection (RFC 9112, section 6.1).
		if len(r.TransferEncoding) > 0 {
			w.Header()["Connection"] = closeConnection
		}
		h.closeIfLeaving(w.Header(), r)
	}
	if err := h.serve(w, r); err != nil && !errors.Is(err, errDetached) {
		h.writeError(w, r, err)
	}
}

// serve responds to a request. If it returns an error, it has written nothing. errDetached is not a failure: it
// means that another goroutine will respond.
func (h *Handler) serve(w http.ResponseWriter, r *http.Request) error {
	if !h.hosts.allow(r.Host) {
		return problem.UnknownHost.Because("%q is not a host name of this server", r.Host)
	}
	if err := h.gate.Enter(); err != nil {
		return err
	}
	defer h.gate.Leave()
	if err := h.originCheck.Check(r); err != nil {
		return crossOriginError(r, err)
	}
	if h.serveConsole(w, r) {
		return nil
	}
	row, to, err := findRoute(r)
	if err != nil {
		return withHint(r, err)
	}
	if !slices.Contains(readMethods, r.Method) {
		w = warningLimiter{w}
		// The headers of an error, or of an empty response with status 200, are sent after the return.
		defer limitWarnings(w.Header())
	}
	err = h.authorizeAndServe(row, w, r, to)
	if err != nil && row.path == watchPath {
		return h.refuseWatch(w, r, to, err)
	}
	return err
}
