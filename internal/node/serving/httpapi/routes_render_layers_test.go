package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

const layered = "/v1/render/pay?prefix=base/&overlay=prod/&overlay=eu/"

func TestLayersAreReadAtOneRevisionAndExplained(t *testing.T) {
	a := newEnforcedAPI(t, access.Read, access.Write)
	first := a.put("base/a", "1")
	a.put("base/b", "1")
	a.app(request{method: "PUT", target: "/v1/kv/pay/prod/b", body: "2"})
	base := a.serve()
	ask := func(query string) reply { return send(t, base, as(appToken, getOf(layered+query, anyOptional))) }
	got := ask("")
	got.want(t, 200, `{"a":"1","b":"2"}`+"\n")
	got.wantHeader(t, map[string]string{"Conclave-Keys": "2,1,0"})
	ask(fmt.Sprint("&revision=", first)).want(t, 200, `{"a":"1"}`+"\n")
	got = ask("&explain=true&format=yaml")
	got.want(t, 200, `{"fields":[{"field":"/a","key":"base/a","revision":3},{"field":"/b","key":"prod/b","revision":5,"by":"token:app"}]}`+"\n")
	got.wantHeader(t, map[string]string{"Content-Type": "application/json"})
	for query, code := range map[string]string{
		"&overlay=": "malformed", strings.Repeat("&overlay=x/", 7): "malformed",
		"&explain=no": "malformed", "&overlay=a%00b": "invalid_prefix",
	} {
		ask(query).wantProblem(t, 400, code)
	}
}

func TestAWaitCoversEveryOverlayWithOneWatch(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, func(o *config.StoreOptions, _ *httpapi.Options) { o.MaxWatches = 1 })
		target := "/v1/render/pay?prefix=" + strings.Join(strings.Split("012345678", ""), "&overlay=")
		for layer := range 9 {
			known := "If-None-Match: " + a.do(getOf(target, anyOptional)).header.Get("ETag")
			p := a.poll(target+"&wait=60s", known, anyOptional)
			a.put(fmt.Sprint(layer, "/a"), fmt.Sprint(layer))
			if synctest.Wait(); p.waiting() {
				t.Fatalf("the poll still waits after a change in layer %d, want it answered", layer)
			}
			(<-p.answer).want(t, 200, fmt.Sprintf(`{"a":"%d"}`+"\n", layer))
		}
	})
}

func TestEveryLayerNeedsRead(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newEnforcedAPI(t)
		allow := func(keys ...string) {
			rules := appMay("", access.Read)
			rules[0].Keys = keys
			a.setAccess("pay", access.Document{Rules: rules})
		}
		for _, rest := range [][]string{{"prod/", "eu/"}, {"base/", "eu/"}, {"base/", "prod/"}} {
			allow("base/", "prod/", "eu/")
			known := "If-None-Match: " + a.app(getOf(layered)).header.Get("ETag")
			p := a.poll(layered+"&wait=60s", known, "Authorization: Bearer "+appToken)
			if !p.waiting() {
				t.Fatal(<-p.answer)
			}
			allow(rest...)
			for _, got := range []reply{
				<-p.answer, a.app(getOf(layered)), a.app(getOf(layered, known)), a.app(getOf(layered + "&explain=true")),
			} {
				got.want(t, 403, "-")
				got.wantHeader(t, map[string]string{"Conclave-Keys": "", "Etag": ""})
			}
		}
	})
}

func TestARemadeReleaseOfTheSameRevisionIsRenderedAgain(t *testing.T) {
	a := newAPI(t, nil)
	a.keepLittleHistory()
	a.put("base/a", "1")
	revision := a.put("eu/a", "2")
	a.put("eu/a", "3")
	remake := func(prefix string) reply {
		a.do(deleteOf("/v1/releases/pay/r"))
		a.do(jsonPut("/v1/releases/pay/r", fmt.Sprintf(`{"prefix":%q,"revision":%d}`, prefix, revision))).want(t, 201, "-")
		return a.do(getOf(layered+"&release=r", anyOptional))
	}
	for range 2 {
		remake("").want(t, 200, `{"a":"2"}`+"\n")
		remake("base/").wantProblem(t, 400, "invalid_release")
	}
}
