package consulapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// warnInterval is the minimum time between logged warnings, because an outage fails every request.
const warnInterval = 10 * time.Second

// statuses lists every HTTP status that the adapter sends.
var statuses = [...]int{200, 400, 403, 404, 405, 413, 421, 429, 501, 503, 504, 507}

type counters struct {
	// waiting counts the blocking queries that wait, and buffered the bytes that all requests hold.
	waiting, buffered atomic.Int64
	// replies counts the replies for each of statuses.
	replies [len(statuses)]atomic.Uint64
	// lastWarningNanos is the Unix time of the last warning, in nanoseconds.
	lastWarningNanos atomic.Int64
}

func (c *counters) countReply(status int) {
	for i := range statuses {
		if statuses[i] == status {
			c.replies[i].Add(1)
		}
	}
}

// warn logs a warning, unless any warning was logged within warnInterval.
func (a *Adapter) warn(message string, err error) {
	last, now := a.lastWarningNanos.Load(), time.Now().UnixNano()
	if time.Duration(now-last).Abs() >= warnInterval && a.lastWarningNanos.CompareAndSwap(last, now) {
		a.log.Warn(message, "error", err)
	}
}

func (a *Adapter) statusRoutes() http.Handler {
	routes := http.NewServeMux()
	routes.HandleFunc("GET /livez", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	routes.HandleFunc("GET /readyz", a.ready)
	routes.HandleFunc("GET /metrics", a.metrics)
	return routes
}

// probe makes a linearizable read that needs no permissions, and describes the member that served it.
func (a *Adapter) probe(ctx context.Context) (*client.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, a.options.Timeout)
	defer cancel()
	if _, err := a.store.Namespaces(ctx, client.ReadOptions{}); err != nil {
		return nil, err
	}
	return a.store.Cluster(ctx)
}

// ready serves /readyz, which checks that a member serves reads. If the adapter has no identity, a store in
// enforced mode responds with 401. That counts as ready, because the member is reachable.
func (a *Adapter) ready(w http.ResponseWriter, r *http.Request) {
	cluster, err := a.probe(r.Context())
	switch {
	case a.options.ForwardTokens && errors.Is(err, client.CodeUnauthenticated):
		fmt.Fprintln(w, "a member is reachable")
	case err != nil:
		http.Error(w, toHTTPError(r.Context(), err).text, http.StatusServiceUnavailable)
	case !cluster.Ready:
		http.Error(w, "the member is not ready: "+cluster.NotReadyReason, http.StatusServiceUnavailable)
	default:
		fmt.Fprintln(w, "a member is ready")
	}
}

// metrics writes Prometheus's text format itself, because the library would cost every sidecar memory.
func (a *Adapter) metrics(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	declare(w, "conclave_build_info", "gauge", "Always 1. The labels name the version of the program and of Go.")
	fmt.Fprintf(w, "conclave_build_info{goversion=%q,version=%q} 1\n", runtime.Version(), a.options.Version)
	declare(w, "conclave_consul_requests_total", "counter", "Answered requests of Consul clients, by HTTP status.")
	for i, status := range statuses {
		fmt.Fprintf(w, "conclave_consul_requests_total{code=\"%d\"} %d\n", status, a.replies[i].Load())
	}
	declare(w, "conclave_consul_waiting_requests", "gauge", "Blocking queries that wait for a change.")
	fmt.Fprintf(w, "conclave_consul_waiting_requests %d\n", a.waiting.Load())
	declare(w, "conclave_consul_buffered_bytes", "gauge", "Bytes of values and replies that running requests hold.")
	fmt.Fprintf(w, "conclave_consul_buffered_bytes %d\n", a.buffered.Load())
}

func declare(w io.Writer, name, kind, help string) {
	fmt.Fprintf(w, "# HELP %s %s\n# TYPE %s %s\n", name, help, name, kind)
}
