package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestFieldWarningsHideTheNamesOfASensitiveFile(t *testing.T) {
	for _, sensitive := range []string{"app/base/", "app/prod/"} {
		g := newEnvironments(t, fileTree{"base/app.yaml": "hunter2: true\n", "prod/app.yaml": "a: 1\n"})
		g.want("schema set shop app/base/ -", `{"additionalProperties": {"type": "boolean"}}`, exitOK, "")
		g.grantApp(`{"who": ["token:app"], "may": ["read", "write"], "keys": ["app/"]}`, sensitive)
		put := "put shop app/prod/app.yaml - --client-token-file app"
		for _, c := range []struct {
			flag, says string
			status     int
		}{
			{" --dry-run", "/* is of type", exitUsage}, {"", "/* is of type", exitUsage},
			{" --force", "a field is a string", exitOK},
		} {
			line := put + c.flag
			got := g.want(line, "hunter2: swordfish\n", c.status, c.says).err
			if strings.Contains(got, "hunter2") || strings.Contains(got, "swordfish") || !strings.Contains(got, "its schema") {
				t.Errorf("with %s sensitive, %s prints %q, want a schema warning, and no name or value", sensitive, line, got)
			}
		}
	}
}

func TestFieldWarningsIgnoreWhatTheWriterMayNotRead(t *testing.T) {
	for _, c := range []struct{ read, key, value string }{
		{"app/prod/", "app/prod/app.yaml", "host: b\ndebug: x\n"},
		{"app/base/", "app/base/app.yaml", "server: a\ndebug: true\npool: 1\n"},
		{"other/", "app/base/app.yaml", "debug: x\n"},
	} {
		g := newEnvironments(t, fileTree{"base/app.yaml": "host: a\ndebug: true\npool: 1\n", "prod/app.yaml": "host: b\n"})
		g.grantApp(fmt.Sprintf(`{"who": ["token:app"], "may": ["write"], "keys": ["app/"]},
			{"who": ["token:app"], "may": ["read"], "keys": [%q]}`, c.read), "secrets/")
		put := "put shop " + c.key + " - --type application/yaml"
		g.want(put+" --dry-run", c.value, exitOK, ": field /") // The admin reads everything.
		put += " --client-token-file app"
		for _, line := range []string{put + " --dry-run", put} {
			if got := g.want(line, c.value, exitOK, "").err; strings.Contains(got, "warning:") {
				t.Errorf("with read on %s, %s prints %q, want no warning", c.read, line, got)
			}
		}
	}
}

func TestOnlyCheckComparesTheFieldsOfALargeFile(t *testing.T) {
	large := "debug: true\n# " + strings.Repeat("x", 128<<10) + "\n"
	g := newEnvironments(t, fileTree{"base/app.yaml": large, "prod/app.yaml": "a: 1\n"})
	const put = "put shop app/prod/app.yaml - --dry-run"
	if got := g.want(put, "debug: x\n", exitOK, "").err; got != "" {
		t.Errorf("%s prints %q, want nothing", put, got)
	}
	g.saveConfig(fileTree{"prod/app.yaml": "debug: x\n"})
	g.want("check"+gateFlags, "", exitOK, "field /debug is a string")
}

// A released import sends these requests, and compares the fields itself.
func TestDryRunsOfAGoClientGetNoFieldWarningsUnasked(t *testing.T) {
	g := newEnvironments(t, fileTree{"base/app.yaml": "debug: true\n", "prod/app.yaml": "a: 1\n"})
	var warnings []string
	c, err := client.New(client.Options{
		Endpoints: []string{g.server.URL}, Token: fixtureAdminToken,
		OnWarning: func(warning string) { warnings = append(warnings, warning) },
	})
	g.check(err)
	defer c.Close()
	put := client.Operation{
		Op: client.OpPut, Key: "app/prod/app.yaml", Value: []byte("debug: x"), Type: "application/yaml",
	}
	for want, options := range []client.WarningOptions{{}, {Fields: true}} {
		warnings = nil
		ctx := client.WithWarnings(t.Context(), options)
		_, err = c.Put(ctx, "shop", put.Key, put.Value, client.PutOptions{Type: put.Type, DryRun: true})
		g.check(err)
		result, err := c.Check(ctx, client.Txn{Namespace: "shop", Then: []client.Operation{put}})
		g.check(err)
		if len(warnings) != want || len(result.Findings) != want {
			t.Errorf("%+v gets %q and %v, want %d of each", options, warnings, result.Findings, want)
		}
	}
}

func TestPatchWarnsOnceOfABrokenMerge(t *testing.T) {
	g := newEnvironments(t, fileTree{"base/ä.yaml": "pool: 1\n", "prod/ä.yaml": "pool: 2\n"})
	g.want("schema set shop app/base/ -", `{"properties": {"pool": {"maximum": 5}}}`, exitOK, "")
	line := "patch shop app/prod/ä.yaml - --if-match '*' --force"
	got := g.want(line, `{"pool": 10}`, exitOK, "").err
	if strings.Count(got, "breaks its schema") != 1 {
		t.Errorf("%s prints %q, want one warning of the schema", line, got)
	}
}

const tlsNeedsCA = `{"dependentRequired": {"tls": ["ca"]}}`

func TestImportJudgesAnOverlayByItsNewBase(t *testing.T) {
	g := newEnvironments(t, fileTree{"base/app.yaml": "a: 1\n", "prod/app.yaml": "a: 2\n"})
	g.want("schema set shop app/base/ -", tlsNeedsCA, exitOK, "")
	line := "import shop config --prefix app/"
	for base, want := range map[string]int{"a: 1\nca: x\n": 0, "a: 3\n": 1} {
		g.saveConfig(fileTree{"base/app.yaml": "a: 1\n", "prod/app.yaml": "a: 2\n"})
		g.want(line, "", exitOK, "")
		g.saveConfig(fileTree{"base/app.yaml": base, "prod/app.yaml": "a: 2\ntls: true\n"})
		got := g.want(line, "", want*exitUsage, "").err
		if strings.Contains(got, "warning:") || strings.Count(got, "breaks its schema") != want {
			t.Errorf("with the base %q, %s prints %q, want %d harms and no warning", base, line, got, want)
		}
	}
}

func TestDryRunOfImportNamesABrokenMergeOnce(t *testing.T) {
	g := newEnvironments(t, fileTree{"base/ä.yaml": "a: 1\n", "prod/ä.yaml": "a: 2\n"})
	g.want("schema set shop app/base/ -", tlsNeedsCA, exitOK, "")
	for _, base := range []string{"a: 1\n", "a: 3\n"} {
		g.saveConfig(fileTree{"base/ä.yaml": base, "prod/ä.yaml": "a: 2\ntls: true\n"})
		line := "import shop config --prefix app/ --dry-run"
		if got := g.want(line, "", exitUsage, "").err; strings.Count(got, "breaks its schema") != 1 {
			t.Errorf("with the base %q, %s prints %q, want one harm of the schema", base, line, got)
		}
	}
}

// txnOfFiles returns a transaction that puts YAML files under app/.
func txnOfFiles(files fileTree) string {
	var puts []string
	for name, value := range files {
		const put = `{"op": "put", "key": %q, "text": %q, "type": "application/yaml"}`
		puts = append(puts, fmt.Sprintf(put, "app/"+name, value))
	}
	return `{"then": [` + strings.Join(puts, ",") + `]}`
}

func TestDryRunOfTxnJudgesAnOverlayByItsNewBase(t *testing.T) {
	g := newEnvironments(t, fileTree{"base/app.yaml": "a: 1\n", "prod/app.yaml": "a: 2\n"})
	g.want("schema set shop app/base/ -", tlsNeedsCA, exitOK, "")
	for name, c := range map[string]struct {
		base string
		want int
	}{
		"broken":    {"a: 3\n", 1},
		"repaired":  {"a: 3\nca: x\n", 0},
		"too large": {"a: 3\n# " + strings.Repeat("x", 128<<10) + "\n", 1},
	} {
		txn := txnOfFiles(fileTree{"base/app.yaml": c.base, "prod/app.yaml": "a: 2\ntls: true\n"})
		for _, line := range []string{"txn shop - --dry-run", "txn shop - --dry-run --output json"} {
			got := g.want(line, txn, c.want*exitUsage, "")
			if strings.Count(got.out, "breaks its schema") != c.want || strings.Contains(got.err, "warning") {
				t.Errorf("%s: %s prints %q and %q, want %d harms on standard output only", name, line, got.out, got.err, c.want)
			}
		}
	}
}

func TestManyFieldWarningsLeaveTheOutputOfTxnAlone(t *testing.T) {
	stored, changed := fileTree{}, fileTree{}
	for i := range 51 {
		name := fmt.Sprintf("base/%d.yaml", i)
		stored[name] = "a: true\nb: true\n"
		changed[name] = "a: x\nb: x\n"
	}
	g := newEnvironments(t, stored)
	got := g.want("txn shop - --dry-run", txnOfFiles(changed), exitOK, "further field warnings were left out")
	if want := "no errors; keys to change: 51\n"; got.out != want {
		t.Errorf("txn --dry-run prints %q, want %q", got.out, want)
	}
}

func TestOnlyPutSuggestsAPatchForAShrinkingFile(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay app.yaml -", "a: 1\n", exitOK, "")
	revision := strings.TrimSpace(g.want("put pay app.yaml -", "a: 1\nb: 2\nc: 3\n", exitOK, "").out)
	for line, want := range map[string]bool{
		"put pay app.yaml -": true, "revert pay " + revision: false,
		`patch pay app.yaml --if-match '*' --value '{"b":null,"c":null}'`: false,
	} {
		got := g.want(line+" --dry-run", "a: 1\n", exitOK, "shrinks from 3 fields to 1").err
		if strings.Contains(got, "patch") != want || strings.Contains(got, "restore") {
			t.Errorf("%s prints %q, want no advice to restore, and advice to patch: %t", line, got, want)
		}
	}
}

func TestCheckTakesNoRespelledSectionForLost(t *testing.T) {
	for name, want := range map[string]bool{"application.yaml": false, "applications.yaml": true} {
		g := newEnvironments(t, fileTree{"base/" + name: "db:\n  maxSize: 3\n", "prod/a.txt": "a", "staging/a.txt": "a"})
		g.saveConfig(fileTree{"base/" + name: "db.max-size: 3\n"})
		if got := g.want("check"+gateFlags, "", exitOK, "").err; strings.Contains(got, "lose the section /db") != want {
			t.Errorf("check of a respelled %s prints %q, want a warning of the section: %t", name, got, want)
		}
	}
}

// In the files of .NET and Spring Boot, an overlay still overrides a field whose name has another case.
func TestPutWarnsOfARespelledFieldInFilesOfOneName(t *testing.T) {
	for name, want := range map[string]bool{"appsettings.json": false, "application.yaml": false, "app.yaml": true} {
		g := newEnvironments(t, fileTree{"base/" + name: `{"Db": {"Url": 1}}`, "prod/" + name: `{"Db": {"Url": 2}}`})
		got := g.want("put shop app/base/"+name+" -", `{"Db": {"URL": 1}}`, exitOK, "").err
		if strings.Contains(got, "field /Db/Url has left the base") != want {
			t.Errorf("put of a respelled %s prints %q, want a warning of the field: %t", name, got, want)
		}
	}
}
