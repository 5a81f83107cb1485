package client_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

// A pingedProxy responds to pings with fixed statuses, and accepts writes.
type pingedProxy struct {
	optionsStatus, headStatus int
	// refuse, if not nil, responds to each write that directly follows a HEAD.
	refuse http.HandlerFunc

	mu       sync.Mutex
	requests []string
}

func (p *pingedProxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	followsHead := len(p.requests) > 0 && strings.HasPrefix(p.requests[len(p.requests)-1], http.MethodHead)
	p.requests = append(p.requests, r.Method+" "+r.RequestURI)
	switch r.Method {
	case http.MethodOptions:
		w.WriteHeader(p.optionsStatus)
	case http.MethodHead:
		w.WriteHeader(p.headStatus)
	default:
		if followsHead && p.refuse != nil {
			p.refuse(w, r)
			return
		}
		respondWritten(w, r)
	}
}

func (p *pingedProxy) start(t *testing.T) (url string) {
	server := httptest.NewUnstartedServer(p)
	server.Config.DisableGeneralOptionsHandler = true
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

func (p *pingedProxy) received() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.requests)
}

// twoEndpoints returns two endpoints that lead to the same server, and send it the same requests.
func twoEndpoints(url string) []string {
	return []string{url, strings.Replace(url, "127.0.0.1", "localhost", 1)}
}

func TestPingTakesTheRouteOfTheWrite(t *testing.T) {
	const (
		options = "OPTIONS *"
		head    = "HEAD /v1/login"
		put     = "PUT /v1/kv/pay/k"
		subHead = "HEAD /conclave/v1/login"
		subPut  = "PUT /conclave/v1/kv/pay/k"
	)
	for name, c := range map[string]struct {
		path                      string
		optionsStatus, headStatus int
		want                      []string
	}{
		"node":                   {"", 200, 200, []string{options, put, options, put}},
		"node, trailing slash":   {"/", 200, 200, []string{options, put, options, put}},
		"proxy":                  {"", 400, 200, []string{options, head, put, head, put}},
		"proxy with a path":      {"/conclave/", 200, 200, []string{subHead, subPut, subHead, subPut}},
		"node without the route": {"/conclave", 200, 404, []string{subHead, subPut, subHead, subPut}},
		"proxy that wants login": {"", 401, 401, []string{options, head, put, head, put}},
	} {
		proxy := &pingedProxy{optionsStatus: c.optionsStatus, headStatus: c.headStatus}
		store := newClient(t, client.Options{Endpoints: twoEndpoints(proxy.start(t) + c.path)})
		for range 2 {
			if _, err := store.Put(t.Context(), "pay", "k", nil, client.PutOptions{}); err != nil {
				t.Errorf("%s: Put = %v, want success", name, err)
			}
		}
		// On a busy machine, a hedged attempt may repeat a ping.
		if got := slices.Compact(proxy.received()); !slices.Equal(got, c.want) {
			t.Errorf("%s: two puts sent %q, want %q", name, got, c.want)
		}
	}
}

func TestPingThatTimesOutAtAProxyRejectsTheWrite(t *testing.T) {
	proxy := &pingedProxy{headStatus: http.StatusGatewayTimeout}
	store := newClient(t, client.Options{Endpoints: twoEndpoints(proxy.start(t) + "/conclave"), Attempts: 2, PauseMax: 1})
	_, err := store.Put(t.Context(), "pay", "k", nil, client.PutOptions{})
	failure, _ := errors.AsType[*client.Error](err)
	if failure == nil || failure.Outcome != client.Rejected || !strings.Contains(err.Error(), "a proxy got no answer") {
		t.Errorf("Put = %v, want a rejection that names the proxy", err)
	}
	want := []string{"HEAD /conclave/v1/login", "HEAD /conclave/v1/login"}
	if got := proxy.received(); !slices.Equal(got, want) {
		t.Errorf("Put sent %q, want %q", got, want)
	}
}

func TestOnlyEndpointGetsNoPingThatAProxyWouldCount(t *testing.T) {
	for path, want := range map[string][]string{
		"":          {"OPTIONS *", "PUT /v1/kv/pay/k"},
		"/conclave": {"PUT /conclave/v1/kv/pay/k"},
	} {
		proxy := &pingedProxy{optionsStatus: http.StatusBadRequest, headStatus: http.StatusOK}
		store := newClient(t, client.Options{Endpoints: []string{proxy.start(t) + path}})
		_, err := store.Put(t.Context(), "pay", "k", nil, client.PutOptions{})
		if got := slices.Compact(proxy.received()); err != nil || !slices.Equal(got, want) {
			t.Errorf("with the path %q, Put = %v and sent %q, want success and %q", path, err, got, want)
		}
	}
}

func TestPingsEndOnceOneUsesUpTheRateLimitOfAProxy(t *testing.T) {
	const fromNode = `{"code": "no_leader", "outcome": "rejected", "retryable": true}`
	for name, c := range map[string]struct {
		headStatus, writeStatus int
		body                    string
		endsPings               bool
	}{
		"limit of nginx":        {200, 503, "", true},
		"limit with 429":        {200, 429, "", true},
		"proxy without members": {503, 503, "", false},
		"member that has died":  {200, 502, "", false},
		"member without leader": {200, 503, fromNode, false},
	} {
		proxy := &pingedProxy{headStatus: c.headStatus, refuse: func(w http.ResponseWriter, _ *http.Request) {
			if c.body != "" {
				w.Header().Set("Content-Type", "application/problem+json")
			}
			w.WriteHeader(c.writeStatus)
			fmt.Fprint(w, c.body)
		}}
		store := newClient(t, client.Options{Endpoints: twoEndpoints(proxy.start(t) + "/conclave"), Attempts: 2})
		for _, key := range []string{"first", "second"} {
			_, err := store.Put(t.Context(), "pay", "k", nil, client.PutOptions{IdempotencyKey: key})
			if (err == nil) != c.endsPings {
				t.Errorf("%s: the %s Put = %v after %q, want success: %t", name, key, err, proxy.received(), c.endsPings)
			}
		}
	}
}
