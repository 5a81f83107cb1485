package httpapi_test

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/access"
)

func TestEveryReadOfAReleaseOutlivesKeysAndHistory(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "released")
	a.put("b", "released")
	withRelease(a)
	a.do(getOf("/v1/render/pay")).wantText(t, "released")
	a.do(jsonPost("/v1/rollback/pay", `{"to":0}`)).want(t, 200, "-")
	resetHistory(a)
	base := a.serve()
	for _, q := range []request{
		getOf("/v1/kv/pay/a?release=v1"), oneKey("?release=v1"), getOf("/v1/render/pay?release=v1"),
		getOf("/v1/keys/pay?release=v1&values=1", "Accept: application/x-ndjson"),
		jsonPost("/v1/rollback/pay?dry-run=1", `{"toRelease":"v1"}`),
	} {
		send(t, base, q).wantText(t, "released")
	}
	for _, target := range []string{
		"/v1/keys/pay?release=v1&values=1", "/v1/keys/pay?release=v1&values=1&search=rel", "/v1/diff/pay?from-release=v1",
	} {
		_, rest, _ := strings.Cut(send(t, base, getOf(target+"&limit=1")).body, `"next":"`)
		cursor, _, _ := strings.Cut(rest, `"`)
		send(t, base, getOf(target+"&limit=1&cursor="+cursor)).wantText(t, `"key":"b"`, "released")
	}
	send(t, base, getOf("/v1/namespaces")).wantText(t, `"pay"`)
	send(t, base, jsonPost("/v1/rollback/pay", `{"toRelease":"v1"}`)).wantText(t, `"to":2`, `"changed":2`)

	a.put("a", "other")
	a.do(deleteOf("/v1/releases/pay/v1")).want(t, 204, "")
	withRelease(a)
	send(t, base, getOf("/v1/render/pay?release=v1")).wantText(t, "other")
}

func TestReleaseGivesNoPermissionsOrPartialResults(t *testing.T) {
	a := newAPI(t, nil)
	a.put("a", "secret")
	a.put("app/k", "own")
	withRelease(a)
	a.protect(access.Enforced)
	a.grant("app/", access.Read, access.Write)
	app := func(q request) reply { return a.do(as(appToken, q)) }
	for _, q := range append(usesOfRelease("v1"), deleteOf("/v1/releases/pay/v1"),
		jsonPut("/v1/releases/pay/v2", `{"prefix":"app"}`)) {
		app(q).wantProblem(t, 403, "forbidden")
	}
	app(getOf("/v1/kv/pay/app/k?release=v1")).want(t, 200, "own")
	app(deleteOf("/v1/releases/pay/v1?prefix=app/")).wantProblem(t, 404, "no_release")
	app(jsonPut("/v1/releases/pay/v2", `{"prefix":"app/"}`)).want(t, 201, "")
	app(getOf("/v1/releases/pay?prefix=app/")).wantText(t, `[{"name":"v2"`, `"by":"token:app"`)
	for _, q := range usesOfRelease("v2")[1:] {
		a.do(as(adminToken, q)).wantProblem(t, 400, "invalid_release")
	}
	app(deleteOf("/v1/releases/pay/v2?prefix=app/")).want(t, 204, "")
}
