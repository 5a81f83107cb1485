package raftcluster

import (
	"encoding/pem"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// Nothing listens at the URL's host, as with a stale DNS answer.
func TestMemberIsDialedAtItsPodIP(t *testing.T) {
	handler := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(`{"name":"cfg-0"}`))
	})
	plain, secured := httptest.NewServer(handler), httptest.NewTLSServer(handler)
	defer plain.Close()
	defer secured.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secured.Certificate().Raw})
	members := NewHTTPMembers()
	defer members.client.CloseIdleConnections()
	ask := func(server *httptest.Server, host string) error {
		_, err := members.Status(t.Context(), strings.Replace(server.URL, "127.0.0.1", host, 1),
			Access{Authorities: string(ca), PodIP: "127.0.0.1"})
		return err
	}
	for _, server := range []*httptest.Server{plain, secured} {
		if err := ask(server, "[::1]"); err != nil { // the test certificate covers ::1
			t.Error(err)
		}
	}
	if err := ask(secured, "127.0.0.2"); err == nil || !strings.Contains(err.Error(), "certificate is valid for") {
		t.Errorf("the certificate wasn't checked against the URL's host: %v", err)
	}
}
