package clientport

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/node/serving/audit"
	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/internal/system/httpserver"
	"github.com/conclave-dev/conclave/internal/system/metric"
)

var (
	connectionsSample = metric.Gauge("conclave_http_connections", "Open connections to a port.", "port")
	displacedSample   = metric.Counter("conclave_http_connections_displaced_total",
		"Connections closed at the connection limit because they had no request.",
		"port")
	panicsSample = metric.Counter("conclave_http_panics_total",
		"Requests whose handler panicked. The log has each stack.")
	servingSample      = metric.Gauge("conclave_http_requests", "Requests in progress, excluding waits and streams.")
	httpWaitingSample  = metric.Gauge("conclave_http_watches", "Watches, and requests that wait for a change.")
	waitingLimitSample = metric.Gauge("conclave_http_watches_limit",
		"The most watches and waiting requests that the node takes.")
	streamsSample   = metric.Gauge("conclave_http_streams", "Listings being streamed.")
	encodedSample   = metric.Gauge("conclave_http_encoded_bytes", "Bytes in the watch event cache.")
	encodingsSample = metric.Counter("conclave_http_encodings_total", "Revisions encoded for the watch event cache.")
	renderedSample  = metric.Gauge("conclave_http_rendered_bytes",
		"Bytes of rendered documents that are cached or being sent.")
	rendersSample = metric.Counter("conclave_renders_total", "Documents rendered. Cache hits don't count.")
	gzippedSample = metric.Counter("conclave_render_compressions_total",
		"Rendered documents compressed. Cache hits don't count.")
)

// Collect sends the metrics of the ports to a scrape.
func (p *Ports) Collect(ch chan<- prometheus.Metric) {
	p.requestDurations.Collect(ch)
	p.certificates.collect(ch)
	p.collectCallers(ch)
	for port, connections := range map[string]*httpserver.Connections{"client": p.Connections, "ops": p.opsConnections} {
		open, displaced := connections.Open()
		connectionsSample.Emit(ch, float64(open), port)
		displacedSample.Emit(ch, float64(displaced), port)
	}
	panicsSample.Emit(ch, float64(httpserver.Panics()))
	load := p.API.Load()
	servingSample.Emit(ch, float64(load.Requests))
	httpWaitingSample.Emit(ch, float64(load.Waiting))
	waitingLimitSample.Emit(ch, float64(p.MaxWatches()))
	streamsSample.Emit(ch, float64(load.Streams))
	encodedSample.Emit(ch, float64(load.EncodedBytes))
	encodingsSample.Emit(ch, float64(load.Encodings))
	renderedSample.Emit(ch, float64(load.RenderedBytes))
	rendersSample.Emit(ch, float64(load.Renders))
	gzippedSample.Emit(ch, float64(load.Compressions))
}

var (
	decisionsSample = metric.Counter("conclave_access_decisions_total",
		"Access decisions. Open mode makes none.", "decision")
	auditDroppedSample = metric.Counter("conclave_audit_dropped_total",
		"Audit entries lost to a limit or a failed write.")
	unauthenticatedSample = metric.Counter("conclave_authentication_failures_total",
		"Requests with invalid credentials, in any mode.", "cause")
	cachedTokensSample    = metric.Gauge("conclave_identity_cached_tokens", "Verified ServiceAccount tokens in the cache.")
	identityFailingSample = metric.Gauge("conclave_identity_file_failing",
		"1 while the identity file is missing or invalid.")
	signingKeysSample   = metric.Gauge("conclave_identity_keys", "Keys that verify ServiceAccount tokens.")
	verificationsSample = metric.Counter("conclave_identity_verifications_total",
		"Signature checks of tokens and client certificates.")
)

func (p *Ports) collectCallers(ch chan<- prometheus.Metric) {
	d := p.API.Decisions()
	decisionsSample.Emit(ch, float64(d.Allowed), audit.Allowed)
	decisionsSample.Emit(ch, float64(d.Refused), audit.Refused)
	decisionsSample.Emit(ch, float64(d.WouldRefuse), audit.WouldRefuse)
	for _, cause := range identity.Causes() {
		unauthenticatedSample.Emit(ch, float64(d.Unauthenticated[string(cause)]), string(cause))
	}
	s := p.Callers.Status()
	cachedTokensSample.Emit(ch, float64(s.CachedTokens))
	identityFailingSample.Emit(ch, metric.Bool(s.FileError != ""))
	signingKeysSample.Emit(ch, float64(len(s.KeyIDs)))
	verificationsSample.Emit(ch, float64(s.Verifications))
	auditDroppedSample.Emit(ch, float64(p.Audit.Dropped()))
}

func newRequestHistogram() *prometheus.HistogramVec {
	return prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "conclave_http_request_seconds",
		Help:    "Time from a client's request to the end of the reply.",
		Buckets: prometheus.ExponentialBuckets(0.0005, 2.5, 12),
	}, []string{"route", "method", "status"})
}

// withMetrics wraps a handler to record the duration of each request.
func (p *Ports) withMetrics(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		recorder := &statusWriter{
			ResponseWriter: w,
			status:         http.StatusOK,
			timing:         timing{durations: p.requestDurations, route: routeOf(r), method: methodOf(r), start: time.Now()},
		}
		next.ServeHTTP(recorder, r)
		if !recorder.detached {
			recorder.timing.observe(recorder.status)
		}
	})
}

// timing measures one request.
type timing struct {
	durations     *prometheus.HistogramVec
	route, method string
	start         time.Time
}

func (t timing) observe(status int) {
	t.durations.WithLabelValues(t.route, t.method, strconv.Itoa(status)).Observe(time.Since(t.start).Seconds())
}

// routes are the values of the route label: the path segment after "/v1/".
var routes = httpapi.RouteNames()

// routeOf returns the route label. Waiting reads get their own, because their
// duration says nothing about the node.
func routeOf(r *http.Request) string {
	route, ok := strings.CutPrefix(r.URL.Path, "/v1/")
	route, _, _ = strings.Cut(route, "/")
	if !ok || !slices.Contains(routes, route) {
		return "other"
	}
	waits := strings.Contains(r.URL.RawQuery, "wait=") || strings.Contains(r.Header.Get("Prefer"), "wait")
	if waits && (route == "kv" || route == "render") {
		return route + "_wait"
	}
	return route
}

// methodOf returns the method label.
func methodOf(r *http.Request) string {
	switch r.Method {
	case http.MethodGet, http.MethodHead, http.MethodPut, http.MethodPatch, http.MethodDelete, http.MethodPost:
		return r.Method
	default:
		return "other"
	}
}

// statusWriter records a response's status.
type statusWriter struct {
	http.ResponseWriter
	status int
	// written is set once status is final. detached is set once ObserveLater has taken over the measurement.
	written, detached bool
	timing            timing
}

// ObserveLater implements httpserver.Observer. A long poll or watch that outlives its handler calls the returned
// function when it ends.
func (w *statusWriter) ObserveLater() func(status int) {
	w.detached = true
	return w.timing.observe // This copies timing, so that w and the server's buffers are freed.
}

// WriteHeader implements http.ResponseWriter.
func (w *statusWriter) WriteHeader(status int) {
	if !w.written && status >= http.StatusOK { // Ignore 1xx responses.
		w.status, w.written = status, true
	}
	w.ResponseWriter.WriteHeader(status)
}

// Unwrap lets http.ResponseController reach the wrapped writer.
func (w *statusWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
