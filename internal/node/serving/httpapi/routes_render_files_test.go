package httpapi_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

const mergedFile = "/v1/render/pay?prefix=base&overlay=prod/&key=app.yaml"

func TestAKeyIsRenderedAsAFile(t *testing.T) {
	a := newAPI(t, nil)
	a.keepLittleHistory()
	first := a.put("base/app.yaml", "z:   1 # c\na: 2\n")
	a.do(jsonPut("/v1/releases/pay/r", `{"prefix":""}`)).want(t, 201, "-")
	a.put("prod/app.yaml", "z: 3\n")
	a.do(getOf(fmt.Sprint(mergedFile, "&revision=", first), anyOptional)).want(t, 200, "z:   1 # c\na: 2\n")
	a.put("prod/ä,.env", "A=4\n")
	base := a.serve()
	ask := func(query string) reply { return send(t, base, getOf(mergedFile+query, "Conclave-Optional: prod/")) }
	got := ask("&key=%C3%A4,.env")
	got.want(t, 200, "z: 3 # c\na: 4\n")
	got.wantHeader(t, map[string]string{
		"Content-Type": "application/yaml", "Conclave-Keys": "1,2",
		"Conclave-Sources": "base/app.yaml,prod/app.yaml,prod/%C3%A4%2C.env",
	})
	ask("&format=env-file&names=keep").want(t, 200, "z=3\na=2\n")
	ask("&release=r").want(t, 200, "z:   1 # c\na: 2\n")
	for query, code := range map[string]string{
		"&key=": "invalid_key", "&key=../x": "invalid_key", "&key=app.yaml": "malformed",
		strings.Repeat("&key=x", 8): "malformed",
		"&profile=":                 "malformed", "&profile=!a": "invalid_profile",
		"&separator=-": "invalid_separator", "&format=": "unsupported",
	} {
		ask(query).wantProblem(t, 400, code)
	}
	for _, query := range []string{"profile=a", "separator=__", "format=toml"} {
		send(t, base, getOf("/v1/render/pay?"+query)).wantProblem(t, 400, "unsupported")
	}
	send(t, base, getOf("/v1/render/pay?key=none")).wantProblem(t, 404, "key_not_found")
}

func TestAReaderWaitsForAFileAndLearnsOfALostSource(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newAPI(t, nil)
		a.put("prod/app.yaml.old", "a: 0\n")
		got := a.do(getOf(mergedFile))
		got.wantProblem(t, 404, "key_not_found")
		a.do(getOf(mergedFile, `If-None-Match: "0"`)).want(t, 304, "")
		for _, step := range []struct {
			change  func()
			sources string
		}{
			{func() { a.put("base/app.yaml", "a: 1\n") }, "base/app.yaml"},
			{func() { a.put("prod/app.yaml", "a: 1\n") }, "base/app.yaml,prod/app.yaml"},
			{func() { a.do(deleteOf("/v1/kv/pay/prod/app.yaml")) }, "base/app.yaml"},
			{func() { a.do(deleteOf("/v1/kv/pay/base/app.yaml")) }, ""},
		} {
			p := a.poll(mergedFile+"&wait=60s", "If-None-Match: "+got.header.Get("ETag"))
			a.put("base/other", step.sources)
			if synctest.Wait(); !p.waiting() {
				t.Fatalf("another key ended the wait with %v, want it to go on", <-p.answer)
			}
			step.change()
			if got = <-p.answer; step.sources == "" {
				got.wantProblem(t, 404, "key_not_found")
			} else {
				got.want(t, 200, "a: 1\n")
			}
			got.wantHeader(t, map[string]string{"Conclave-Sources": step.sources})
		}
	})
}

func TestAFileNeedsReadOnItsKeysAlone(t *testing.T) {
	a := newEnforcedAPI(t)
	a.put("base/app.yaml", "a: 1\n")
	allow := func(keys ...string) {
		rules := appMay("", access.Read)
		rules[0].Keys = keys
		a.setAccess("pay", access.Document{Rules: rules})
	}
	allow("base/app.yaml", "prod/app.yaml")
	a.app(getOf(mergedFile)).want(t, 200, "a: 1\n")
	a.app(getOf(mergedFile+"&format=tree")).want(t, 200, "-")
	a.app(getOf(mergedFile+"&key=other")).want(t, 403, "-")
	a.app(getOf("/v1/render/pay?prefix=base/&format=tree")).want(t, 403, "-")
	allow("base/app.yaml")
	a.app(getOf(mergedFile)).want(t, 403, "-")
}

func TestTheListOfSourcesFitsAProxysBuffer(t *testing.T) {
	a := newAPI(t, nil)
	name, query := strings.Repeat("k", 380), "/v1/render/pay?prefix=0/"
	for i := range 8 {
		if a.put(fmt.Sprint(i, "/", name), "v"); i > 0 {
			query += fmt.Sprintf("&overlay=%d/", i)
		}
	}
	got := a.do(getOf(query + "&key=" + name))
	got.want(t, 200, "v")
	var header strings.Builder
	if err := got.header.Write(&header); err != nil || header.Len() > 4000 {
		t.Errorf("the headers have %d bytes (%v), want at most 4000: nginx allows 4 KiB with the status line",
			header.Len(), err)
	}
	a.do(getOf(query+"&overlay=8/&key="+name)).wantProblem(t, 400, "malformed")
}
