package httpapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
)

var errStaleWrite = problem.TooStale.Because("this member is stale, and didn't propose the write")

// authorizeAndServe starts a gate.Call for a request, checks the permissions that its route requires, and runs
// the route's handler.
func (h *Handler) authorizeAndServe(row *route, w http.ResponseWriter, r *http.Request, to target) error {
	if row.needs.scope == public {
		return h.serveRoute(row, w, r, to)
	}
	request, err := newGateRequest(row, w, r, to)
	if err != nil {
		return err
	}
	to.call = h.gate.Begin(r.Context(), request)
	// Some routes use POST, but only read.
	isWrite := request.Changes && !row.readsByPost && row.path != "/v1/can-i"
	switch {
	// A hedged read may be forwarded to a peer if this member is slow.
	case row.hedged && isLinearizable(to.query):
		err = h.serveHedged(row, w, r, to)
	case isWrite && h.Staleness.Phase().PrefersPeer() && h.isBehindPeer():
		// This member can't keep up with the cluster, but a peer can. The write might commit, but this member
		// wouldn't learn that in time, and would report an unknown outcome. So refuse it, and let the client try
		// the peer. If the member isn't ready at all, report that instead.
		err = cmp.Or(h.gate.Ready(r.Context()), errStaleWrite)
	default:
		err = h.admitAndServe(row, w, r, to)
	}
	if errors.Is(err, errDetached) {
		// A long poll's goroutine now owns the call, and will end it.
		return err
	}
	isRead := slices.Contains(row.query, "consistency") // Only reads support that parameter.
	if err != nil && isRead && h.isBehindPeer() {
		err = explainStaleness(err)
	}
	if row.readsByPost { // The method alone would make the outcome of some errors unknown.
		err = problem.NotApplied(err)
	}
	return to.call.End(err)
}

// newGateRequest describes an HTTP request to the gate: who sends it, and what it changes.
func newGateRequest(row *route, w http.ResponseWriter, r *http.Request, to target) (gate.Request, error) {
	request := gate.Request{
		Credentials:    identity.CredentialsOf(r),
		ReplyHeader:    w.Header(),
		Namespace:      to.namespace,
		Method:         r.Method,
		AllowAnonymous: row.needs.scope == anyCaller,
		OnlyReads:      slices.Contains(readMethods, r.Method) || row.readsByPost,
	}
	if slices.Contains(readMethods, r.Method) {
		return request, nil
	}

	if r.Method == http.MethodPut {
		request.Lint.PutType = r.Header.Get("Content-Type")
		request.Lint.PutUserAgent = r.UserAgent()
	}
	var err error
	if request.Reason, err = readReason(r.Header); err != nil {
		return request, err
	}
	if request.Force, err = readForce(r.Header); err != nil {
		return request, err
	}
	if request.Lint.Templates, err = readSkipSyntax(r.Header); err != nil {
		return request, err
	}
	isDryRun := to.query.Has("dry-run") || row.path == "/v1/check" || row.path == "/v1/edit/{namespace}"
	request.Lint.WantsFieldWarnings, request.Lint.WantsSkipped = wantedFieldWarnings(r, isDryRun)
	if isDryRun {
		_, request.Lint.ToleratesComments = preference(r, "tolerate-comments")
		return request, nil
	}

	request.Changes = true
	// Tell the audit log what the request changes.
	switch {
	case strings.HasPrefix(row.path, "/v1/releases/"):
		request.Release = to.name
	case strings.HasSuffix(row.path, "{channel}"):
		request.Channel = to.name
	case strings.HasPrefix(row.path, "/v1/purge/"):
		request.Method = gate.ActionPurge
	}
	return request, nil
}

// explainStaleness rewrites a read's error to name staleness as the cause. It is used when this member is stale
// and a peer is current.
func explainStaleness(err error) error {
	if isAccessDenied(err) {
		// Clients take a denial as final, but this member may only lack a new token or permission.
		return problem.TooStale.Because("this member is stale, and its access rules, which may be old, deny the request")
	}
	if errors.Is(err, config.ErrNoLeader) || errors.Is(err, config.ErrNotCaughtUp) {
		return fmt.Errorf("%w; this member is stale, but another one is current", err)
	}
	return err
}

// admitAndServe checks the route's permissions, and then serves the request.
func (h *Handler) admitAndServe(row *route, w http.ResponseWriter, r *http.Request, to target) error {
	if err := row.needs.admit(r.Context(), to); err != nil {
		return err
	}
	return h.serveRoute(row, w, r, to)
}

// serveRoute runs a route's handler. It applies the limit on large pages, and the If-Match header.
func (h *Handler) serveRoute(row *route, w http.ResponseWriter, r *http.Request, to target) error {
	if wantsLargePage(to) {
		if err := h.gate.EnterLargeRead(r.Context()); err != nil {
			return err
		}
		defer h.gate.LeaveLargeRead()
	}
	if _, conditional := r.Header["If-Match"]; conditional {
		return h.serveIfMatch(row, w, r, to)
	}
	return row.serve(h, w, r, to)
}

// wantsLargePage reports whether a request asks for a page above the default size.
func wantsLargePage(to target) bool {
	limit, err := readLimit(to.query)
	return err == nil && limit > config.DefaultListLimit
}

// admit checks that the caller has the required permissions. If the request's body names the keys, admit does
// nothing, and the route's handler must check them.
func (p routePermissions) admit(ctx context.Context, to target) error {
	if p.scope == inBody {
		return nil
	}
	if p.scope == prefixOrChannel || p.scope == prefixOrChannels || p.scope == prefixOrReleases {
		// A channel or release may cover only some folders of its prefix, its layers. Permissions on those
		// suffice too. These routes declare exactly one right.
		return p.scope.admitByLayers(ctx, to, p.rights[0])
	}
	if p.scope == queryLayers && isShortForm(to.query) {
		return admitShortForm(ctx, to)
	}
	list, err := p.appendTo(make([]access.Need, 0, 2), to)
	if err != nil {
		return err
	}
	return to.call.Admit(ctx, list)
}
