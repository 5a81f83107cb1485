package cli

import (
	"compress/gzip"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// Envoy removes the ETag of every reply that it compresses.
func TestRevokeAndAgentBehindACompressingProxy(t *testing.T) {
	g := newAPIFixture(t)
	var renders, waits, verdicts atomic.Int32
	envoy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("wait") {
			waits.Add(1)
		} else if strings.HasSuffix(r.Header.Get("Conclave-Reader"), "state=accepted") {
			verdicts.Add(1)
		} else if strings.HasPrefix(r.URL.Path, "/v1/render/") {
			renders.Add(1)
		}
		compress, reply := r.Header.Get("Accept-Encoding") == "gzip", httptest.NewRecorder()
		r.Header.Del("Accept-Encoding")
		g.server.Config.Handler.ServeHTTP(reply, r)
		maps.Copy(w.Header(), reply.Header())
		if !compress || reply.Body.Len() == 0 {
			w.WriteHeader(reply.Code)
			_, _ = reply.Body.WriteTo(w)
			return
		}
		w.Header().Del("ETag")
		w.Header().Del("Content-Length")
		w.Header().Set("Content-Encoding", "gzip")
		w.WriteHeader(reply.Code)
		compressor := gzip.NewWriter(w)
		_, _ = reply.Body.WriteTo(compressor)
		_ = compressor.Close()
	}))
	t.Cleanup(envoy.Close)
	g.env["CONCLAVE_ENDPOINT"] = envoy.URL
	g.want("access revoke token:app", "", 0, "warning: a proxy removes the ETag")
	g.want("whoami"+asApp, "", exitDenied, "revoked")

	g.want("put pay k --value old", "", 0, "")
	g.start("agent pay --to out.json")
	g.eventually("a long poll", func() bool { return waits.Load() > 0 })
	atStart := renders.Load() // The client repeats a slow read, so this may exceed 2.
	g.want("put pay k --value new", "", 0, "")
	g.eventually("the new value", func() bool { return strings.Contains(g.load("out.json"), "new") })
	if atStart < 2 || renders.Load() != atStart {
		t.Errorf("the agent sent %d plain reads at its start and %d in all, want a first one, its uncompressed repeat and then only long polls",
			atStart, renders.Load())
	}
	if verdicts.Load() > 4 {
		t.Errorf("the agent sent %d verdicts without a wait, want one for each of two documents, or its repeat", verdicts.Load())
	}
}

func TestARedirectNamesItsTarget(t *testing.T) {
	tier.Long(t)
	g := newAPIFixture(t)
	ingress := httptest.NewServer(http.RedirectHandler("https://cfg.example/path?state=secret",
		http.StatusPermanentRedirect))
	t.Cleanup(ingress.Close)
	g.env["CONCLAVE_ENDPOINT"], g.env["CONCLAVE_OPS"] = ingress.URL, ingress.URL
	for _, line := range []string{"get pay k", "watch pay", "export pay", "members list", "backup save cfg.gz"} {
		if got := g.want(line, "", exitFailure,
			`a proxy redirects to "https://cfg.example/path"`); strings.Contains(got.err, "client port") {
			t.Errorf("%s blames the port: %s", line, got.err)
		}
	}
}

func TestProxyBodyLimitIsNamed(t *testing.T) {
	got := conclave(t, func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "<html>", http.StatusRequestEntityTooLarge)
	}, "", "put", "pay", "k", "--value", "v")
	if got.status != exitFailure || !strings.Contains(got.err, "client_max_body_size") ||
		strings.Contains(got.err, "client port") {
		t.Errorf("got %+v, want a failure that names client_max_body_size, and not the client port", got)
	}
}
