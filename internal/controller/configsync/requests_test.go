package configsync_test

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// recordStoreRequests puts a proxy before the store. Call it before operate. The result returns the routes that the
// operator has requested for a resource of the namespace shop since the last call.
func (s *fixture) recordStoreRequests(name string) (take func() []string) {
	var mu sync.Mutex
	var routes []string
	next := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: s.address})
	next.ErrorLog = log.New(io.Discard, "", 0)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.Header.Get(access.AssertionHeader), s.shop+"/"+name) {
			route, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/v1/"), "/")
			mu.Lock()
			routes = append(routes, r.Method+" "+route)
			mu.Unlock()
		}
		next.ServeHTTP(w, r)
	}))
	s.t.Cleanup(server.Close)
	s.address = server.Listener.Addr().String()
	return func() []string {
		mu.Lock()
		defer mu.Unlock()
		taken := routes
		routes = nil
		return taken
	}
}

// takeOver returns a function that reconciles a resource of the namespace shop until it is Synced.
func (s *fixture) takeOver(plural string) (reconcile func(name string)) {
	run := s.controllers.TakeOver(plural, s.shop)
	eventually(s.t, "true", func() string {
		if run == nil {
			run = s.controllers.TakeOver(plural, s.shop)
		}
		return fmt.Sprint(run != nil)
	})
	return func(name string) {
		eventually(s.t, "Synced <nil>", func() string {
			reason, err := run(s.t.Context(), name)
			return fmt.Sprint(reason, " ", err)
		})
	}
}

// readsOf counts the operator's reads of a resource of the namespace shop.
func (s *fixture) readsOf(plural, name string) *atomic.Int64 {
	return s.reads(fmt.Sprintf("/apis/conclave.dev/v1/namespaces/%s/%s/%s", s.shop, plural, name))
}

// The wanted requests are those of an operator without imports.
func TestRequestsOfConfigSetWithoutImports(t *testing.T) {
	tier.CI(t)
	s := sharedKube(t).newFixture(t, 1)
	storeRequests := s.recordStoreRequests("cart")
	s.operate(slow, false)
	reconcileSet := s.takeOver(access.ConfigSets)
	reconcileChannel := s.takeOver(access.ConfigChannels)
	set := s.set(s.shop, "cart", "prefix: cart/, data: {prod/x: '1'}")
	reconcileSet("cart")
	s.apply(s.shop, s.manifest("ConfigChannel", "live", "prefix: cart/, layers: [cart/prod/]"))
	reconcileChannel("live")
	eventually(t, "Delivered", func() string {
		reconcileSet("cart")
		return s.field(set, "status.conditions")
	})

	setReads := s.readsOf(access.ConfigSets, "cart")
	channelReads := s.readsOf(access.ConfigChannels, "live")
	// The diff compares the stable release's keys, and the last request reads its layers.
	const comparison = "[POST can-i GET keys GET diff GET releases]"
	for _, c := range []struct{ name, fields, want string }{
		{"at rest", "data: {prod/x: '1'}", comparison + ", reads: 1 and 1, writes: 0"},
		{"with waitFor", "data: {prod/x: '1'}, waitFor: live", comparison + ", reads: 1 and 1, writes: 1"},
		{"for a change", "data: {prod/x: '2'}", "[POST can-i GET keys POST txn], reads: 1 and 1, writes: 1"},
	} {
		s.set(s.shop, "cart", "prefix: cart/, "+c.fields)
		storeRequests()
		setReads.Store(0)
		channelReads.Store(0)
		s.writes.Store(0)
		reconcileSet("cart")
		got := fmt.Sprintf("%v, reads: %d and %d, writes: %d",
			storeRequests(), setReads.Load(), channelReads.Load(), s.writes.Load())
		s.equal("the requests "+c.name, got, c.want)
	}
}
