package cli

import (
	"os"
	"strings"
	"testing"
)

// wantSilence runs a command that must succeed without a warning.
func (g *apiFixture) wantSilence(line, in string) {
	g.t.Helper()
	if got := g.want(line, in, 0, ""); strings.Contains(got.err, "warning") {
		g.t.Errorf("%s printed %q, want no warning", line, got.err)
	}
}

// wantOnlyNewKeysWarned is wantSilence, except that check may say that no schema applies to a new namespace.
func (g *apiFixture) wantOnlyNewKeysWarned(line string) {
	g.t.Helper()
	if got := g.want(line, "", 0, "").err; strings.Count(got, "warning") > strings.Count(got, "warning: no schema of") {
		g.t.Errorf("%s printed %q, want no other warning", line, got)
	}
}

func TestValidFilesPassEveryCheck(t *testing.T) {
	g := newAPIFixture(t)
	g.check(os.Mkdir("dir", 0o700))
	for name, text := range map[string]string{
		"tags.yaml":        "rules: !include rules.yaml\nlimit: .inf\n",
		"words.yaml":       "on: push\nbecome: yes\nsince: 2020-01-01\nat: 12:30\nsize: 1_000\n",
		"appsettings.json": "\ufeff{\"a\": 1, // why\n}",
		"empty.yaml":       "",
	} {
		g.save("dir/"+name, text)
		g.wantSilence("put one "+name+" dir/"+name+" --dry-run", "")
		g.wantSilence("put one "+name+" dir/"+name, "")
	}
	for _, line := range []string{"check all dir", "import all dir --dry-run", "import all dir"} {
		g.wantOnlyNewKeysWarned(line)
	}
	g.wantSilence("check all dir", "")
	g.want("render all --key words.yaml --format json", "", 0, "line 2: YAML readers disagree")
	g.want("put all words.yaml -", strings.Repeat("- no\n", 30)+"- 0755\n",
		exitOK, "line 31: an unquoted number")
	g.want("put all words.yaml -", "a:\n\u00a0\u00a0b: 1\n", exitUsage, "no-break space")
}

func TestSkipSyntaxExemptsOnlyTheFilesThatMatch(t *testing.T) {
	g := newAPIFixture(t)
	g.check(os.MkdirAll("dir/web/templates", 0o700))
	g.save("dir/web/templates/a.yaml", "a:\n{{- range .b }}\n")
	for _, line := range []string{"check pay dir", "import pay dir --dry-run", "import pay dir"} {
		g.want(line, "", exitUsage, "name it in --skip-syntax")
		g.want(line+" --skip-syntax temp", "", exitUsage, "name it in --skip-syntax")
		g.want(line+" --skip-syntax [", "", exitUsage, "as in a shell")
		for _, pattern := range []string{"templates", "./web/templates/", "*.yaml", "**/templates/**", "dir/web/*/a.yaml"} {
			g.wantOnlyNewKeysWarned(line + " --skip-syntax " + pattern)
		}
	}
	g.want("get pay web/templates/a.yaml", "", 0, "range")
}

func TestSkipSyntaxKeepsLetterCase(t *testing.T) {
	g := newAPIFixture(t)
	g.check(os.MkdirAll("dir/Templates", 0o700))
	g.save("dir/Templates/a.yaml", "a:\n{{- range .b }}\n")
	g.wantOnlyNewKeysWarned("check pay dir --skip-syntax Templates")
	g.want("check pay dir --skip-syntax templates", "", exitUsage, "looks like a template")
}

func TestAnEmptiedFileIsNamedToWritersAndReaders(t *testing.T) {
	g := newAPIFixture(t)
	g.check(os.MkdirAll("dir/prod", 0o700))
	g.save("dir/prod/a.yaml", "")
	g.wantSilence("put pay base/a.yaml - --type application/yaml", "db: dev")
	g.wantSilence("put pay prod/a.yaml - --type application/yaml", "db: prod")
	for _, line := range []string{
		"put pay prod/a.yaml -", "put pay prod/a.yaml - --dry-run", "import pay dir", "check pay dir",
	} {
		g.want(line, "\n", exitUsage, "the file would be empty")
	}
	g.want("txn pay -", `{"then":[{"op":"put","key":"prod/a.yaml","text":""}]}`, exitUsage, "the file would be empty")
	g.want("import pay dir --force", "", 0, `warning: overridden: key "prod/a.yaml": the file would be empty`)
	g.want("release create pay v1", "", 0, "")
	const render = "render pay --prefix base/ --overlay prod/"
	for _, flags := range []string{"", " --key a.yaml", " --format tree", " --format env", " --explain"} {
		g.want(render+flags, "", 0, `key "prod/a.yaml" had fields`)
	}
	for _, text := range []string{"{}", "# no differences", ""} {
		g.wantSilence("put pay prod/a.yaml --type application/yaml --value '"+text+"'", "")
		g.wantSilence(render+" --key a.yaml", "")
	}
	g.want(render+" --release v1", "", 0, `key "prod/a.yaml" had fields`)
}

func TestAMissingLayerIsNamedOnce(t *testing.T) {
	g := newAPIFixture(t)
	g.wantSilence("put pay base/a.json -", "{}")
	g.wantSilence("put pay other/c.json -", "{}")
	for flags, want := range map[string]string{
		"--prefix base/ --overlay typo/":                   `overlay "typo/" matches no key`,
		"--prefix base/ --overlay prod/,eu/ --format tree": "repeat overlay for each",
		"--prefix other/ --overlay base/ --key a.json":     `prefix "other/" has none of`,
		"--prefix base --key a.json --key b.json":          `key "b.json" is in no layer`,
		"--prefix base/ --overlay base/ --key a.json":      "is the base itself",
	} {
		for _, explain := range []string{"", " --explain"} {
			got := g.want("render pay --optional * "+flags+explain, "", 0, want)
			if strings.Count(got.err, "warning:") != 1 {
				t.Errorf("render %s%s printed %q, want one warning", flags, explain, got.err)
			}
		}
	}
}

func TestWriteWarnsOfBrokenFile(t *testing.T) {
	g := newAPIFixture(t)
	const encrypted = `{"a":"ENC[AES256_GCM,data:AA]","sops":{"mac":"ENC[AES256_GCM,data:BB]"}}`
	g.wantSilence("put pay a.toml -", encrypted)
	g.wantSilence("put pay a.json - --type application/json", encrypted)
	g.want("patch pay a.json - --if-match *", `{"b":1}`, exitFailure, "the file is encrypted")
	g.want("import pay - --format nested", encrypted, exitOK, "once it is split into keys")
	g.want("import pay - --format nested --profile default", "kind: A\n---\nkind: B\n", 0, "become one")
}
