package agent

import (
	"encoding/json"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
)

const (
	statusConnectionsMax = 32
	// fromStore is the origin of a document from a linearizable read, which is up to date. Documents of the
	// other origins may be old: a member's local state, the agent's saved copy, and the file of --fallback.
	fromStore = "store"
)

// status is the body of GET /status.
type status struct {
	log     *slog.Logger
	version string
	mu      sync.Mutex
	// leave is called for PUT /leave, which sets Leaving.
	leave   func()
	Leaving bool `json:"leaving,omitempty"`
	// Ready stays true after the start: an outage of the store must not take pods out of service.
	Ready bool `json:"ready"`
	// From, Revision and ReadAt describe the document in use. From is store, local, copy or fallback.
	From     string    `json:"from,omitempty"`
	Revision uint64    `json:"revision,omitempty"`
	ReadAt   time.Time `json:"readAt,omitzero"`
	// Candidate is set while the document in use belongs to a running rollout.
	Candidate bool `json:"candidate,omitempty"`
	// StaleSince is zero while the agent is current (see trackStaleness). Otherwise it is the time since which
	// the document may be outdated, at first the time of the agent's start.
	StaleSince time.Time `json:"staleSince,omitzero"`
	// Sources and Warnings describe the document in use.
	Sources  []string `json:"sources,omitempty"`
	Warnings []string `json:"warnings,omitempty"`
	// Problems has the current error of each failing part of the agent, such as "store" or "on-change".
	Problems map[string]string `json:"problems,omitempty"`
}

// update calls change, which may set the fields, under the lock.
func (s *status) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	s.trackStaleness()
}

// report sets or clears the problem of a part, and logs it if it is new.
func (s *status) report(part string, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch old := s.Problems[part]; {
	case err == nil && old != "":
		delete(s.Problems, part)
		s.log.Info("recovered", "part", part)
	case err != nil && err.Error() != old:
		s.Problems[part] = err.Error()
		s.log.Warn("failed", "part", part, "error", err)
	}
	s.trackStaleness()
}

// trackStaleness updates StaleSince. The agent is current if its document came from a linearizable read, and no
// problem keeps it from delivering the next one. The caller holds the lock.
func (s *status) trackStaleness() {
	failing := slices.ContainsFunc(problemParts, func(part string) bool {
		delivers := part != "copy" && part != "probe" // The document stays current while these two fail.
		return delivers && s.Problems[part] != ""
	})
	switch {
	case s.From == fromStore && !failing:
		s.StaleSince = time.Time{}
	// A local read's ReadAt is backdated by the member's staleness, so it may predate the agent's start.
	case s.From == fromLocal && s.ReadAt.Before(s.StaleSince):
		s.StaleSince = s.ReadAt
	case s.StaleSince.IsZero():
		s.StaleSince = time.Now()
	}
}

// serve listens at address, unless it is empty.
func (s *status) serve(address string) (stop func(), err error) {
	if address == "" {
		return func() {}, nil
	}
	listener, err := net.Listen("tcp", address)
	if err != nil {
		return nil, err
	}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /readyz", s.handleStatus)
	routes.HandleFunc("GET /status", s.handleStatus)
	routes.HandleFunc("GET /metrics", s.metrics)
	routes.HandleFunc("PUT /leave", s.handleLeave)
	server := httpserver.New(routes, s.log)
	listener = httpserver.NewConnections(statusConnectionsMax).Listen(server, listener)
	go func() { _ = server.Serve(listener) }()
	return func() { _ = server.Close() }, nil
}

func (s *status) handleStatus(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	body, _ := json.Marshal(s) // Its fields always encode.
	ready := s.Ready
	s.mu.Unlock()
	w.Header().Set("Content-Type", "application/json")
	if !ready && r.URL.Path == "/readyz" {
		w.WriteHeader(http.StatusServiceUnavailable)
	}
	_, _ = w.Write(append(body, '\n'))
}
