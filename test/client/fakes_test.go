package client_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

// newClient returns a client that is closed when the test ends.
func newClient(t *testing.T, o client.Options) *client.Client {
	t.Helper()
	c, err := client.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// serve runs a proxy or a fake member until the test ends, and returns its URL.
func serve(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// directMember is a transport that calls a handler without a network, so that a test can control the clock.
type directMember struct{ handler http.HandlerFunc }

func (m *directMember) RoundTrip(r *http.Request) (*http.Response, error) {
	recorder := httptest.NewRecorder()
	m.handler(recorder, r)
	return recorder.Result(), nil
}

// currentAt responds to a read like a current member of the cluster c1.
func currentAt(revision int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Conclave-Cluster-Id", "c1")
		w.Header().Set("Conclave-Revision", fmt.Sprint(revision))
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"key":"k","text":"v"}`)
	}
}
