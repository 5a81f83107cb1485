package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// newEvictionAPI returns a store with a small render cache. token:app may read base/ and prod/, also through the
// channel prod.
func newEvictionAPI(t *testing.T) *api {
	a := newEnforcedAPI(t)
	a.handler.ShrinkRenderCache(256 << 10)
	a.put("base/k", strings.Repeat("v", 2000)) // This is long enough for gzip.
	a.put("prod/other", "1")
	a.put("filler/k", strings.Repeat("v", 60<<10))
	a.do(as(adminToken, jsonPut(prodChannel, `{"layers":["base/","prod/"]}`)))
	a.do(as(adminToken, rolloutOf("prod", `"start"`)))
	a.grant("", access.Read)
	return a
}

// evictBodies renders other documents that exceed the cache of newEvictionAPI.
func (a *api) evictBodies() {
	for i := range 5 {
		filler := getOf(fmt.Sprintf("/v1/render/pay?prefix=filler/&overlay=%d/", i), anyOptional)
		a.do(as(adminToken, filler)).want(a.t, 200, "-")
	}
}

func TestEvictedDocumentNeedsNoRenderFor304(t *testing.T) {
	for name, target := range map[string]string{
		"prefix":                  "/v1/render/pay?prefix=base/&overlay=prod/",
		"tree":                    "/v1/render/pay?prefix=base/&format=tree",
		"channel":                 shortProd,
		"channel without a layer": shortProd + "&prefix=base/",
	} {
		for _, encoding := range []string{"Accept-Encoding: gzip", "Accept-Encoding: identity"} {
			t.Run(name+", "+encoding, func(t *testing.T) {
				a := newEvictionAPI(t)
				first := a.app(getOf(target, encoding))
				first.want(t, 200, "-")
				etag := first.header.Get("ETag")
				for _, known := range []string{etag, `"other", ` + etag, "W/" + etag, "*"} {
					q := getOf(target, encoding, "If-None-Match: "+known)
					want := a.app(q)
					want.want(t, 304, "")
					a.evictBodies()
					before := a.handler.Load().Renders
					got := a.app(q)
					if diff := cmp.Diff(want.content(), got.content()); diff != "" {
						t.Errorf("%s (-cached +evicted):\n%s", q.describe(), diff)
					}
					if renders := a.handler.Load().Renders - before; renders != 0 {
						t.Errorf("%s took %d renders, want 0", q.describe(), renders)
					}
				}
				for _, q := range []request{getOf(target, encoding), getOf(target, encoding, `If-None-Match: "other"`)} {
					a.evictBodies()
					before := a.handler.Load().Renders
					a.app(q).want(t, 200, first.body)
					if renders := a.handler.Load().Renders - before; renders != 1 {
						t.Errorf("%s took %d renders, want 1", q.describe(), renders)
					}
				}
			})
		}
	}
}

func TestEvictedDocumentGivesNo304AfterChange(t *testing.T) {
	const target = "/v1/render/pay?prefix=base/&overlay=prod/"
	for name, c := range map[string]struct {
		change func(*api)
		status int
	}{
		"changed key":     {func(a *api) { a.put("base/k", "2") }, 200},
		"new key":         {func(a *api) { a.put("prod/new", "2") }, 200},
		"deleted key":     {func(a *api) { a.remove("prod/spare") }, 200},
		"emptied layer":   {func(a *api) { a.remove("base/k") }, 404},
		"lost permission": {func(a *api) { a.grant("base/", access.Read) }, 403},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				a := newEvictionAPI(t)
				a.put("prod/spare", "1")
				known := "If-None-Match: " + a.app(getOf(target)).header.Get("ETag")
				a.evictBodies()
				c.change(a)
				a.app(getOf(target, known)).want(t, c.status, "-")
			})
		})
		t.Run(name+" during a wait", func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				a := newEvictionAPI(t)
				a.put("prod/spare", "1")
				known := "If-None-Match: " + a.app(getOf(target)).header.Get("ETag")
				a.evictBodies()
				p := a.poll(target+"&wait=60s", known, "Authorization: Bearer "+appToken)
				c.change(a)
				got := <-p.answer
				got.want(t, c.status, "-")
				if waited := time.Since(p.began); waited != 0 || got.body == "" {
					t.Errorf("the poll ended after %v with %d bytes, want at once with a body", waited, len(got.body))
				}
			})
		})
	}
}
