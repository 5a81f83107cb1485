package opsapi

import (
	"context"
	"io"
	"net/http"
)

// The health endpoints answer with one line of text, for kubelets and curl: "ok",
// or the reason why not.

// livez fails if restarting this process could help.
func (a *api) livez(w http.ResponseWriter, _ *http.Request) {
	reason := ""
	if err := a.node.Alive(); err != nil {
		reason = "not alive: " + err.Error()
	}
	writeHealth(w, reason)
}

// readyz reports whether clients should be sent to this node. A node without a leader may be ready, because it
// can still serve local reads. The header Conclave-Leader says whether it knows a leader.
func (a *api) readyz(w http.ResponseWriter, _ *http.Request) {
	ready, reason := a.node.Ready()
	if !ready {
		writeHealth(w, "not ready: "+reason)
		return
	}
	leader := "unknown"
	if a.node.LeaderKnown() {
		leader = "known"
	}
	w.Header().Set("Conclave-Leader", leader)
	writeHealth(w, "")
}

// quorumz reports whether the cluster can serve linearizable reads through this node. Concurrent requests share
// one probe, so callers can't make the node run several at a time. The probe continues if its first caller
// disconnects.
func (a *api) quorumz(w http.ResponseWriter, r *http.Request) {
	_, err, _ := a.probes.Do("probe", func() (any, error) {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), a.probeTimeout)
		defer cancel()
		return nil, a.node.Probe(ctx)
	})
	reason := ""
	if err != nil {
		reason = "no quorum: " + err.Error()
	}
	writeHealth(w, reason)
}

// writeHealth responds with "ok" if reason is empty, and otherwise with 503 and the reason.
func writeHealth(w http.ResponseWriter, reason string) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	text := "ok\n"
	if reason != "" {
		text = reason + "\n"
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, _ = io.WriteString(w, text) // A write error means that the client has disconnected.
}
