package cli

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// putKeys gives each key the value 1, and returns the last revision.
func (g *apiFixture) putKeys(keys ...string) (revision string) {
	for _, key := range keys {
		revision = strings.TrimSpace(g.want("put pay "+key+" --value 1 --type application/json", "", 0, "").out)
	}
	return revision
}

// wantQuiet runs a command that must succeed without a warning.
func (g *apiFixture) wantQuiet(line string) {
	g.t.Helper()
	if got := g.want(line, "", exitOK, ""); strings.Contains(got.err, "warning") {
		g.t.Errorf("%s prints %q, want no warning", line, got.err)
	}
}

func TestPrefixWithoutSlashIsRefusedOnlyBesideANeighbour(t *testing.T) {
	lines := []string{
		"export pay --prefix app", "render pay --prefix app", "render pay --prefix app --explain",
		"render pay --prefix base/ --overlay app", "release create pay NAME --prefix app",
		"release prune pay --yes --prefix app", "channel set pay NAME --prefix app", "schema set pay app schema",
	}
	// The first sorts before the folder, and the second after it.
	for _, neighbour := range []string{"app-prod/", "apple"} {
		g := newAPIFixture(t)
		g.save("schema", "{}")
		g.putKeys("base/a", "app/pool")
		for _, line := range lines {
			g.wantQuiet(strings.ReplaceAll(line, "NAME", "first"))
		}
		g.putKeys(strings.Replace(neighbour, "/", "/pool", 1))
		says := `prefix "app" also matches "` + neighbour + `"; for only the folder, write "app/"`
		for _, line := range lines {
			if got := g.want(strings.ReplaceAll(line, "NAME", "second"), "", exitUsage, says); got.out != "" {
				t.Errorf("%s printed %q, want nothing", line, got.out)
			}
		}
		for _, line := range []string{"list pay", "diff pay --from 1", "watch pay --count 1 --from 1"} {
			g.want(line+" --prefix app", "", exitOK, "warning: "+says)
		}
		// This prefix names no folder, so it is meant to match parts of names.
		g.wantQuiet("export pay --prefix ap")
	}
}

func TestPrefixThatIsAKeyBesideANeighbour(t *testing.T) {
	g := newAPIFixture(t)
	g.save("schema", "{}")
	g.putKeys("db/url", "db/url_replica")
	g.want("export pay --prefix db/url", "", exitUsage, `also matches "db/url_replica"`)
	g.want("schema set pay db/url schema", "", exitOK, `the schema also applies to "db/url_replica"`)
}

func TestRollbackIsRefusedOnlyIfItChangesANeighbour(t *testing.T) {
	for prefix, c := range map[string]struct{ key, neighbour string }{
		"app": {"app/pool", "app-prod/pool"}, "db/url": {"db/url", "db/url_replica"},
	} {
		g := newAPIFixture(t)
		rollback := "rollback pay --yes --to " + g.putKeys(c.key, c.neighbour) + " --prefix "
		g.want("delete pay "+c.key, "", exitOK, "")
		g.wantQuiet(rollback + prefix)

		g.want("delete pay "+c.key, "", exitOK, "")
		g.want("put pay "+c.neighbour+" --value 2", "", exitOK, "")
		g.want(rollback+prefix, "", exitUsage, `also matches "`+c.neighbour)
		g.want("get pay "+c.neighbour, "", exitOK, "2")
		g.wantQuiet(rollback + prefix[:len(prefix)-1])
	}
}

func TestImportAndCheckRefuseAGluedPrefix(t *testing.T) {
	g := newAPIFixture(t)
	g.saveConfig(fileTree{"base/app.yaml": "a: 1\n"})
	for _, name := range []string{"check", "import"} {
		g.want(name+" pay config --prefix app", "", exitUsage, `keys such as "appbase/app.yaml"; use --prefix "app/"`)
		for _, prefix := range []string{"app/", "team-", "APP_"} {
			g.wantOnlyNewKeysWarned(name + " pay config --prefix " + prefix)
		}
	}
}

func TestRenderOfAPrefixWithoutKeysFails(t *testing.T) {
	g := newAPIFixture(t)
	g.saveConfig(fileTree{"base/other.yaml": "a: 1\n", "prod/app.yaml": "a: 2\n"})
	g.want("import pay config", "", exitOK, "")
	for _, line := range []string{
		"render pya", "render pay --prefix bsae/ --format env", "render pay --prefix bsae/ --explain",
		"render pay --prefix bsae/ --overlay prod/", "render pay --prefix bsae/ --overlay prod/ --key app.yaml",
	} {
		if got := g.want(line, "", exitNotFound, "spelling"); got.out != "" {
			t.Errorf("%s printed %q, want nothing", line, got.out)
		}
	}
	g.want("render pay --prefix base/ --overlay prod/ --key app.yaml", "", exitOK, "a: 2")
}

// overlayCommands take the overlay OVERLAY.
var overlayCommands = []string{
	"render pay --prefix env/base/ --overlay OVERLAY",
	"render pay --prefix env/base/ --overlay OVERLAY --key app.yaml",
	"agent pay --prefix env/base/ --overlay OVERLAY --to out.json --once --wait 2s",
}

func TestOverlayWithoutKeysFailsUnlessOptional(t *testing.T) {
	tier.Long(t)
	for _, line := range overlayCommands {
		g := newAPIFixture(t)
		g.saveConfig(fileTree{"base/app.yaml": "a: 1\n", "prod/app.yaml": "a: 2\n", "eu/other.yaml": "a: 3\n"})
		g.want("import pay config --prefix env/", "", exitOK, "")
		g.want(strings.Replace(line, "OVERLAY", "env/production/", 1), "", exitNotFound, "matches no key")
		g.want(strings.Replace(line, "OVERLAY", "env/production/ --optional env/production/", 1), "", exitOK, "")
		g.want(strings.Replace(line, "OVERLAY", "env/eu/", 1), "", exitOK, "")
		g.env["CONCLAVE_OPTIONAL"] = "env/canary/, env/production/"
		g.want(strings.Replace(line, "OVERLAY", "env/production/", 1), "", exitOK, "")
	}
}

func TestAgentRefusesAPrefixBesideANeighbour(t *testing.T) {
	tier.Long(t)
	g := newAPIFixture(t)
	g.putKeys("app/pool", "app-prod/pool")
	g.want("agent pay --prefix app --to out.json --once --wait 2s", "", exitUsage, "also matches")
	if written := g.load("out.json"); written != "" {
		t.Errorf("the agent wrote %q, want no file", written)
	}
}

func TestAgentStartsFromItsCopyIfAnOverlayHasBecomeEmpty(t *testing.T) {
	tier.Long(t)
	g := newAPIFixture(t)
	g.putKeys("base/pool", "stage/pool")
	const agent = "agent pay --prefix base/ --overlay stage/ --to out.json --once --wait 2s"
	g.want(agent+" --copy copies", "", exitOK, "")
	g.want("delete pay stage/pool", "", exitOK, "")
	g.want(agent, "", exitNotFound, "matches no key")
	g.want(agent+" --copy copies", "", exitOK, "starting from a copy")
}
