package raftcluster

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
)

// issued is when the certificates of securedWorld are made.
var issued = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

// day is the time between the steps of a CA rotation.
const day = 24 * time.Hour

// TestMemberTLSVerifiesCAAndHostName asks a server over TLS.
func TestMemberTLSVerifiesCAAndHostName(t *testing.T) {
	authority := func(host string) (string, tls.Certificate) {
		a, err := pki.NewCA("test", time.Now().Add(-time.Hour), time.Now().Add(time.Hour))
		if err != nil {
			t.Fatal(err)
		}
		pair, err := a.Issue(pki.Request{
			DNSNames:  []string{host},
			IPs:       []net.IP{net.ParseIP("127.0.0.1")},
			NotBefore: time.Now().Add(-time.Hour),
			NotAfter:  time.Now().Add(time.Hour),
		})
		if err != nil {
			t.Fatal(err)
		}
		both, err := tls.X509KeyPair(pair.Certificate, pair.Key)
		if err != nil {
			t.Fatal(err)
		}
		return string(a.Pair.Certificate), both
	}
	ours, certificate := authority("member.test")
	others, _ := authority("member.test")
	var asked int
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		asked++
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"name":"cfg-0"}`))
	}))
	server.TLS = &tls.Config{Certificates: []tls.Certificate{certificate}}
	server.StartTLS()
	defer server.Close()
	byName := strings.Replace(server.URL, "127.0.0.1", "localhost", 1)
	for what, ask := range map[string]struct{ url, authorities, want string }{
		"another cluster's authority": {server.URL, others, "unknown authority"},
		"no authority":                {server.URL, "", "no certificate in PEM"},
		"another name":                {byName, ours, "localhost"},
	} {
		members := NewHTTPMembers()
		_, err := members.Status(t.Context(), ask.url, Access{Token: "x", Authorities: ask.authorities})
		if err == nil || !strings.Contains(err.Error(), ask.want) {
			t.Errorf("with %s: %v", what, err)
		}
		members.client.CloseIdleConnections()
	}
	if asked != 0 {
		t.Errorf("%d requests with the token reached a server that wasn't known", asked)
	}
	members := NewHTTPMembers()
	defer members.client.CloseIdleConnections()
	status, err := members.Status(t.Context(), server.URL, Access{Token: "x", Authorities: ours})
	if err != nil || status.Name != "cfg-0" {
		t.Errorf("with the right authority: %+v, %v", status, err)
	}
}
