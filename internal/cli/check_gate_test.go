package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

const (
	gateBase = "name: shop\ndb:\n  host: localhost\n  pool: 8\ncache:\n  size: 1\n"
	gateProd = "db:\n  host: db.prod\n"
	// gateSchema allows only a host and a positive pool in the section db.
	gateSchema = `{"properties":{"db":{"additionalProperties":false,"properties":{"host":{},"pool":{"minimum":1}}}}}`
	// gateFlags make check and import see the directory "config" as the whole of app/.
	gateFlags = " shop config --prefix app/ --prune"
	asAppUser = " --client-token-file app"
)

// newEnvironments stores files under app/ in the namespace shop, from the directory "config". The channels staging
// and prod merge their folders over base/ and any middle layers. token:app may read and write only app/, and secrets/
// is sensitive.
func newEnvironments(t *testing.T, files map[string]string, middle ...string) *apiFixture {
	g := newAPIFixture(t)
	g.env["CONCLAVE_CLIENT_TOKEN_FILE"] = "admin"
	g.saveConfig(files)
	g.want("import shop config --prefix app/", "", 0, "")
	for _, name := range []string{"staging", "prod"} {
		layers := slices.Concat([]string{"app/base/"}, middle, []string{"app/" + name + "/"})
		g.want("channel set shop "+name+" --layer "+strings.Join(layers, " --layer "), "", 0, "")
	}
	g.grantApp(`{"who": ["token:app"], "may": ["read", "write"], "keys": ["app/"]}`, "secrets/")
	return g
}

func newGate(t *testing.T, middle ...string) *apiFixture {
	return newEnvironments(t, map[string]string{
		"base/app.yaml": gateBase, "staging/app.yaml": "db:\n  pool: 2\n", "prod/app.yaml": gateProd,
	}, middle...)
}

func (g *apiFixture) grantApp(rules, sensitive string) {
	g.want("access set shop -",
		fmt.Sprintf(`{"mode": "enforced", "sensitive": [%q], "rules": [%s]}`, sensitive, rules), 0, "")
}

func (g *apiFixture) saveConfig(files map[string]string) {
	for name, text := range files {
		g.check(os.MkdirAll(filepath.Dir("config/"+name), 0o700))
		g.save("config/"+name, text)
	}
}

// wantGate runs check as the admin and as token:app, and returns all output. What passes must pass the node too.
func (g *apiFixture) wantGate(status int, says string) (output string) {
	g.t.Helper()
	for _, token := range []string{"", asAppUser} {
		got := g.want("check"+gateFlags+token, "", status, says)
		output += got.out + got.err
		if status == exitOK {
			got = g.want("import"+gateFlags+" --dry-run"+token, "", exitOK, "")
			output += got.out + got.err
		}
	}
	return output
}

// wantHarm expects that check fails, and that the node refuses the import and its dry run, in the same words.
func (g *apiFixture) wantHarm(says string) (output string) {
	g.t.Helper()
	output = g.wantGate(exitUsage, says)
	for _, flags := range []string{"", " --dry-run", asAppUser} {
		got := g.want("import"+gateFlags+flags, "", exitUsage, says)
		output += got.out + got.err
	}
	return output
}

func TestGateNamesFileLineAndField(t *testing.T) {
	g := newGate(t)
	g.want("schema set shop app/base/ -", gateSchema, 0, "")
	const merged = `: with the overlay "app/prod/app.yaml", key "app/base/app.yaml" breaks its schema after the merge: `
	for _, c := range []struct{ name, text, want string }{
		{"prod/app.yaml", gateProd + "  poool: 4\n", "config/prod/app.yaml, line 3" + merged + "/db/poool is not allowed"},
		{"prod/app.yaml", "# prod\n\ndb:\n  pool: 0\n", "config/prod/app.yaml, line 4" + merged + "/db/pool is less than 1"},
		{"base/app.yaml", "db:\n  hots: a\n",
			`config/base/app.yaml, line 2: fails the schema of prefix "app/base/": /db/hots is not allowed`},
		{"prod/app.yaml", "db:\n  \"a\\n::error::\\e[2J\": 1\n", `/db/a\n::error::\x1b[2J is not allowed`},
	} {
		g.saveConfig(map[string]string{"base/app.yaml": gateBase, "prod/app.yaml": gateProd})
		g.saveConfig(map[string]string{c.name: c.text})
		g.wantGate(exitUsage, c.want)
		if got := g.want("check"+gateFlags, "", exitUsage, "").out; strings.Count(got, "\n") != 1 {
			t.Errorf("check of %q printed %q, want one line", c.text, got)
		}
	}
}

func TestGateHidesSensitiveNames(t *testing.T) {
	for _, sensitive := range []string{"app/prod/", "app/base/"} {
		g := newGate(t)
		g.want("schema set shop app/base/ -", gateSchema, 0, "")
		g.grantApp(`{"who": ["token:app"], "may": ["read", "write"], "keys": ["app/"]}`, sensitive)
		g.saveConfig(map[string]string{"base/app.yaml": gateBase + "hunter2: {a: 1}\n"})
		g.want("import"+gateFlags, "", 0, "")
		for text, status := range map[string]int{
			gateProd + "  hunter2: 1\n": exitUsage,
			gateProd + "hunter2:\n":     exitUsage,
			gateProd + "hunter2: 1\n":   exitOK,
		} {
			g.saveConfig(map[string]string{"prod/app.yaml": text})
			if got := g.wantGate(status, "config/prod/app.yaml"); strings.Contains(got, "hunter2") {
				t.Errorf("with %s sensitive, the check of %q printed %q, want no field name", sensitive, text, got)
			}
		}
	}
}

func TestGateFailsForNewAccidentsWithoutSchema(t *testing.T) {
	g := newGate(t)
	for text, want := range map[string]string{
		"db:\n#  host: db.prod\n": "line 1: readers would lose the section /db: a name without a value deletes",
		gateProd + "cache:\n":     "line 3: readers would lose the section /cache: a name without a value deletes",
		"db:\n  host:db.prod\n":   "the section /db: this text replaces a whole section",
		"- a list\n":              `its merge with "app/base/app.yaml" fails`,
		gateProd + "---\napiVersion: v1\nkind: Service\n": "another manifest starts here",
		"":                  "the file would be empty",
		gateProd + gateProd: "line 3: the file doesn't parse as yaml",
	} {
		g.saveConfig(map[string]string{"prod/app.yaml": text})
		g.wantHarm(want)
	}
}

func TestGateOnlyWarnsOfStoredAccidents(t *testing.T) {
	g := newGate(t)
	g.saveConfig(map[string]string{"prod/app.yaml": "cache:\n", "staging/app.yaml": "- a list\n"})
	g.want("import shop config --prefix app/ --force", "", 0, "2 changed")
	g.saveConfig(map[string]string{"prod/app.yaml": "name: prod\ncache:\n"})
	g.wantGate(exitOK, "warning: config/prod/app.yaml, line 2")
	g.wantGate(exitOK, `warning: config/staging/app.yaml: its merge with "app/base/app.yaml" fails`)
	g.saveConfig(map[string]string{"prod/app.yaml": "cache:\ndb:\n"})
	g.wantHarm("line 2: readers would lose the section /db")
}

func TestGateWarnsOfLossesThatMayBeIntended(t *testing.T) {
	g := newGate(t)
	for text, want := range map[string]string{
		"db: null\n":           "channel prod would lose the section /db",
		gateProd + "cache: 1":  "channel prod would lose the section /cache",
		"umask: 0755\n":        "line 1: an unquoted number",
		"name: prod\n":         "would stop overriding the section /db for channel prod",
		"# db: {host: prod}\n": "would have no fields left",
	} {
		g.saveConfig(map[string]string{"prod/app.yaml": text})
		g.wantGate(exitOK, want)
	}
	g.saveConfig(map[string]string{"prod/.gitkeep": "# Prod has the values of base.\n"})
	g.check(os.Remove("config/prod/app.yaml"))
	g.wantGate(exitOK, `key "app/prod/app.yaml" would be deleted, so channel prod would get only the values of "app/base/app.yaml"`)
}

func TestGateReadsFilesWithCarriageReturns(t *testing.T) {
	g := newGate(t)
	g.saveConfig(map[string]string{"prod/app.yaml": "# Prod\rdb:\r  host: db.prod\r"})
	g.wantSilence("import"+gateFlags, "")
	g.check(os.Rename("config/prod/app.yaml", "config/prod/app.yml"))
	g.wantGate(exitUsage, `key "app/prod/app.yaml" would be deleted`)
}

func TestGateFailsIfALayerLosesAllKeys(t *testing.T) {
	for _, c := range []struct{ from, to, want string }{
		{"config/prod", "config/production", `channel prod: layer "app/prod/" would lose all its keys`},
		{"config/base", "config/Base.old", `channel prod: layer "app/base/" would lose all its keys`},
		{"config/staging/app.yaml", "deleted", `channel staging: layer "app/staging/" would lose all its keys`},
	} {
		g := newGate(t)
		g.check(os.Rename(c.from, c.to))
		g.wantGate(exitUsage, c.want)
		g.want("check shop config --prefix app/", "", 0, "valid")
	}
}

func TestGateLetsALayerMoveIntoTheBase(t *testing.T) {
	g := newGate(t)
	g.want("rollout start shop prod", "", exitOK, "")
	g.check(os.RemoveAll("config/prod"))
	g.saveConfig(map[string]string{"base/app.yaml": strings.Replace(gateBase, "localhost", "db.prod", 1)})
	g.wantGate(exitOK, "valid")
	g.want("import"+gateFlags, "", exitOK, "1 deleted")
	g.want("rollout start shop prod --now", "", exitOK, "")
	g.want("render shop --channel prod --key app.yaml", "", exitOK, "db.prod")
}

func TestGateFailsForASplitOfOnlyTheBase(t *testing.T) {
	g := newEnvironments(t, map[string]string{
		"base/app.yaml": gateBase, "staging/app.yaml": "name: a", "prod/app.yaml": gateProd, "test/app.yaml": gateProd,
	})
	g.saveConfig(map[string]string{"base/app.yaml": "name: shop\n", "base/db.yaml": "db: {host: localhost, pool: 8}\n"})
	for _, layer := range []string{"prod", "test"} { // Only prod has a channel.
		g.wantGate(exitUsage, "config/"+layer+"/app.yaml, line 2: the field /db/host has moved")
		g.saveConfig(map[string]string{layer + "/app.yaml": "name: b", layer + "/db.yaml": gateProd})
	}
	g.wantGate(exitOK, "valid")
}

func TestCheckNamesTheSchemaThatARenamedFileLoses(t *testing.T) {
	const warning = `the schema of prefix "app/base/app.yaml" would cover no key, and the new key "app/base/shop.yaml"`
	g := newGate(t)
	g.want("schema set shop app/base/app.yaml -", gateSchema, exitOK, "")
	for _, layer := range []string{"base", "staging", "prod"} {
		g.check(os.Rename("config/"+layer+"/app.yaml", "config/"+layer+"/shop.yaml"))
	}
	g.want("check"+gateFlags, "", exitOK, warning)
	g.want("schema set shop app/base/shop.yaml -", gateSchema, exitOK, "")
	if got := g.want("check"+gateFlags, "", exitOK, "valid").err; strings.Contains(got, "would cover no key") {
		t.Errorf("with a schema for the new name, check printed %q, want no warning of the old schema", got)
	}
}

func TestCheckPredictsDeletions(t *testing.T) {
	g := newGate(t)
	g.check(os.Remove("config/prod/app.yaml"))
	g.saveConfig(map[string]string{"prod/empty.yaml": "# Prod has the values of base.\n"})
	g.want("check"+gateFlags, "", 0, `config: would delete key "app/prod/app.yaml"`)
	g.want("check"+gateFlags+" -o json", "", 0, `"deleted":["app/prod/app.yaml"]`)
	g.want("check shop config --prefix app --prune", "", exitUsage, "would also delete")

	set := func(fields string) string { return shopResource("ConfigSet", "prefix: app/, "+fields) }
	const data = `data: {base/app.yaml: "a: 1", staging/app.yaml: "a: 2"}`
	g.want("check shop -", set(data), exitUsage, `channel prod: layer "app/prod/" would lose all its keys`)
	got := g.want("check shop -", set(data+", secretData: {prod/app.yaml: {name: db, key: app}}"), 0, "valid")
	if strings.Contains(got.out, "would delete") {
		t.Errorf("check of a ConfigSet with secretData printed %q, want no deletion", got.out)
	}
}

func TestGateReportsSpringProfilesAsUnchecked(t *testing.T) {
	g := newGate(t)
	g.want("schema set shop app/base/ -", gateSchema, 0, "")
	const forEurope = "---\nspring.config.activate.on-profile: eu\ndb: {pool: 0}\n"
	g.saveConfig(map[string]string{"prod/app.yaml": gateProd + forEurope})
	g.wantGate(exitOK, "config/prod/app.yaml needs a Spring profile")
	g.saveConfig(map[string]string{"prod/app.yaml": "db: {pool: 0}\n" + forEurope})
	g.wantGate(exitUsage, "/db/pool is less than 1")
}

func TestGateUsesTheStoredMediaType(t *testing.T) {
	g := newGate(t)
	g.want("put shop app/base/limits - --type application/json", "{}", 0, "")
	g.saveConfig(map[string]string{"base/limits": `{"max": `})
	g.wantGate(exitUsage, "config/base/limits, line 1: the file doesn't parse as json")
}

func TestCheckNeedsOnlyReadOnItsPrefixes(t *testing.T) {
	const note = "channels and layers that you may not read were not checked"
	for _, c := range []struct{ schemaPrefix, readable, line string }{
		{"app/base/", `"app/"`, "check" + gateFlags},
		{"a", `"app/"`, "check" + gateFlags},
		{"app/", `"app/base/", "app/prod/"`, "check shop config/prod --prefix app/prod/ --prune"},
	} {
		g := newGate(t)
		g.want("schema set shop "+c.schemaPrefix+" -", gateSchema, 0, "")
		g.grantApp(`{"who": ["token:app"], "may": ["read"], "keys": [`+c.readable+`]}`, "secrets/")
		g.want(c.line+asAppUser, "", 0, note)
		g.wantSilence(c.line+asAppUser, "")
		g.saveConfig(map[string]string{"prod/app.yaml": "db: {pool: 0}"})
		g.want(c.line+asAppUser, "", exitUsage, "/db/pool is less than 1")
		g.want("check shop config --prefix secrets/"+asAppUser, "", exitDenied, "")
		if got := g.want(c.line, "", exitUsage, ""); strings.Contains(got.err, note) {
			t.Errorf("%s as the admin printed %q, want no note", c.line, got.err)
		}
	}
}

func TestCheckFailsForADeclaredLayerThatItCannotRead(t *testing.T) {
	g := newGate(t)
	manifests := shopResource("ConfigSet", `prefix: app/prod/, data: {app.yaml: "db: {pool: 1}"}`) +
		shopResource("ConfigChannel", "layers: [shared/, app/prod/]")
	const want = `use credentials that read its layer "shared/"`
	g.want("check shop -"+asAppUser, manifests, exitUsage, want)
}

func TestCheckSeesChannelsWithoutARuleInModeReport(t *testing.T) {
	g := newGate(t)
	g.want("access set shop -", `{"mode": "report"}`, 0, "")
	g.check(os.Rename("config/prod", "config/production"))
	g.wantGate(exitUsage, "would lose all its keys")
}

func TestGateValidatesManyKeysOnTheNode(t *testing.T) {
	g := newGate(t)
	g.want("schema set shop app/base/ -", gateSchema, 0, "")
	for i := range 140 {
		name := fmt.Sprintf("/%03d.yaml", i)
		g.saveConfig(map[string]string{"base" + name: gateBase, "staging" + name: "a: 1", "prod" + name: gateProd})
	}
	g.saveConfig(map[string]string{"staging/139.yaml": "db: {pool: 0}"})
	got := g.want("check"+gateFlags+asAppUser, "", exitUsage, "config/staging/139.yaml, line 1")
	if lines := strings.Count(got.out, "\n"); lines != 1 {
		t.Errorf("check printed %d problems, want 1", lines)
	}
}

// newHiddenGate is newGate with a layer in both channels that token:app may not read, so that it can't see them.
func newHiddenGate(t *testing.T) *apiFixture {
	g := newGate(t, "secrets/shop/")
	g.want("put shop secrets/shop/app.yaml -", "db: {password: x}", 0, "")
	return g
}

func TestStartCatchesAnEmptiedLayerOfAHiddenChannel(t *testing.T) {
	for from, channel := range map[string]string{"prod": "prod", "staging": "staging", "base": "prod"} {
		g := newHiddenGate(t)
		g.want("rollout start shop "+channel, "", 0, "")
		g.check(os.Rename("config/"+from, "deleted"))
		g.want("check"+gateFlags, "", exitUsage, "would lose all its keys")
		g.want("check"+gateFlags+asAppUser, "", exitOK, "channels and layers that you may not read were not checked")
		g.want("import"+gateFlags+asAppUser, "", exitOK, "1 deleted")
		g.want("rollout start shop "+channel+" --now", "", exitUsage, "would lose all its keys")
	}
}

func TestGateLetsOtherFoldersLoseAllKeys(t *testing.T) {
	g := newEnvironments(t, map[string]string{
		"base/app.yaml": gateBase, "prod/app.yaml": gateProd, "prod/old/a.yaml": "a: 1", "test/app.yaml": gateProd,
	})
	g.check(os.RemoveAll("config/prod/old"))
	g.wantGate(exitOK, "")
	g.check(os.RemoveAll("config/test"))
	// The admin sees that no channel has this folder.
	g.want("check"+gateFlags, "", exitOK, `"app/test/" would have no keys, and a render that names it would fail`)
}

func TestGateOnlyWarnsIfAHiddenLayerMayCompleteAMerge(t *testing.T) {
	g := newHiddenGate(t)
	g.want("schema set shop app/base/ -", `{"properties":{"db":{"dependentRequired":{"user":["password"]}}}}`, 0, "")
	g.saveConfig(map[string]string{"prod/app.yaml": gateProd + "  user: shop\n"})
	g.want("check"+gateFlags, "", exitOK, "valid")
	g.want("check"+gateFlags+asAppUser, "", exitOK, "warning: config/prod/app.yaml, line 1: with the overlay")
	g.want("import"+gateFlags+" --dry-run"+asAppUser, "", exitOK, "")
	g.grantApp(`{"who": ["token:app"], "may": ["read"], "keys": ["app/", "secrets/"]}`, "secrets/")
	g.want("check"+gateFlags+asAppUser, "", exitOK, "valid")
}

func TestGatePrintsNewWarningsOfAMerge(t *testing.T) {
	g := newGate(t)
	g.want("schema set shop app/base/ -", "{}", 0, "")
	for text, want := range map[string]string{
		"db: {Host: x}\n":        "config/prod/app.yaml, line 1: another source spells this field differently",
		gateProd + "cahce: null": "config/prod/app.yaml, line 3: this null has no earlier field to delete",
	} {
		g.saveConfig(map[string]string{"prod/app.yaml": text})
		g.wantGate(exitOK, "warning: "+want)
	}
	g.want("import"+gateFlags, "", 0, "")
	g.saveConfig(map[string]string{"base/app.yaml": gateBase + "debug: false\n"})
	g.wantSilence("check"+gateFlags, "")
}

func TestGateAdvisesANullOnlyWhereItHelps(t *testing.T) {
	g := newGate(t)
	g.want("schema set shop app/base/ -", `{"properties": {"cache": {"maxProperties": 1},
		"db": {"properties": {"pool": {"minimum": 1}}, "dependentRequired": {"user": ["password"]}}}}`, 0, "")
	for text, want := range map[string]bool{
		"db: {pool: 0}": false, "db: {user: a}": false, "db: {pool: 1}\ncache: {bytes: 1}": true,
	} {
		g.saveConfig(map[string]string{"prod/app.yaml": text})
		if got := g.wantGate(exitUsage, "correct the overlay"); strings.Contains(got, "to null") != want {
			t.Errorf("check of %q printed %q, want the advice of a null: %t", text, got, want)
		}
	}
}

func TestGateFailsIfAnOverlayIsRenamed(t *testing.T) {
	for _, name := range []string{"app.yml", "ap.yaml", "app.yaml.bak"} {
		g := newGate(t)
		g.check(os.Rename("config/prod/app.yaml", "config/prod/"+name))
		g.wantGate(exitUsage, "config/prod/"+name+`: the file replaces "app/prod/app.yaml"`)
		g.saveConfig(map[string]string{"prod/app.yaml": "# On purpose.\n"})
		g.wantGate(exitOK, "would have no fields left")
	}
	g := newGate(t)
	for _, layer := range []string{"base", "staging", "prod"} {
		g.check(os.Rename("config/"+layer+"/app.yaml", "config/"+layer+"/app.yml"))
	}
	g.wantGate(exitOK, "would lose that file")
}

func TestGateFailsIfARenamedBaseLeavesAnOverlayBehind(t *testing.T) {
	g := newGate(t)
	for _, renamed := range []string{"base", "prod"} {
		g.check(os.Rename("config/"+renamed+"/app.yaml", "config/"+renamed+"/app.yml"))
		g.wantGate(exitUsage, `config/base/app.yml: the file replaces "app/base/app.yaml"`)
	}
	g.saveConfig(map[string]string{"base/app.yaml": "# On purpose.\n"})
	g.wantGate(exitOK, "would have no fields left")
}
