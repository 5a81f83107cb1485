package client_test

import (
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

// warningLog collects what OnWarning gets.
type warningLog struct {
	mu   sync.Mutex
	list []string
}

func (w *warningLog) add(warning string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.list = append(w.list, warning)
}

func (w *warningLog) wantOne(t *testing.T, part string) {
	t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.list) != 1 || !strings.Contains(w.list[0], part) {
		t.Errorf("warnings %q, want one with %q", w.list, part)
	}
}

// envoy compresses whatever the client accepts compressed, and then removes the ETag.
func envoy(node *url.URL) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		compress, reply := r.Header.Get("Accept-Encoding") == "gzip", httptest.NewRecorder()
		r.Header.Set("Accept-Encoding", "identity")
		httputil.NewSingleHostReverseProxy(node).ServeHTTP(reply, r)
		for name, values := range reply.Header() {
			w.Header()[name] = values
		}
		var body io.Writer = w
		if compress && reply.Body.Len() > 0 {
			w.Header().Del("ETag")
			w.Header().Del("Content-Length")
			w.Header().Set("Content-Encoding", "gzip")
			compressor := gzip.NewWriter(w)
			defer func() { _ = compressor.Close() }()
			body = compressor
		}
		w.WriteHeader(reply.Code)
		_, _ = reply.Body.WriteTo(body)
	}
}

func TestETagsSurviveACompressingProxy(t *testing.T) {
	node, _ := url.Parse(realURL(t))
	proxy := httptest.NewServer(envoy(node))
	defer proxy.Close()
	var warnings warningLog
	c, err := client.New(client.Options{Endpoints: []string{proxy.URL}, OnWarning: warnings.add})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	ctx, o := t.Context(), client.ReadOptions{}
	attached, err := c.AttachSchema(ctx, "pay", "app/", []byte("{}"), client.SchemaOptions{})
	if schema, readErr := c.Schema(ctx, "pay", "app/", o); err != nil || readErr != nil || schema.Revision != attached {
		t.Errorf("schema %+v: %v, %v", schema, err, readErr)
	}
	if _, err := c.Settings(ctx, o); err != nil {
		t.Error(err)
	}
	// An empty render has its own warning.
	if _, err := c.Put(ctx, "pay", "pool", []byte("8"), client.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	if d, err := c.WaitRender(ctx, "pay", client.RenderOptions{}, ""); err != nil || strings.Contains(d.ETag, "sha256-") {
		t.Errorf("got %+v, %v, want the node's tag", d, err)
	}
	warnings.wantOne(t, "no-transform")
}

func TestTagsThatAProxyWeakenedStillWork(t *testing.T) {
	target, err := url.Parse(realURL(t))
	if err != nil {
		t.Fatal(err)
	}
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.ModifyResponse = func(r *http.Response) error {
		r.Header.Set("ETag", "W/"+r.Header.Get("ETag"))
		return nil
	}
	c := newClient(t, client.Options{Endpoints: []string{serve(t, proxy.ServeHTTP)}, Attempts: 1})
	ctx := t.Context()
	_, attaching := c.AttachSchema(ctx, "pay", "db/", []byte("{}"), client.SchemaOptions{})
	_, setting := c.PutNamespaceSettings(ctx, "pay",
		client.NamespaceSettings{QuotaBytes: 1 << 20}, client.SettingsOptions{})
	if err := errors.Join(attaching, setting); err != nil {
		t.Fatal(err)
	}
	if schema, err := c.Schema(ctx, "pay", "db/", client.ReadOptions{}); err != nil || schema.Revision != 1 {
		t.Errorf("Schema = %+v, %v, want revision 1", schema, err)
	}
	if settings, err := c.NamespaceSettings(ctx, "pay", client.ReadOptions{}); err != nil || settings.Revision != 2 {
		t.Errorf("NamespaceSettings = %+v, %v, want revision 2", settings, err)
	}
	if document, err := c.Render(ctx, "pay", client.RenderOptions{Optional: client.Optional("*")}); err != nil ||
		!strings.HasPrefix(document.ETag, `"`) {
		t.Errorf("Render = %+v, %v, want a strong tag", document, err)
	}
}
