package client_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestWaitRenderOutlastsTimeoutsAndFailures(t *testing.T) {
	node, _ := url.Parse(realURL(t))
	plain, err := client.New(client.Options{
		Endpoints: []string{node.String()}, HTTPClient: &http.Client{Transport: &http.Transport{DisableCompression: true}},
	})
	if err != nil {
		t.Fatal(err)
	}
	defer plain.Close()
	put := func(key, value string) {
		if _, err := plain.Put(t.Context(), "pay", key, []byte(value), client.PutOptions{}); err != nil {
			t.Error(err)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var polls atomic.Int32
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("wait") {
			switch polls.Add(1) {
			case 1:
				r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "wait=30s", "wait=1ms", 1)
			case 2:
				w.WriteHeader(http.StatusBadGateway)
				return
			case 3:
				put("a&b/x", strings.Repeat("2", 2000))
			default:
				cancel()
			}
		}
		httputil.NewSingleHostReverseProxy(node).ServeHTTP(w, r)
	}))
	defer proxy.Close()
	c, err := client.New(client.Options{Endpoints: []string{proxy.URL}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	put("base/x", strings.Repeat("1", 2000))
	o, etag := client.RenderOptions{Prefix: "base/", Overlays: client.Overlay("z/", "a&b/")}, ""
	o.Optional = client.Optional("z/", "a&b/")
	for i := range 2 {
		got, err := c.WaitRender(ctx, "pay", o, etag)
		want, _ := plain.Render(ctx, "pay", o) // The ETag must not depend on gzip.
		if err != nil || !reflect.DeepEqual(got, want) || got.Revision != uint64(1+i) ||
			!reflect.DeepEqual(got.Keys, []int{1, 0, i}) {
			t.Fatalf("got %+v (%v), want %+v", got, err, want)
		}
		etag = got.ETag
	}
	if _, err := c.WaitRender(ctx, "pay", o, etag); !errors.Is(err, context.Canceled) || polls.Load() != 4 {
		t.Errorf("%v after %d polls, want a cancellation after 4", err, polls.Load())
	}
}
