package agent

import (
	"fmt"
	"io"
	"net/http"
	"runtime"
	"time"
)

// problemParts are the keys of status.Problems.
var problemParts = []string{"store", "document", "copy", "on-change", "destination", "template", "probe"}

// metrics serves GET /metrics. It writes Prometheus's text format itself, because
// the client library would cost every sidecar memory for a few gauges.
func (s *status) metrics(w http.ResponseWriter, _ *http.Request) {
	s.mu.Lock()
	stale, revision := time.Duration(0), s.Revision
	if !s.StaleSince.IsZero() {
		stale = max(time.Since(s.StaleSince), time.Millisecond)
	}
	failing := make([]int, len(problemParts))
	for i, part := range problemParts {
		if s.Problems[part] != "" {
			failing[i] = 1
		}
	}
	s.mu.Unlock()

	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	describe(w, "conclave_build_info", "Always 1. The labels name the version of the program and of Go.")
	fmt.Fprintf(w, "conclave_build_info{goversion=%q,version=%q} 1\n", runtime.Version(), s.version)
	describe(w, "conclave_agent_stale_seconds", "Seconds for which the running agent could not read the store or deliver its document, plus the staleness of a local read; 0 while it is current.")
	fmt.Fprintf(w, "conclave_agent_stale_seconds %.3f\n", stale.Seconds())
	describe(w, "conclave_agent_revision", "Store revision of the applied document.")
	fmt.Fprintf(w, "conclave_agent_revision %d\n", revision)
	describe(w, "conclave_agent_failing", "1 if this part of the agent has a problem, which /status describes.")
	for i, part := range problemParts {
		fmt.Fprintf(w, "conclave_agent_failing{part=%q} %d\n", part, failing[i])
	}
}

func describe(w io.Writer, name, help string) {
	fmt.Fprintf(w, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name)
}
