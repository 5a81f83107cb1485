package cli

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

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

func TestArgumentThatStartsWithADash(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay -k -1", "", exitUsage, "unknown flag -k")
	g.want("put pay k -1.5", "", exitUsage, "use --value -1.5")
	g.want("put --value -1.5 -- pay -k", "", 0, "")
	g.want("get pay -k", "", exitUsage, "then -- and the arguments")
	g.want("get -- pay -k", "", 0, "-1.5")
}

func TestEndpointWithAPath(t *testing.T) {
	g := newAPIFixture(t)
	ingress := httptest.NewServer(http.StripPrefix("/conclave", g.server.Config.Handler))
	defer ingress.Close()
	g.env["CONCLAVE_ENDPOINT"] = ingress.URL + "/conclave/"
	g.want("put pay a%b --value 1", "", 0, "")
	g.want("get pay a%b", "", 0, "1")
	g.want("get pay a%b --endpoint "+ingress.URL+"/conclave/v1", "", exitUsage, "remove /v1")
	next, _ := g.start("console --print-url --endpoint " + ingress.URL + "/conclave," + ingress.URL + "/conclave")
	proxy, _, _ := strings.Cut(next(), "/console/")
	g.want("get pay a%b --endpoint "+proxy, "", 0, "1")
}

func TestAMessageFlagPointsToReason(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay db --value 1 --message why", "", exitUsage, "use --reason")
	g.want("put pay db --value 1 -m why", "", exitUsage, "use --reason")
	g.want("get pay db --message why", "", exitUsage, "unknown flag: --message")
}

func TestNamespaceFlagIsExplained(t *testing.T) {
	const hint = "The store's namespace is an argument: conclave "
	g := newAPIFixture(t)
	t.Setenv("PATH", t.TempDir()) // no kubectl
	g.want("get -n pay k", "", exitUsage, hint+"get NAMESPACE KEY")
	g.want("delete -n pay k", "", exitUsage, hint+"delete NAMESPACE")
	g.want("list -n pay", "", exitFailure, hint+"list [NAMESPACE]")
	g.want("list -n pay", "", exitFailure, "warning: CONCLAVE_ENDPOINT is ignored")
	if got := g.want("list pay -n shop --cluster cfg", "", exitFailure, ""); strings.Contains(got.err, hint) ||
		strings.Contains(got.err, "warning") {
		t.Errorf("a deliberate -n got %q", got.err)
	}
}

func TestAdminTokenFileFlag(t *testing.T) {
	g := newAPIFixture(t)
	delete(g.env, "CONCLAVE_ADMIN_TOKEN_FILE")
	g.want("whoami --admin-token-file admin", "", 0, "admin")
	g.want("whoami --admin-token-file none", "", exitUsage, "--admin-token-file: open none")
	g.want("whoami --admin-token-file=", "", exitUsage, "is empty")
	g.want("whoami --admin-token-file admin --token-file admin", "", exitUsage, "not both")
	for _, line := range []string{"members list", "backup save out.backup.gz"} {
		g.want(line+" --admin-token-file none", "", exitUsage, "open none")
	}
}

func TestRenderOutputYAMLPointsToFormat(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay k --value 1", "", 0, "")
	g.want("render pay -o yaml", "", 0, "use --format yaml")
	if got := g.want("render pay -o yaml --format json", "", 0, ""); got.err != "" {
		t.Errorf("an explicit format got %q", got.err)
	}
}
