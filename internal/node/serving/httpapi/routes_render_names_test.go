package httpapi_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// anyOptional lets a render's names match nothing.
const anyOptional = "Conclave-Optional: *"

func TestRenderFailsForUnmatchedName(t *testing.T) {
	a := newAPI(t, nil)
	a.putTogether(map[string]string{
		"base/app.yaml": "a: 1\n", "prod/other.yaml": "b: 1\n", "production-eu/x": "1", "odd/a": "1", "odd/a/b": "2",
	})
	for _, c := range []struct{ query, optional, says string }{
		{"prefix=base/&overlay=prdo/", "prdo/", `overlay \"prdo/\" matches no key`},
		{"prefix=base/&overlay=prdo/&format=tree", "other/, prdo/", "Conclave-Optional"},
		{"prefix=base/&overlay=prdo/&explain=1", "prdo%2F", "--optional"},
		{"prefix=base/&overlay=production&key=app.yaml", "production", `overlay \"production\"`},
		{"prefix=base/&overlay=prod/,eu/", "prod/%2Ceu/", "repeat overlay for each"},
		{"prefix=bsae/&overlay=prod/&key=other.yaml", "bsae/", `prefix \"bsae/\" matches no key`},
		{"prefix=base/&key=app.yaml&key=ap.yaml", "ap.yaml", `key \"ap.yaml\" is in no layer`},
	} {
		target := "/v1/render/pay?" + c.query
		for _, header := range []string{"Accept: */*", "Conclave-Optional: another/"} {
			got := a.do(getOf(target, header))
			got.wantProblem(t, 404, "key_not_found")
			got.wantText(t, c.says)
			got.wantHeader(t, map[string]string{"Etag": `"0"`})
		}
		a.do(getOf(target, "Conclave-Optional: "+c.optional)).wantWarning(t, "")
		a.do(getOf(target, anyOptional)).wantWarning(t, " ")
	}
	a.do(getOf("/v1/render/pya")).wantText(t, "namespace pya has no keys")
	a.do(getOf("/v1/render/pay?prefix=base/&overlay=prod/&key=app.yaml")).want(t, 200, "a: 1\n")
	a.do(getOf("/v1/render/pay?key=none", "Conclave-Optional: none")).wantProblem(t, 404, "key_not_found")
	a.do(getOf("/v1/render/pay?prefix=odd/&overlay=prdo/")).wantProblem(t, 404, "key_not_found")
	a.do(getOf("/v1/render/pay?prefix=odd/&overlay=prdo/", anyOptional)).wantProblem(t, 409, "render_conflict")
	for _, list := range []string{"100%", strings.Repeat("a", 8<<10+1)} {
		a.do(getOf("/v1/render/pay?prefix=base/", "Conclave-Optional: "+list)).wantProblem(t, 400, "malformed")
	}
}

func TestRenderFailsForOverlayThatCutsAFolderName(t *testing.T) {
	a := newAPI(t, nil)
	a.putTogether(map[string]string{"base/host": "localhost", "production/host": "db.prod", "eu-host": "db.eu"})
	const render = "/v1/render/pay?prefix=base/&overlay="
	for _, query := range []string{"prod", "prod&format=tree", "prod&format=env"} {
		got := a.do(getOf(render + query))
		got.wantProblem(t, 404, "key_not_found")
		got.wantText(t, `overlay \"prod\" matches no key`)
	}
	a.all(getOf(render + "production"))
	a.do(getOf(render+"eu-")).wantText(t, `{"host":"db.eu"}`)
}

func TestLongPollWaitsForFirstKeyOfOverlay(t *testing.T) {
	for _, query := range []string{"", "&key=app.yaml"} {
		bubble.Test(t, func(t *testing.T) {
			a := newAPI(t, nil)
			a.put("base/app.yaml", "a: 1\n")
			target := "/v1/render/pay?prefix=base/&overlay=prod/" + query
			p := a.poll(target+"&wait=60s", `If-None-Match: "0"`)
			a.put("base/other", "1")
			if synctest.Wait(); !p.waiting() {
				t.Fatalf("a key of the base ended the wait with %v, want it to go on", <-p.answer)
			}
			a.put("prod/other", "2")
			if synctest.Wait(); p.waiting() {
				t.Fatalf("%s still waits after the overlay's first key, want it answered", target)
			}
			(<-p.answer).want(t, 200, "-")
			a.remove("prod/other")
			a.do(getOf(target)).wantProblem(t, 404, "key_not_found")
		})
	}
}

func TestRenderOfFileHidesWhetherUnreadableLayerHasKeys(t *testing.T) {
	a := newEnforcedAPI(t)
	a.put("base/app.yaml", "a: 1\n")
	rules := appMay("", access.Read)
	rules[0].Keys = []string{"base/", "prod/app.yaml"}
	a.setAccess("pay", access.Document{Rules: rules})
	a.do(as(adminToken, getOf(mergedFile))).wantProblem(t, 404, "key_not_found")
	without := a.app(getOf(mergedFile))
	without.want(t, 200, "a: 1\n")
	a.put("prod/hidden", "1")
	with := a.app(getOf(mergedFile))
	with.want(t, 200, "a: 1\n")
	for _, name := range []string{"Etag", "Conclave-Keys", "Conclave-Warning"} {
		with.wantHeader(t, map[string]string{name: without.header.Get(name)})
	}
}

func TestEmptyLayerOfChannelFailsNoRead(t *testing.T) {
	e := newEnvironments(t)
	e.remove("prod/k")
	e.rollOutNow("prod")
	ofRelease := "/v1/render/pay?release=" + e.stable("prod")
	for _, query := range []string{"", "&key=k"} {
		for _, target := range []string{shortProd, shortProd + prodLayers, ofRelease + prodLayers} {
			e.ok("b", getOf(target+query)).wantText(t, "shared")
		}
		e.refused("b", getOf(shortProd+"&prefix=base/&overlay=prod/typo/"+query), 404, "prod/typo/")
	}
	e.refused("b", getOf(shortProd+"&key=k&key=typo"), 404, "typo")
}

func TestReaderWithUnmatchedNameIsReported(t *testing.T) {
	e := newEnvironments(t)
	const files = "&key=k&key=new"
	readers := func() string { return e.ok("admin", getOf("/v1/readers/pay")).body }
	e.refused("b", getOf(shortProd+files, "Conclave-Reader: early"), 404, "new")
	if got := readers(); strings.Contains(got, "early") {
		t.Errorf("readers = %s, want none that no release can serve, because it would stop each rollout", got)
	}
	e.set("prod/new", "added")
	e.ok("admin", rolloutOf("prod", `"start"`))
	e.by("b", getOf(shortProd+files, "Conclave-Reader: early"))
	e.refused("b", getOf("/v1/render/pay?prefix=base/&overlay=prod/typo/", "Conclave-Reader: live"), 404, "typo")
	e.ok("admin", getOf("/v1/readers/pay")).wantText(t, `"name":"early"`, `"name":"live"`, `"state":"rejected"`)
}
