//go:build unix

package agent

import (
	"context"
	"crypto/x509"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"syscall"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestWithdrawnCredentialsBlockTheCopyAfterARestart(t *testing.T) {
	for cause, blocked := range map[string]bool{"revoked": true, "unknown_token": true, "expired": false} {
		dir := t.TempDir()
		o := Options{To: dir + "/out", Copy: dir}
		first, err := build(o)
		must(t, err)
		must(t, offer(t, first, "1"))
		_ = first.receive(t.Context(), readResult{
			err: &client.Error{Status: http.StatusUnauthorized, Code: client.CodeUnauthenticated, Cause: cause},
		})
		second, err := build(o)
		must(t, err)
		must(t, second.copies.openFolder(false))
		if got := second.copies.denial != nil; got != blocked {
			t.Errorf("%s: blocked = %v", cause, got)
		}
	}
}

// A new http.Transport would lose the connections that the old one is still opening.
func TestTransportSurvivesHedgeAndRefusedConnection(t *testing.T) {
	builds := 0
	refuse := func(context.Context, string, string) (net.Conn, error) { return nil, syscall.ECONNREFUSED }
	c := http.Client{Transport: NewTransport(func() (*http.Transport, error) {
		builds++
		return &http.Transport{DialContext: refuse}, nil
	})}
	for range 2 {
		_, err := c.Get("http://127.0.0.1:8400")
		expectError(t, err, "refused")
		c.CloseIdleConnections()
	}
	if builds != 1 {
		t.Errorf("built %d transports, want 1", builds)
	}
}

func TestClusterIDNeedsNoSecondRequest(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/v1/render/pay" {
			t.Errorf("the agent requested %s, want only the render", r.URL.Path)
		}
		w.Header().Set("Conclave-Cluster-Id", "c1")
		w.Header().Set("Conclave-Revision", "1")
		w.Header().Set("ETag", `"1"`)
	}))
	defer server.Close()
	c, err := client.New(client.Options{Endpoints: []string{server.URL}, HTTPClient: server.Client()})
	must(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	results := make(chan readResult)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { follow(ctx, c, request{namespace: "pay"}, new(sharedVerdict), results) })
	if got := <-results; got.err != nil || got.document.ClusterID != "c1" {
		t.Errorf("follow sent %+v and error %v, want the cluster ID c1", got.document, got.err)
	}
}

func TestTransportTrustsAChangedCA(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	roots := x509.NewCertPool()
	c := http.Client{Transport: NewTransport(func() (*http.Transport, error) {
		transport := server.Client().Transport.(*http.Transport).Clone()
		transport.TLSClientConfig.RootCAs = roots.Clone()
		return transport, nil
	})}
	defer c.CloseIdleConnections()
	_, err := c.Get(server.URL)
	expectError(t, err, "unknown authority")
	roots.AddCert(server.Certificate())
	response, err := c.Get(server.URL)
	must(t, err)
	must(t, response.Body.Close())
}
