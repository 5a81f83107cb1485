package cli

import (
	"maps"
	"strings"
	"testing"
)

// fileChange is an edit of a repository, and the warning that it causes. An empty warning stands for none.
type fileChange struct {
	name          string
	before, after fileTree
	warning       string
}

const (
	valuesBase = "db:\n  host: a\n  debug: true\n  none: {}\nhosts: [a]\nversion: \"1.9\"\nport: ${PORT}\n"
	valuesProd = "db:\n  host: b\n"
)

func editProd(text, warning string) fileChange {
	return fileChange{name: text, after: fileTree{"prod/app.yaml": text}, warning: warning}
}

func editBase(old, replacement, warning string) fileChange {
	text := strings.Replace(valuesBase, old, replacement, 1)
	return fileChange{name: replacement, after: fileTree{"base/app.yaml": text}, warning: warning}
}

var fileChanges = []fileChange{
	editProd("db:\n  - host: b\n", "app.yaml, line 1: field /db is a list, but overrides an object"),
	editProd("db:\n  host=b\n", "field /db is a string, but overrides an object"),
	editProd(valuesProd+"hosts: b\n", "config/prod/app.yaml, line 3: field /hosts is a string, but overrides a list"),
	editProd(valuesProd+"  debug: \"false\"\n", "field /db/debug is a string, but overrides a boolean"),
	editProd(valuesProd+"version: ~\n", "field /version is null, so the merged file lacks it"),
	editProd(valuesProd+"hosts: ~\n", ""),
	editProd("db: null\n", ""),
	editProd(valuesProd+"  debug: ${DEBUG}\n  none: x\nversion: 2\n", ""),
	editBase(`"1.9"`, "1.10", "line 6: field /version changes from a string to a number; quote it"),
	editBase(`"1.9"`, "1.9", ""),
	editBase("host: a", "host: 1234567", "field /db/host changes from a string to a number"),
	{name: "amount", before: fileTree{"base/n.yaml": "a: 800m\nb: '1'\n"}, after: fileTree{"base/n.yaml": "a: 2\nb: 2\n"}},
	{
		name:   "version that reads differently",
		before: fileTree{"base/n.yaml": "v: '1.10'\n"}, after: fileTree{"base/n.yaml": "v: 1.10\n"},
		warning: "field /v changes from a string",
	},
	editBase("true", `"true"`, "field /db/debug changes from a boolean to a string"),
	editBase("${PORT}", "80", ""),
	editBase("true", "null", ""),
	editBase("host: a", "server: a", "config/prod/app.yaml, line 2: field /db/host has left the base"),
	editBase("db:", "database:", "config/prod/app.yaml, line 1: field /db has left the base"),
	editBase("debug", "verbose", ""),
	{
		name:   "overlay only adds to a lost section",
		before: fileTree{"base/l.yaml": "a: 1\nlog: {file: x}\n", "prod/l.yaml": "log: {level: y}\n"},
		after:  fileTree{"base/l.yaml": "a: 1\n"},
	},
	{
		name: "rename in all layers",
		after: fileTree{
			"base/app.yaml": strings.Replace(valuesBase, "host:", "server:", 1), "prod/app.yaml": "db:\n  server: b\n",
		},
	},
	{
		name:   "overlay takes the kind of its base",
		before: fileTree{"base/n.yaml": "n: 1\n", "prod/n.yaml": "n: \"2\"\n"}, after: fileTree{"prod/n.yaml": "n: 2\n"},
	},
	{
		name:   "one wrong kind after another",
		before: fileTree{"prod/app.yaml": "db: [a]\n"}, after: fileTree{"prod/app.yaml": "db: a\n"},
		warning: "field /db is a string, but overrides an object",
	},
	{
		name:   "renamed variable",
		before: fileTree{"base/.env": "A=1\nB=1\n", "prod/.env": "A=2\n"}, after: fileTree{"base/.env": "C=1\nB=1\n"},
		warning: "field A has left the base",
	},
	{
		name:   "renamed field of a pair",
		before: fileTree{"base/s.json": `{"a":1}`, "prod/s.Prod.json": `{"a":2}`}, after: fileTree{"base/s.json": `{"b":1}`},
		warning: "s.Prod.json, line 1: field /a has left the base",
	},
	{name: "null in a pair", after: fileTree{"prod/app-prod.yaml": "version: ~\n"}},
	{name: "empty overlay", after: fileTree{"staging/app.yaml": ""}, warning: "app.yaml: the file is new and empty"},
	{name: "empty pair", after: fileTree{"prod/app-prod.yml": "\n"}},
	{name: "empty text", after: fileTree{"base/motd.json": "1", "staging/note": ""}},
	{name: "overlay with a comment", after: fileTree{"staging/app.yaml": "# As the base.\n"}},
}

func TestCheckAndImportWarnOfAChangeOnce(t *testing.T) {
	for _, c := range fileChanges {
		t.Run(c.name, func(t *testing.T) {
			files := fileTree{"base/app.yaml": valuesBase, "prod/app.yaml": valuesProd, "staging/other.yaml": "a: 1\n"}
			maps.Copy(files, c.before)
			g := newEnvironments(t, files)
			g.saveConfig(c.after)
			for _, line := range []string{"check" + gateFlags, "import shop config --prefix app/"} {
				got := warningsOfFiles(g.want(line, "", exitOK, c.warning).err)
				if want := min(len(c.warning), 1); len(got) != want {
					t.Errorf("%s warns %q, want %d warnings", line, got, want)
				}
			}
			g.saveConfig(fileTree{"base/app.yaml": files.with(c.after)["base/app.yaml"] + "later: 1\n"})
			if got := warningsOfFiles(g.want("check"+gateFlags, "", exitOK, "").err); len(got) > 0 {
				t.Errorf("the next check warns %q, want nothing", got)
			}
		})
	}
}

// with returns a copy of the tree with some files replaced.
func (r fileTree) with(files fileTree) fileTree {
	changed := maps.Clone(r)
	maps.Copy(changed, files)
	return changed
}

// warningsOfFiles returns the warnings that name a file, except those about a lost section.
func warningsOfFiles(stderr string) (warnings []string) {
	for line := range strings.Lines(stderr) {
		if strings.HasPrefix(line, "warning: config/") && !strings.Contains(line, "section") {
			warnings = append(warnings, line)
		}
	}
	return warnings
}

func TestCheckHidesTheChangedFieldOfASensitiveFile(t *testing.T) {
	g := newEnvironments(t, fileTree{"base/app.yaml": "hunter2: true\n", "prod/app.yaml": "a: 1\n"})
	g.grantApp(`{"who": ["token:app"], "may": ["read"], "keys": ["app/"]}`, "app/prod/")
	g.saveConfig(fileTree{"prod/app.yaml": "hunter2: x\n"})
	if got := g.want("check"+gateFlags, "", exitOK, "a field is a string").err; strings.Contains(got, "hunter2") {
		t.Errorf("check prints %q, want no name of a field", got)
	}
}

func TestGateValidatesAnOverlayNamedForItsLayer(t *testing.T) {
	const (
		schema     = `{"required":["name"],"properties":{"pool":{"maximum":50},"hosts":{"minItems":1}}}`
		base       = `{"name": "a", "pool": 4, "hosts": ["a"]}`
		devProfile = "\n---\nspring.config.activate.on-profile: dev\npool: 1"
		fails      = "/pool is more than 50"
	)
	for _, c := range []struct {
		files  fileTree
		status int
		says   string
	}{
		{fileTree{"base/appsettings.json": base, "prod/appsettings.Prod.json": `{"pool": 800}`}, exitUsage, fails},
		{fileTree{"base/settings.yml": base, "prod/settings/prod.yaml": "pool: 800"}, exitUsage, fails},
		{fileTree{"base/default.json": base, "prod/prod.json": `{"pool": 800}`}, exitUsage, fails},
		{fileTree{"base/a.yml": base + devProfile, "prod/a-prod.yml": "pool: 800"}, exitUsage, fails},
		{fileTree{"base/a.json": base, "prod/a.json": `{"pool": 8}`, "prod/a.prod.json": `{"pool": 800}`}, exitUsage, fails},
		{fileTree{"base/a.json": base, "prod/a.prod.json": `{"pool": 8}`}, exitOK, ""},
		// Frameworks disagree on lists and nulls.
		{fileTree{"base/a.json": base, "prod/a.prod.json": `{"hosts": []}`}, exitOK, "breaks its schema"},
		{fileTree{"base/a.json": base, "prod/a.prod.json": `{"name": null}`}, exitOK, "breaks its schema"},
		// These have no pair.
		{fileTree{"base/a.json": base, "prod/a.example.json": `{"pool": 800}`}, exitOK, "check its name"},
		{fileTree{"base/a.json": base, "base/b.json": base, "prod/prod.json": `{"pool": 800}`}, exitOK, "check its name"},
		{fileTree{"base/a.yml": base, "base/a.yaml": base, "prod/a-prod.yml": "pool: 800"}, exitOK, "check its name"},
	} {
		g := newEnvironments(t, fileTree{"README": "No layer has keys yet."})
		g.want("schema set shop app/base/ -", schema, exitOK, "")
		g.saveConfig(c.files)
		if got := g.wantGate(c.status, c.says); c.says == "" && strings.Contains(got, `"app/prod/`) {
			t.Errorf("check of %q prints %q, want no finding", c.files, got)
		}
	}
}

func TestGateOnlyWarnsOfAStoredPairsViolation(t *testing.T) {
	g := newEnvironments(t, fileTree{"base/a.json": `{"port": 80, "n": 1}`, "prod/a.prod.json": `{"port": "8080"}`})
	g.want("schema set shop app/base/ -", `{"additionalProperties":{"type":"integer"}}`, exitOK, "")
	g.wantGate(exitOK, "breaks its schema")
	g.saveConfig(fileTree{"prod/a.prod.json": `{"port": "8080", "n": 2}`})
	g.wantGate(exitOK, "breaks its schema")
	g.saveConfig(fileTree{"prod/a.prod.json": `{"port": "8080", "n": "x"}`})
	g.wantGate(exitUsage, "/n ")
}

func TestChannelSetWarnsBeforeTheFirstRollout(t *testing.T) {
	g := newLayeredStore(t)
	g.want("channel set pay eu --layer app/base/ --layer app/asia/", "", exitOK, `layer "app/asia/" has no keys`)
	g.want("channel set pay eu --layer app/prod/ --layer app/base/", "", exitOK, `layer "app/base/" is last`)
	g.want("channel get pay eu", "", exitOK, `layer "app/base/" is last`)
	g.want("rollout start pay eu --dry-run", "", exitUsage, `layer "app/base/" is last`)
	g.want("put pay app/eu/host --value db.eu", "", exitOK, "")
	if got := g.want("channel set pay eu --layer app/base/ --layer app/eu/", "", exitOK, "").err; got != "" {
		t.Errorf("the correction prints %q, want no warning", got)
	}
}
