package httpapi

import (
	"context"
	"fmt"
	"maps"
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/forward"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
)

// ServeForwarded serves a read that a peer has forwarded, as if its client had sent it here. It
// neither waits for a change nor forwards again. If another member may do better, it returns an error.
func (h *Handler) ServeForwarded(ctx context.Context, w http.ResponseWriter, request *forward.Request) error {
	r, err := request.HTTP(ctx)
	if err != nil {
		return err
	}
	row, to, err := findRoute(r)
	if err != nil {
		return err
	}
	if !row.hedged || !isLinearizable(to.query) {
		return fmt.Errorf("%s %s is no linearizable read that can be forwarded", r.Method, row.path)
	}
	credentials, err := request.Credentials.Parse()
	if err != nil {
		return err
	}
	if err := h.gate.Enter(); err != nil {
		return err
	}
	defer h.gate.Leave()
	h.setCommonHeaders(w.Header())
	to.forwarded = request
	to.call = h.gate.Begin(ctx, gate.Request{
		Credentials: credentials, ReplyHeader: w.Header(), Namespace: to.namespace, Method: r.Method,
	})
	err = to.call.End(h.admitAndServe(row, w, r, to))
	if err == nil || isMemberFailure(err) {
		return err
	}
	h.writeError(w, r, err)
	return nil
}

// isMemberFailure reports whether an error describes this member, and not the request or the data.
func isMemberFailure(err error) bool {
	kind := problem.KindOf(err)
	return kind.TryOtherMember || kind == problem.NotCaughtUp || kind == problem.Overloaded || kind == problem.Internal
}

// writeForwarded sends a peer's response, or returns an error and has written nothing.
func (h *Handler) writeForwarded(w http.ResponseWriter, response *forward.Response) error {
	if err := h.gate.ReserveReply(len(response.Body)); err != nil {
		return err
	}
	defer h.gate.ReleaseReply(len(response.Body))
	header := w.Header()
	// Drop this member's headers. It set them under access rules that may be older than the peer's.
	maps.DeleteFunc(header, func(name string, _ []string) bool { return name != "Connection" })
	maps.Copy(header, response.Header)
	header.Set("Conclave-Served-By", response.Peer)
	if len(response.Body) == 0 {
		w.WriteHeader(response.Status)
		return nil
	}
	setLength(header, len(response.Body))
	w.WriteHeader(response.Status)
	_, _ = w.Write(response.Body) // A write error means that the client has disconnected.
	return nil
}
