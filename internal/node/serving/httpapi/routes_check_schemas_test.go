package httpapi_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/access"
	sdk "github.com/conclave-dev/conclave/pkg/client"
)

func schemaCheckOf(branches string) request {
	return jsonPost("/v1/check?schemas-only=1", `{"namespace":"pay",`+branches+`}`)
}

// withReadOnlyApp has schemas on four prefixes, and lets token:app read only app/.
func withReadOnlyApp(t *testing.T) *api {
	a := withSecrets(t)
	a.remove("app/url")
	a.remove("secrets/db")
	for prefix, schema := range map[string]string{
		"":         `{"properties":{"pool":{"minimum":1}}}`,
		"app/a":    `{"additionalProperties":false,"properties":{"pool":{}}}`,
		"app/z":    `{}`,
		"secrets/": `{}`,
	} {
		a.app(jsonPut("/v1/schemas/pay/"+prefix, schema)).want(t, 201, "")
	}
	a.protect(access.Enforced, access.Rollback)
	a.grant("app/", access.Read)
	return a
}

func TestSchemaCheckAppliesWiderSchemasWithReadPermission(t *testing.T) {
	a := withReadOnlyApp(t)
	for text, want := range map[string]string{
		"pool: 1":           "",
		"# pools\npool: 0":  "schema error app/a.yaml 2:0",
		"pool: 1\npoool: 1": "schema error app/a.yaml 2:0",
		"pool: [":           "schema error app/a.yaml 0:0",
	} {
		got := decoded[sdk.CheckResult](t, a.app(schemaCheckOf(thenOps(putOp("app/a.yaml", "application/yaml", text)))))
		if brief(got) != want || got.Accepted != (want == "") {
			t.Errorf("check of %q = %q, accepted %v, want %q", text, brief(got), got.Accepted, want)
		}
		if wantSchemas := []string{"", "app/a", "app/z"}; !slices.Equal(got.Schemas, wantSchemas) {
			t.Errorf("check of %q lists the schemas %q, want %q", text, got.Schemas, wantSchemas)
		}
	}
}

func TestSchemaCheckRefusesOtherKeysAndOperations(t *testing.T) {
	a := withReadOnlyApp(t)
	put := putOp("app/a.yaml", "application/yaml", "pool: 1")
	for branches, status := range map[string]int{
		thenOps(put, putOp("secrets/db", "application/yaml", "pool: 1")): 403,
		thenOps(`{"op":"delete","key":"app/a.yaml"}`):                    400,
		thenOps(`{"op":"get","key":"app/a.yaml"}`):                       400,
		thenOps(put) + `,"else":[` + put + `]`:                           400,
		thenOps(put) + `,"if":[{"key":"secrets/db","exists":true}]`:      400,
		thenOps(): 400,
	} {
		if got := a.app(schemaCheckOf(branches)); got.status != status {
			t.Errorf("check of %s: status %d, want %d", branches, got.status, status)
		}
	}
}

func TestSchemaCheckHidesNamesOfSensitiveKeys(t *testing.T) {
	a := withReadOnlyApp(t)
	a.setAccess("pay", access.Document{Sensitive: []string{"app/a"}, Rules: appMay("app/", access.Read)})
	got := a.app(schemaCheckOf(thenOps(putOp("app/a.yaml", "application/yaml", "hunter2: 1"))))
	if !strings.Contains(got.body, `"pointer":"/*"`) || strings.Contains(got.body, "hunter2") {
		t.Errorf("check of a sensitive key = %s, want the pointer /*", got.body)
	}
}

// A client that was generated from a released OpenAPI document may refuse an unknown field.
func TestFindingHasKeywordOnlyOnRequest(t *testing.T) {
	a := withReadOnlyApp(t)
	for prefer, want := range map[string]string{"Prefer: keywords": "minimum", "Prefer: other": ""} {
		check := schemaCheckOf(thenOps(putOp("app/a.yaml", "application/yaml", "pool: 0")))
		check.header = append(check.header, prefer)
		got := decoded[sdk.CheckResult](t, a.app(check)).Findings
		if len(got) != 1 || got[0].Keyword != want {
			t.Errorf("%s: got the findings %#v, want one with the keyword %q", prefer, got, want)
		}
	}
}
