package identity

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestTheStartNamesEachMistakeInTheIdentityFile(t *testing.T) {
	const provider = `"issuer": "https://127.0.0.1:1", "clientID": "c"`
	for _, c := range []struct {
		file, want string
		usable     bool
	}{
		{`{"oidc": {` + provider + `, "groupClaim": "roles"}}`,
			`oidc.groupClaim" is none of issuer, clientID, scopes, nameClaim, groupsClaim, ca`,
			true},
		{`{"oidc": {` + provider + `, "clientSecret": "SECRET"}}`, `oidc.clientSecret`, true},
		{`{"oidc": {` + provider + `}, "groupsClaim": "roles"}`, `groupsClaim" is none of audience`, true},
		{`{"audience": "a", "odic": {` + provider + `}}`, `odic" is none of`, true},
		{`{"audience": "a", "issuers": [{"name": "i"}, {"name": "j", "kids": []}]}`, `issuers[1].kids`, true},
		{`{"OIDC": {"issuer": "https://127.0.0.1:1", "clientId": "c"}}`, "", true},
		{`{"audience": "a", "issuers": [{"name": "i", "until": "2030-01-01T00:00:00Z"}]}`, "", true},
		{`{` + provider + `}`, `only oidc; the field "clientID" is none of`, false},
		{`{"oidc": {"issuer": "https://127.0.0.1:1", "client_id": "c"}}`, `the field "oidc.client_id"`, false},
		{"{\"oidc\": {\n" + provider + ",\n\"scopes\": \"email groups\"}}",
			"line 3: oidc.scopes has the JSON type string; expected a list",
			false},
		{"{\"oidc\": {\n" + provider + ",\n}}", "line 3: invalid character '}'", false},
		{"oidc:\n  issuer: x", "expected a JSON object", false},
	} {
		var log strings.Builder
		path := filepath.Join(t.TempDir(), "identity.json")
		check(t, os.WriteFile(path, []byte(c.file), 0o600))
		a := New(Options{
			File:   path,
			Logger: slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelWarn})),
		})
		logged := strings.ReplaceAll(log.String(), `\"`, `"`)
		if !strings.Contains(logged, c.want) || (c.want == "" && logged != "") || strings.Contains(logged, "SECRET") ||
			(a.Status().FileError == "") != c.usable || strings.Contains(logged, "nobody can sign in") == c.usable {
			t.Errorf("%s\nwant %q, and usable = %v; the log:\n%s", c.file, c.want, c.usable, logged)
		}
	}
}
