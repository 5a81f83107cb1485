package cli

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

func TestASecondTokenSaysHowToRemoveTheFirst(t *testing.T) {
	g := newAPIFixture(t)
	got := g.want("access token create app", "", 0, "stays valid")
	_, rest, _ := strings.Cut(got.err, "with: conclave ")
	remove, _, _ := strings.Cut(rest, "\n")
	g.want(remove, "", 0, "")
	g.want("whoami"+asApp, "", exitDenied, "")
	g.save("app", got.out)
	g.want("whoami"+asApp, "", 0, "token:app")
}

func TestDurationsTakeDays(t *testing.T) {
	g := newAPIFixture(t)
	for text, hours := range map[string]int{"90d": 2160, "1D12h": 36, "0.5d": 12} {
		var token struct{ Issued, Expires time.Time }
		g.check(json.Unmarshal([]byte(g.want("access token create ci -o json --for "+text, "", 0, "").out), &token))
		if got := token.Expires.Sub(token.Issued); got != time.Duration(hours)*time.Hour {
			t.Errorf("%s lasts %v", text, got)
		}
	}
	for _, text := range []string{"d", "0d", "1d2", "999999999d"} {
		g.want("access token create ci --for "+text, "", exitUsage, "--for")
	}
}

func TestTheUndoHintKeepsTheIdentity(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay db/a --value 1", "", 0, "")
	g.want("access set pay -", appRules, 0, "")
	for _, as := range []string{" --admin", " --token-file admin", asApp} {
		_, rest, _ := strings.Cut(g.want("delete pay --prefix db/ --yes"+as, "", 0, as).err, "To undo, run: conclave ")
		undo, _, _ := strings.Cut(rest, "\n")
		g.want(undo, "y\n", 0, "")
	}
}

func TestSchemaAndReleaseErrorsStateEachFactOnce(t *testing.T) {
	g := newAPIFixture(t)
	g.want("settings set --feature-level 4", "", 0, "")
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
