//go:build unix

package cli

import (
	"encoding/base64"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/cli/login"
)

func TestASignInComesAfterFlagsAndVariablesAndBeforeTheAdminSecret(t *testing.T) {
	g := newAPIFixture(t)
	g.save("kubectl", kubectlScript)
	dir, _ := os.Getwd()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv("DENY", "none")
	t.Setenv("NODE", strings.TrimPrefix(g.server.URL, "http://"))
	t.Setenv("SECRET", base64.StdEncoding.EncodeToString([]byte(fixtureAdminToken)))
	g.env["XDG_CONFIG_HOME"] = dir
	store := login.OpenStore(func(string) string { return dir })
	session := login.Session{
		Targets: []string{g.server.URL, "raftcluster:shop/cfg/"},
		Tokens: login.Tokens{
			ID:    strings.TrimSpace(g.want("access token create me", "", 0, "").out),
			Renew: time.Now().Add(time.Hour),
		},
	}
	g.check(store.Save(t.Context(), session))
	g.want("whoami", "", 0, "token:me")
	g.want("whoami --cluster cfg", "", 0, "token:me")
	g.want("whoami"+asApp, "", 0, "token:app")
	g.want("whoami --admin", "", 0, "admin")
	g.want("whoami --cluster cfg --admin", "", 0, "admin")
	g.want("access token list", "", 0, "me")

	session.Renew = time.Time{}
	g.check(store.Save(t.Context(), session))
	g.want("put pay k --value 1 --cluster cfg", "", exitDenied, "run: conclave login --cluster cfg")
	g.want("logout --cluster cfg", "", 0, "Signed out")
	g.want("logout", "", 0, "not signed in")
	g.want("whoami --cluster cfg", "", 0, "admin")
}
