//go:build unix

package agent

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
)

func TestProbeAcceptsAnyCertificate(t *testing.T) {
	from := time.Now().Add(-time.Hour)
	until := time.Now().Add(time.Hour)
	ca, err := pki.NewCA("private", from, until)
	must(t, err)
	loopback := []net.IP{net.IPv4(127, 0, 0, 1)}
	for name, request := range map[string]pki.Request{
		"private CA":    {IPs: loopback, NotBefore: from, NotAfter: until},
		"other address": {IPs: []net.IP{net.IPv4(127, 0, 0, 2)}, NotBefore: from, NotAfter: until},
		"expired":       {IPs: loopback, NotBefore: from, NotAfter: from.Add(time.Minute)},
	} {
		t.Run(name, func(t *testing.T) {
			pair, err := ca.Issue(request)
			must(t, err)
			certificate, err := tls.X509KeyPair(pair.Certificate, pair.Key)
			must(t, err)
			routes := http.NewServeMux()
			routes.HandleFunc("/healthz", func(http.ResponseWriter, *http.Request) {})
			server := httptest.NewUnstartedServer(routes)
			server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
			server.StartTLS()
			defer server.Close()
			must(t, probe(t.Context(), server.URL+"/healthz", time.Minute))
			expectError(t, probe(t.Context(), server.URL+"/other", time.Minute), "status 404")
		})
	}
}
