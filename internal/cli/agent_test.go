package cli

import (
	"io"
	"log"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestAgentStartsFromItsFallbackAndPicksUpTheCA(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay greeting --value live", "", 0, "")
	secure := httptest.NewUnstartedServer(g.server.Config.Handler)
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	t.Cleanup(secure.Close)
	source := client.RenderOptions{Format: client.FormatJSON}.Source("pay")
	g.check(client.NewCopy(source, "", &client.Document{Revision: 1, Bytes: []byte(`{"greeting":"saved"}`)}).
		WriteFile("fallback"))

	command := "agent pay --to out.json --wait 50ms --ca ca.crt --endpoint " + secure.URL
	g.want(command, "", exitUsage, "ca.crt")
	g.start(command + " --fallback fallback")
	g.eventually("the fallback", func() bool { return strings.Contains(g.load("out.json"), "saved") })
	writePEM(t, ".", "ca.crt", "CERTIFICATE", secure.Certificate().Raw)
	g.eventually("the store's value", func() bool { return strings.Contains(g.load("out.json"), "live") })
}

func TestRenderKeepsLoaderVariablesAndWarns(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay gconv/path --value /tmp", "", 0, "")
	for _, format := range []string{"env", "dotenv", "env-file"} {
		got := g.want("render pay --format "+format, "", 0, "the variable GCONV_PATH controls")
		if !strings.HasPrefix(got.out, "GCONV_PATH=") {
			t.Errorf("%s: got %q", format, got.out)
		}
	}
}

func TestAgentPassesStoredNamesOfVariables(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay base/.env -", "cluster.name=dev\nHEAP=1g\n", 0, "")
	g.want("put pay prod/.env -", "cluster.name='a b'\n", 0, "")
	g.want("put pay base/app.yaml -", "db: {pool: 8}\n", 0, "")
	// A shell would drop the dotted name, so awk writes the file.
	g.save("names.awk",
		`BEGIN { print ENVIRON["cluster.name"] "," ENVIRON["cluster_name"] "," ENVIRON["DB_POOL"] > "out" }`)
	for keys, want := range map[string]string{
		"--key .env": "a b,a b,\n", "--key app.yaml --key .env": "a b,a b,8\n",
		"--key app.yaml --key b.env --optional b.env": ",,8\n",
	} {
		g.want("agent pay --prefix base/ --overlay prod/ "+keys+" -- awk -f names.awk", "", 0, "")
		if got := g.load("out"); got != want {
			t.Errorf("with %s, the program got %q, want %q", keys, got, want)
		}
	}
}
