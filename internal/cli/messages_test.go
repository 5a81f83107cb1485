package cli

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestSchemaAndReleaseErrorsStateEachFactOnce(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay k --value 1", "", 0, "")
	g.want("release make pay v1", "", 0, "")
	g.want("schema put pay db/ -", `{"required":["port"]}`, 0, "")
	for _, c := range []struct {
		line, fact string
		status     int
	}{
		{"put pay db/a --value {} --type application/json", "satisfy", exitFailure},
		{"put pay db/a --value {} --type application/json", "port", exitFailure},
		{"release make pay v1", "release exists", exitChanged},
		{"release delete pay v2", "no such release", exitNotFound},
	} {
		if got := g.want(c.line, "", c.status, ""); strings.Count(strings.ToLower(got.err), c.fact) != 1 {
			t.Errorf("want %q once in: %s", c.fact, got.err)
		}
	}
}

func TestWritesPrintTheNodesWarningOnce(t *testing.T) {
	g := newAPIFixture(t)
	owner := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			w.Header().Set("Conclave-Warning", "a ConfigSet owns the key")
		}
		g.server.Config.Handler.ServeHTTP(w, r)
	}))
	defer owner.Close()
	g.env["CONCLAVE_ENDPOINT"] = owner.URL
	for _, step := range [][2]string{
		{"put pay k --value {} --type application/json", ""},
		{"patch pay k - --if-match '*'", `{"a":1}`}, {"delete pay k", ""},
		{"txn pay -", `{"then":[{"op":"delete","key":"k"}]}`}, {"import pay -", "A=1\nB=2"},
		{"rollback pay --to 3 --yes", ""},
	} {
		if got := g.want(step[0], step[1], 0, ""); strings.Count(got.err, "warning: a ConfigSet owns the key\n") != 1 {
			t.Errorf("%s printed %q, want the node's warning once", step[0], got.err)
		}
	}
}

func TestAnErrorIsSaidOnce(t *testing.T) {
	got := newAPIFixture(t).want("get pay db/ü", "", exitNotFound, "")
	if first, _, _ := strings.Cut(got.err, "\n"); first != "conclave: no such key: pay/db/ü (key_not_found)" {
		t.Errorf("first line = %q, want only the error's detail and code", first)
	}
}
