package localproxy

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptrace"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// bodyBytesMax exceeds every request that a node accepts.
	bodyBytesMax = 32 << 20
	// readHeaderTimeout is how long a member may take to start its response to a read.
	readHeaderTimeout = 15 * time.Second
	// A member counts as failed if the browser gave up on it after slowReply.
	slowReply = 2 * time.Second
)

// New returns the handler for a listener on 127.0.0.1:port. endpoints are one or more
// URLs of scheme, host and port. The transport must have no client certificate.
func New(port int, endpoints []string, transport http.RoundTripper) http.Handler {
	proxy := &httputil.ReverseProxy{
		// Drop cookies. Browsers share them across ports, so they belong to other servers on loopback.
		Rewrite:   func(r *httputil.ProxyRequest) { r.Out.Header.Del("Cookie") },
		Transport: &failover{endpoints: endpoints, transport: transport},
		// Flush after every write, so that a watch's events arrive at once.
		FlushInterval: -1,
		ErrorLog:      log.New(io.Discard, "", 0), // the page reports a broken stream
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			status := http.StatusBadGateway
			if errors.As(err, new(*http.MaxBytesError)) {
				status = http.StatusRequestEntityTooLarge
			}
			http.Error(w, "conclave console: "+err.Error(), status)
		},
	}
	suffix := ":" + strconv.Itoa(port)
	return http.MaxBytesHandler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// Refuse other host names, with which a foreign page could reach the proxy by DNS rebinding.
		if host := strings.TrimSuffix(r.Host, suffix); host != "127.0.0.1" && host != "localhost" {
			http.Error(w, "Unknown host. Open http://127.0.0.1"+suffix+"/console/", http.StatusMisdirectedRequest)
			return
		}
		proxy.ServeHTTP(w, r)
	}), bodyBytesMax)
}

// failover sends each request to the member that answered last, then to the others.
type failover struct {
	endpoints []string
	transport http.RoundTripper
	// preferred is the index of the endpoint to try first.
	preferred atomic.Int64
}

// RoundTrip implements http.RoundTripper.
func (f *failover) RoundTrip(r *http.Request) (_ *http.Response, err error) {
	var body []byte
	if r.Body != nil {
		defer r.Body.Close()
		if body, err = io.ReadAll(r.Body); err != nil {
			return nil, err
		}
	}
	count := int64(len(f.endpoints))
	current := f.preferred.Load()
	for attempt := int64(1); ; attempt++ {
		began := time.Now()
		response, repeatable, err := f.send(r, f.endpoints[current], body)
		browserGaveUp := r.Context().Err() != nil
		if err == nil && response.StatusCode != http.StatusServiceUnavailable {
			return response, nil
		}
		if browserGaveUp && time.Since(began) < slowReply {
			return response, err // It is too early to blame the member.
		}

		// The member has failed, so later requests start with the next one.
		next := (current + 1) % count
		f.preferred.CompareAndSwap(current, next)
		if attempt == count || browserGaveUp || !repeatable {
			return response, err
		}
		current = next
		if err == nil {
			response.Body.Close()
		}
	}
}

// send forwards the request to one member. repeatable reports whether it is safe to try another member: the
// request is a read, or no connection was made.
func (f *failover) send(r *http.Request, endpoint string, body []byte) (_ *http.Response, repeatable bool, _ error) {
	ctx, cancel := context.WithCancel(r.Context())
	context.AfterFunc(r.Context(), cancel) // The response's body outlives this call, so cancel can't be deferred.
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	// A long poll has the parameter wait, and may take longer.
	if isRead && !r.URL.Query().Has("wait") {
		headerTimer := time.AfterFunc(readHeaderTimeout, cancel)
		defer headerTimer.Stop()
	}
	var connected atomic.Bool
	out := r.Clone(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { connected.Store(true) },
	}))
	base, err := url.Parse(strings.TrimSuffix(endpoint, "/"))
	if err != nil {
		return nil, true, err
	}
	out.URL.Scheme = base.Scheme
	out.URL.Host = base.Host
	out.Host = base.Host
	out.URL.Path = base.Path + r.URL.Path
	out.URL.RawPath = base.EscapedPath() + r.URL.EscapedPath()
	// Translate only the proxy's own origin, so that the node still rejects a foreign origin.
	if r.Header.Get("Origin") == "http://"+r.Host {
		out.Header.Set("Origin", base.Scheme+"://"+base.Host)
	}
	if r.Body != nil {
		out.Body = io.NopCloser(bytes.NewReader(body))
	}
	response, err := f.transport.RoundTrip(out)
	return response, isRead || !connected.Load(), err
}
