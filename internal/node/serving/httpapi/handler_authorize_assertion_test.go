package httpapi_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/node/serving/httpapi"
	"github.com/conclave-dev/conclave/internal/node/serving/identity"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

const operatorToken = "operator-secret-for-the-tests-of-httpapi"

// newOperatorAPI is a store with pay/a that accepts operatorToken.
func newOperatorAPI(t *testing.T, mode access.Mode) *api {
	a := newEnforcedAPI(t)
	a.protect(mode)
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(operatorToken), 0o600); err != nil {
		t.Fatal(err)
	}
	a.reconfigure(func(o *httpapi.Options) { o.Identity = a.newIdentity(identity.Options{OperatorTokenFile: file}) })
	return a
}

func TestOnlyTheOperatorAssertsAndOnlyWithinTheRules(t *testing.T) {
	for mode, local := range map[access.Mode]int{access.Open: 200, access.Report: 200, access.Enforced: 403} {
		a := newOperatorAPI(t, mode)
		for _, c := range []struct {
			token, assertion, method, target string
			status                           int
		}{
			{token: operatorToken, assertion: "configsets:pay/db", method: "PUT", target: "/v1/kv/pay/a", status: 200},
			{token: operatorToken, assertion: "configexports:pay/db", method: "GET", target: "/v1/kv/pay/a", status: 200},
			{token: operatorToken, assertion: "configexports:pay/db", method: "PUT", target: "/v1/kv/pay/a", status: 403},
			{token: operatorToken, assertion: "configsets:pay/db", method: "GET", target: "/v1/settings", status: 403},
			{
				token: operatorToken, assertion: "configsets:pay/db; local", method: "GET", target: "/v1/access/pay",
				status: 403,
			},
			{token: operatorToken, assertion: "configsets:shop/db", method: "PUT", target: "/v1/kv/pay/a", status: 403},
			{
				token: operatorToken, assertion: "configexports:shop/db", method: "GET", target: "/v1/render/pay",
				status: 403,
			},
			{
				token: operatorToken, assertion: "configexports:shop/db; local", method: "GET", target: "/v1/kv/pay/a",
				status: local,
			},
			{token: operatorToken, assertion: "admin", method: "GET", target: "/v1/kv/pay/a", status: 401},
			{token: operatorToken, assertion: "", method: "GET", target: "/v1/kv/pay/a", status: 401},
			{token: adminToken, assertion: "configsets:pay/db", method: "GET", target: "/v1/kv/pay/a", status: 401},
			{token: appToken, assertion: "configsets:pay/db", method: "GET", target: "/v1/kv/pay/a", status: 401},
			{token: "", assertion: "configsets:pay/db; local", method: "PUT", target: "/v1/kv/pay/a", status: 401},
		} {
			got := a.do(as(c.token, request{
				method: c.method, target: c.target, header: []string{"Conclave-Assert: " + c.assertion},
			}))
			if got.status != c.status {
				t.Errorf("mode %s, token %q: %s: status %d, want %d; body %s",
					mode, c.token, got.request.describe(), got.status, c.status, got.body)
			}
		}
		a.do(as(adminToken, getOf("/v1/kv/pay/a?meta=1"))).wantText(t, `"by":"configset:pay/db"`)
		a.do(as(operatorToken, getOf("/v1/whoami"))).wantText(t, "unknown_token")
	}
}

func TestAnAssertedWatchEndsWithItsRuleInOpenMode(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		a := newOperatorAPI(t, access.Open)
		a.setAccess("pay", access.Document{
			Rules: []access.Rule{{Who: []string{"configexports:shop"}, May: []access.Right{access.Read}, Keys: []string{""}}},
		})
		w := a.watch(t, as(operatorToken, getOf("/v1/watch/pay?from=1", "Conclave-Assert: configexports:shop")))
		a.protect(access.Open)
		w.want()
		a.setAccess("pay", access.Document{})
		w.want("bye forbidden")
	})
}

func TestAWriteUnderAConfigSetNamesTheOwner(t *testing.T) {
	const owner = "managed by ConfigSet pay/db,"
	post := func(target, body string) request {
		return request{method: "POST", target: target, header: []string{"Content-Type: application/json"}, body: body}
	}
	patch := request{
		method: "PATCH",
		target: "/v1/kv/pay/app/db/url",
		header: []string{"Content-Type: application/merge-patch+json", "If-Match: *"},
		body:   `{"a":1}`,
	}
	for name, c := range map[string]struct {
		request
		want string
	}{
		"put": {as(adminToken, jsonPut("/v1/kv/pay/app/db/url", "2")), `key "app/db/url" is ` + owner},
		"new key": {as(adminToken, jsonPut("/v1/kv/pay/app/db/more/%C3%A9", "2")),
			`key "app/db/more/\u00e9" is ` + owner},
		"patch":  {as(adminToken, patch), owner},
		"delete": {as(adminToken, deleteOf("/v1/kv/pay/app/db/url")), owner},
		"transaction": {as(adminToken,
			post("/v1/txn", `{"namespace":"pay","then":[{"op":"delete","key":"a"},{"op":"delete","key":"app/db/url"}]}`)), owner},
		"rollback":  {as(adminToken, post("/v1/rollback/pay", `{"to":1,"prefix":"app/"}`)), owner},
		"no reader": {as(appToken, jsonPut("/v1/kv/pay/app/db/url", "2")), "managed by a ConfigSet,"},
		"above":     {as(adminToken, jsonPut("/v1/kv/pay/app/name", "2")), ""},
		"beside":    {as(adminToken, jsonPut("/v1/kv/pay/app/db2/url", "2")), ""},
		"no change": {as(adminToken, post("/v1/txn", `{"namespace":"pay","then":[{"op":"get","key":"app/db/url"}]}`)), ""},
		"the owner": {as(operatorToken, jsonPut("/v1/kv/pay/app/db/url", "{ }", "Conclave-Assert: configsets:pay/db")), ""},
	} {
		a := newOperatorAPI(t, access.Enforced)
		a.grant("", access.Write)
		for range 2 {
			a.do(as(operatorToken, jsonPut("/v1/kv/pay/app/db/url", "{}", "Conclave-Assert: configsets:pay/db")))
		}
		got := send(t, a.serve(), c.request)
		warning := got.header.Get("Conclave-Warning")
		if got.status >= 300 || !strings.Contains(warning, c.want) || (c.want == "" && warning != "") {
			t.Errorf("%s: got %d %s with the warning %q, want %q", name, got.status, got.body, warning, c.want)
		}
		if code := got.header.Get("Conclave-Warning-Code"); (code == "managed") != (c.want != "") {
			t.Errorf("%s: Conclave-Warning-Code = %q, want managed exactly with the warning", name, code)
		}
	}
}

func TestOnlyLocalConfigSetsAttachSchemasWithoutARule(t *testing.T) {
	a := newOperatorAPI(t, access.Enforced)
	for _, c := range []struct {
		assertion, namespace string
		status               int
	}{
		{"configsets:pay/db; local", "pay", 201},
		{"configsets:pay/db; local", "shop", 403},
		{"configsets:pay/db", "pay", 403},
		{"configchannels:pay/db; local", "pay", 403},
		{"configexports:pay/db; local", "pay", 403},
	} {
		q := jsonPut("/v1/schemas/"+c.namespace+"/db/", "{}", "Conclave-Assert: "+c.assertion)
		a.do(as(operatorToken, q)).want(t, c.status, "-")
	}
}
