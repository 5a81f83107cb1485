//go:build unix

package agent

import (
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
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
		must(t, second.copies.loadMarkers())
		if got := second.copies.denial != nil; got != blocked {
			t.Errorf("%s: blocked = %v", cause, got)
		}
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
