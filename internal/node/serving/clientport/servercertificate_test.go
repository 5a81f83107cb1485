package clientport

import (
	"crypto/tls"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/pki"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// writeCertificate puts a certificate from a new CA of the given name into dir.
func writeCertificate(t *testing.T, dir, issuer string, request pki.Request) {
	t.Helper()
	request.NotBefore, request.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(time.Hour)
	ca, err := pki.NewCA(issuer, request.NotBefore, request.NotAfter)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := ca.Issue(request)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string][]byte{pki.FileCertificate: pair.Certificate, pki.FileKey: pair.Key} {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func wantIssuer(t *testing.T, server *tls.Config, serverName, want string) {
	t.Helper()
	near, far := net.Pipe()
	defer near.Close()
	defer far.Close()
	go tls.Server(far, server).Handshake()
	conn := tls.Client(near, &tls.Config{ServerName: serverName, InsecureSkipVerify: true})
	if err := conn.Handshake(); err != nil {
		t.Fatal(err)
	}
	if got := conn.ConnectionState().PeerCertificates[0].Issuer.CommonName; got != want {
		t.Errorf("issuer for the name %q: got %q, want %q", serverName, got, want)
	}
}

func TestServerCertificateFollowsNameAndFiles(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := &Options{Name: "cfg-0", ClientTLS: t.TempDir(), ServerTLS: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}
		writeCertificate(t, o.ClientTLS, "cluster", pki.Request{DNSNames: []string{"localhost"}})
		all, err := openCertificates(o)
		if err != nil {
			t.Fatalf("openCertificates without the server's files: got %v, want no error", err)
		}
		go all.server.watch(t.Context())
		config := all.clientTLS()
		wantIssuer(t, config, "cfg.example.test", "cluster")

		request := pki.Request{DNSNames: []string{"*.example.test", "cfg.prod.svc", "*.cfg-peers.prod.svc", "localhost"}}
		writeCertificate(t, o.ServerTLS, "company", request)
		time.Sleep(2 * time.Second)
		for _, name := range []string{"cfg.example.test", "cfg.prod.svc"} {
			wantIssuer(t, config, name, "company")
		}
		for _, name := range []string{"cfg", "localhost", "cfg-0.cfg-peers.prod.svc", ""} {
			wantIssuer(t, config, name, "cluster")
		}

		request.IPs = []net.IP{net.IPv4(127, 0, 0, 1)}
		writeCertificate(t, o.ServerTLS, "renewed", request)
		time.Sleep(2 * time.Second)
		wantIssuer(t, config, "", "renewed")

		if err := os.Remove(filepath.Join(o.ServerTLS, pki.FileKey)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		wantIssuer(t, config, "cfg.example.test", "renewed")
	})
}
