package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/conclave-dev/conclave/internal/controller/namespaces"
	"github.com/conclave-dev/conclave/internal/controller/raftcluster"
	"github.com/conclave-dev/conclave/test/harness"
)

func TestAwaitScopeStaysLiveDuringOutage(t *testing.T) {
	var requests atomic.Int32
	failing := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		w.WriteHeader(http.StatusInternalServerError)
	}))
	defer failing.Close()
	api, err := newClient(&rest.Config{Host: failing.URL})
	if err != nil {
		t.Fatal(err)
	}
	address := harness.Address(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	prober := &namespaces.Prober{Client: api, Namespaces: []string{"a"}, ClusterKinds: raftcluster.CachedKinds()}
	go awaitScope(ctx, prober, address)
	harness.Until(t, "a retry", func() bool { return requests.Load() >= 2 })
	for path, want := range map[string]int{"/healthz": 200, "/readyz": 404} {
		response, err := http.Get("http://" + address + path)
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if response.StatusCode != want {
			t.Errorf("GET %s: got %d, want %d", path, response.StatusCode, want)
		}
	}
}
