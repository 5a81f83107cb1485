package consulapi

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// sendTimeout is how long a client may take to read a reply.
const sendTimeout = 30 * time.Second

// reply is a response that hasn't been sent.
type reply struct {
	status    int
	mediaType string
	body      []byte
	// index is the X-Consul-Index of a read, and 0 in other replies.
	index uint64
	// meta holds a read's staleness, and whether a leader was known.
	meta client.Standing
}

func jsonReply(value any) *reply {
	body, _ := json.Marshal(value) // Callers pass strings, booleans and maps of them.
	return &reply{status: http.StatusOK, mediaType: "application/json", body: body}
}

// handle serves one request of a Consul client, and sends any error as a plain-text reply.
func (a *Adapter) handle(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	from := &caller{buffered: &a.buffered, cancel: cancel}
	defer from.releaseBuffered()
	result, err := a.route(context.WithValue(ctx, callerKey{}, from), from, r)
	if r.Context().Err() != nil {
		panic(http.ErrAbortHandler) // Returning would send an empty 200.
	}
	if err != nil {
		refused := toHTTPError(ctx, err)
		if refused.status >= http.StatusInternalServerError && refused.status != http.StatusNotImplemented {
			a.warn("request failed", refused)
		}
		result = &reply{status: refused.statusFor(r), mediaType: "text/plain; charset=utf-8", body: []byte(refused.text)}
	}
	a.countReply(result.status)
	result.send(w)
}

func (r *reply) send(w http.ResponseWriter) {
	// Set a new deadline, because a blocking query may have waited beyond the server's write timeout.
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(sendTimeout))
	header := w.Header()
	header.Set("Content-Type", r.mediaType)
	header.Set("Content-Length", strconv.Itoa(len(r.body)))
	header.Set("Cache-Control", "no-store")
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Content-Security-Policy", "sandbox")
	header.Set("Cross-Origin-Resource-Policy", "same-origin")
	if r.index != 0 {
		header.Set("X-Consul-Index", strconv.FormatUint(r.index, 10))
		header.Set("X-Consul-KnownLeader", strconv.FormatBool(r.meta.LeaderKnown))
		header.Set("X-Consul-LastContact", strconv.FormatInt(r.meta.Staleness.Milliseconds(), 10))
	}
	w.WriteHeader(r.status)
	_, _ = w.Write(r.body) // The client may be gone.
}

// route dispatches a request. It doesn't use http.ServeMux, which would redirect pay//url to another key.
func (a *Adapter) route(ctx context.Context, from *caller, r *http.Request) (*reply, error) {
	if err := a.checkOrigin(r); err != nil {
		return nil, err
	}
	q, err := a.parse(r, from)
	if err != nil {
		return nil, err
	}
	path, isKey := strings.CutPrefix(r.URL.Path, "/v1/kv/")
	if !isKey {
		return a.serveInfo(ctx, r, q)
	}
	if err := q.setPath(path); err != nil {
		return nil, err
	}
	switch r.Method {
	case http.MethodGet:
		result, err := a.get(ctx, q)
		if err == nil && q.firstReadFailed {
			// Spring Cloud Consul sends index=-1 after a failed first read, and takes only the index from this
			// reply, not the keys. Send the lowest index, so that its next poll sees a change and loads them.
			result.index = 1
		}
		return result, err
	case http.MethodPut, http.MethodDelete:
		return a.write(ctx, r, q)
	}
	return nil, refuse(http.StatusMethodNotAllowed, "method %.20s not allowed; use GET, PUT or DELETE", r.Method)
}

// checkOrigin keeps web pages from using the adapter's permissions, directly or by DNS rebinding.
func (a *Adapter) checkOrigin(r *http.Request) error {
	host := strings.TrimSuffix((&url.URL{Host: r.Host}).Hostname(), ".")
	isHost := func(name string) bool { return strings.EqualFold(strings.TrimSuffix(name, "."), host) }
	_, err := netip.ParseAddr(host)
	isIP := err == nil
	if !isIP && !isHost("localhost") && !slices.ContainsFunc(a.options.Hosts, isHost) {
		return refuse(http.StatusMisdirectedRequest, "unknown host %.100q; use an IP address, or add the name to --hosts", host)
	}
	if a.originCheck.Check(r) != nil {
		return refuse(http.StatusForbidden, "Permission denied: a web page of another origin sent the request")
	}
	return nil
}

// serveInfo serves the agent, status and catalog routes that KV clients call before they read.
func (a *Adapter) serveInfo(ctx context.Context, r *http.Request, q *request) (*reply, error) {
	switch r.Method + " " + r.URL.Path {
	case "GET /v1/agent/self":
		return jsonReply(map[string]any{
			"Config": map[string]string{"Datacenter": a.options.Datacenter, "NodeName": "conclave"},
		}), nil
	case "GET /v1/status/leader":
		cluster, err := a.cluster(ctx)
		if err != nil {
			return nil, err
		}
		return jsonReply(cluster.Leader), nil
	case "GET /v1/catalog/services":
		// Conclave has no services, but clients watch this route. A read of no key supplies the index, and
		// blocks if asked to. Its 404 then becomes an empty list.
		result, err := a.get(ctx, &request{caller: q.caller, index: q.index, deadline: q.deadline})
		if err == nil {
			result.status, result.body = http.StatusOK, []byte("{}")
		}
		return result, err
	}
	return nil, refuse(http.StatusNotImplemented, "%.20s %.100q is not implemented: Conclave serves Consul's KV API, "+
		"without sessions, locks, transactions or services", r.Method, r.URL.Path)
}

// cluster returns the cluster's status. Health checks send no token, because Consul needs no token for them. A store
// that enforces access rules refuses such a caller, but its 401 still says whether the member knows a leader. If
// it does, cluster returns a status with only a placeholder for the leader's name.
func (a *Adapter) cluster(ctx context.Context) (*client.Cluster, error) {
	ctx, cancel := context.WithTimeout(ctx, a.options.Timeout)
	defer cancel()
	cluster, err := a.store.Cluster(ctx)
	from, _ := ctx.Value(callerKey{}).(*caller)
	if !a.options.ForwardTokens || from.token != "" || !errors.Is(err, client.CodeUnauthenticated) {
		return cluster, err
	}
	if !from.leaderKnown.Load() {
		return nil, refuse(http.StatusServiceUnavailable, "the store is unavailable: no leader is known")
	}
	return &client.Cluster{Leader: "conclave"}, nil
}
