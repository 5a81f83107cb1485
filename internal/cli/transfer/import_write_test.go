package transfer

import (
	"crypto/x509"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/internal/cli/command"
	"github.com/conclave-dev/conclave/pkg/client"
)

// startConnectProxy starts a proxy that tunnels every CONNECT request to one server.
func startConnectProxy(t *testing.T, to *httptest.Server) *url.URL {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		upstream, err := net.Dial("tcp", to.Listener.Addr().String())
		if err != nil {
			t.Error(err)
			return
		}
		defer upstream.Close()
		downstream, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer downstream.Close()
		_, _ = io.WriteString(downstream, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(upstream, downstream) }()
		_, _ = io.Copy(downstream, upstream)
	}))
	t.Cleanup(proxy.Close)
	return &url.URL{Scheme: "http", Host: proxy.Listener.Addr().String()}
}

// The command line speaks HTTP/2 only through a proxy, to an ingress that offers it.
func TestCreateNoticesAResendOverHTTP2(t *testing.T) {
	var requests atomic.Int32
	ingress := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.ProtoMajor != 2 {
			t.Errorf("the request uses %s, want HTTP/2", r.Proto)
		}
		if requests.Add(1) == 1 {
			panic(http.ErrAbortHandler)
		}
		w.Header().Set("Conclave-Revision", "7")
	}))
	ingress.EnableHTTP2 = true
	ingress.StartTLS()
	defer ingress.Close()

	env := new(command.Env)
	transport, err := env.Transport()
	if err != nil {
		t.Fatal(err)
	}
	transport.Proxy = http.ProxyURL(startConnectProxy(t, ingress))
	transport.TLSClientConfig.RootCAs = x509.NewCertPool()
	transport.TLSClientConfig.RootCAs.AddCert(ingress.Certificate())
	c, err := client.New(client.Options{Endpoints: []string{ingress.URL}, HTTPClient: &http.Client{Transport: transport}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()

	i := &importer{env: env, client: c, opts: new(importOptions)}
	i.opts.namespace = "pay"
	revision, lost, err := i.sendCreates(t.Context(), []change{{key: "k"}})
	if revision != 7 || !lost || err != nil {
		t.Errorf("create() = %d, %t, %v, want revision 7 and a lost response", revision, lost, err)
	}
}
