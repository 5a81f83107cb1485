package httpapi_test

import (
	"testing"

	"github.com/conclave-dev/conclave/pkg/access"
	sdk "github.com/conclave-dev/conclave/pkg/client"
)

func TestCheckNamesFormatOfSinglePut(t *testing.T) {
	const text = "text/plain"
	a := newAPI(t, nil)
	for body, want := range map[string]string{
		thenOps(putOp("app.properties", text, "")):                             "properties",
		thenOps(putOp("app.toml", "application/json", "{}")):                   "json",
		thenOps(putOp("web/.env.local", text, "A=1")):                          "dotenv",
		thenOps(putOp("spring.env.name", text, "prod")):                        "",
		thenOps(putOp("app.env", text+"; charset=utf-8; fields=none", "prod")): "",
		thenOps(putOp("a.yaml", text, "a: 1"), putOp("b.yaml", text, "b: 1")):  "",
		thenOps(`{"op":"delete","key":"a.yaml"}`):                              "",
	} {
		got := a.do(checkPost(body))
		if format := got.header.Get("Conclave-Format"); got.status != 200 || format != want {
			t.Errorf("check of %s: status %d, format %q; want 200 and %q", body, got.status, format, want)
		}
	}
}

func TestCheckToleratesCommentsOnRequest(t *testing.T) {
	const commented, tolerate = "// ours\n{\"a\": 2}", "Prefer: tolerate-comments"
	for _, c := range []struct{ name, key, stored, written, header, want string }{
		{"kept comments", "a.json", `{"a": 1,}`, commented, tolerate, "syntax warning a.json 1:1"},
		{"no request", "a.json", `{"a": 1,}`, commented, "Prefer: other", "syntax error a.json 1:1"},
		{"a first comment", "a.json", `{"a": 1}`, commented, tolerate, "harm error a.json 1:1"},
		{"a new file", "a.json", "", commented, tolerate, "syntax error a.json 1:1"},
		{"a broken file", "a.json", `{"a" 1}`, commented, tolerate, "syntax error a.json 1:1"},
		{"another mistake", "a.json", `{"a": 1,}`, `{"a" 2}`, tolerate, "harm error a.json 1:6"},
		{"no file", "a", `{"a": 1,}`, commented, tolerate, "syntax error a 1:1"},
	} {
		a := newAPI(t, nil)
		if c.stored != "" {
			a.putJSON(c.key, c.stored)
		}
		got := a.do(checkPost(thenOps(putOp(c.key, "application/json", c.written)), c.header))
		if found := brief(decoded[sdk.CheckResult](t, got)); found != c.want {
			t.Errorf("check of %s = %q, want %q", c.name, found, c.want)
		}
	}
}

func TestCheckHidesStoredCommentsWithoutReadPermission(t *testing.T) {
	a := newEnforcedAPI(t, access.Write)
	a.putJSON("a.json", `{"a": 1,}`)
	put := putOp("a.json", "application/json", "// ours\n{\"a\": 2}")
	got := a.app(checkPost(thenOps(put), "Prefer: tolerate-comments"))
	if found, want := brief(decoded[sdk.CheckResult](t, got)), "syntax error a.json 1:1"; found != want {
		t.Errorf("check without the read permission = %q, want %q", found, want)
	}
}
