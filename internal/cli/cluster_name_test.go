package cli

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// newContexts returns a store that is saved as the context prod. Nothing listens at staging.
func newContexts(t *testing.T) *apiFixture {
	g := newAPIFixture(t)
	g.env = map[string]string{"XDG_CONFIG_HOME": t.TempDir(), "CONCLAVE_ADMIN_TOKEN_FILE": "admin"}
	g.want("context set prod --endpoint "+g.server.URL, "", 0, "")
	g.want("context set staging --endpoint http://localhost:1", "", 0, "")
	return g
}

func TestAnUnusedContextGivesAWarning(t *testing.T) {
	for name, c := range map[string]struct{ current, named, variable, line, want string }{
		"two variables": {"", "staging", "CONCLAVE_ENDPOINT", "put pay k --value 1",
			"CONCLAVE_CONTEXT=staging is not used: CONCLAVE_ENDPOINT sends this command to URL"},
		"a mistyped context": {"", "stagign", "CONCLAVE_ENDPOINT",
			"put pay k --value 1", "CONCLAVE_CONTEXT=stagign is not used"},
		"the current context": {"staging", "", "CONCLAVE_ENDPOINT",
			"put pay k --value 1", `the current context "staging" is not used`},
		"a flag and a variable": {"", "staging", "", "put pay k --value 1 --endpoint URL",
			"--endpoint sends this command to URL"},
		"operations ports": {"", "staging", "CONCLAVE_OPS", "members list",
			"takes no context, and goes to URL; name its cluster with --ops"},
		"operations ports, by default": {"staging", "", "CONCLAVE_OPS", "members list",
			`the current context "staging" is not used`},
		"sources that agree":       {"", "prod", "CONCLAVE_ENDPOINT", "put pay k --value 1", ""},
		"ports of the same host":   {"prod", "", "CONCLAVE_OPS", "members list", ""},
		"a flag and a default":     {"staging", "", "", "put pay k --value 1 --endpoint URL", ""},
		"a variable and a default": {"staging", "prod", "", "put pay k --value 1", ""},
	} {
		t.Run(name, func(t *testing.T) {
			g := newContexts(t)
			if c.current != "" {
				g.want("context use "+c.current, "", 0, "")
			}
			g.env["CONCLAVE_CONTEXT"] = c.named
			g.env[c.variable] = g.server.URL
			var messages strings.Builder
			run(t.Context(), g.program("", t.Output(), &messages), words(strings.ReplaceAll(c.line, "URL", g.server.URL)))
			got := strings.ReplaceAll(messages.String(), g.server.URL, "URL")
			if !strings.Contains(got, c.want) || (c.want == "" && strings.Contains(got, "is not used")) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}

func TestContextCommandsSayWhatIsLost(t *testing.T) {
	g := newContexts(t)
	full := "context set prod --ca admin --client-token-file app --endpoint " + g.server.URL
	if got := g.want(full+",http://localhost:2", "", 0, ""); strings.Contains(got.err, "drops") {
		t.Errorf("nothing was dropped, but: %s", got.err)
	}
	got := g.want("context set prod --endpoint "+g.server.URL, "", 0, "drops --endpoint http://localhost:2, --ca ")
	if !strings.Contains(got.err, "--client-token-file ") {
		t.Errorf("the token file isn't named: %s", got.err)
	}
	g.want("context use prod", "", 0, "")
	g.want("context delete prod", "", 0, "commands go to http://127.0.0.1:8400")
}

func TestEveryQuestionNamesTheCluster(t *testing.T) {
	g := newContexts(t)
	g.want("context use prod", "", 0, "")
	revision := strings.TrimSpace(g.want("put pay app/k --value 1", "", 0, "").out)
	for _, line := range []string{
		"delete pay --prefix app/", "revert pay " + revision, "rollback pay --prefix app/ --to 1", "purge pay --admin",
	} {
		var messages strings.Builder
		run(t.Context(), g.program("n\n", t.Output(), &messages), words(line))
		before, _, asked := strings.Cut(messages.String(), "[y/N]")
		if !asked || !strings.Contains(before, "Cluster: prod at "+g.server.URL+"\n") {
			t.Errorf("%s asks: %s", line, &messages)
		}
	}
}

func TestTheConsolesProxyNamesTheCluster(t *testing.T) {
	g := newContexts(t)
	g.want("context set prüf --endpoint "+g.server.URL+","+g.server.URL, "", 0, "")
	g.env["CONCLAVE_CONTEXT"] = "prüf"
	next, _ := g.start("console --print-url")
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet,
		strings.TrimSuffix(next(), "console/")+"v1/cluster", nil)
	g.check(err)
	reply, err := http.DefaultClient.Do(request)
	g.check(err)
	defer reply.Body.Close()
	name, err := url.PathUnescape(reply.Header.Get("Conclave-Cluster-Name"))
	if err != nil || name != "prüf at "+g.server.URL {
		t.Errorf("cluster name = %q, %v; want the context and its URL", name, err)
	}
}
