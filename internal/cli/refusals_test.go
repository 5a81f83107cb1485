package cli

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
)

func TestNestedImportKeepsItsFolderRenderable(t *testing.T) {
	g := newAPIFixture(t)
	const line = "import pay - --format nested --prefix app/"
	g.want(line, "labels: {}\n", 0, "1 created")
	g.want(line, "labels: {team: a}\n", exitUsage, "--prune")
	g.want(line+" --prune", "labels: {team: a}\n", 0, "1 deleted")
	g.want("render pay --prefix app/", "", 0, `{"labels":{"team":"a"}}`)
	g.want(line+" --force", "labels: none\n", 0, "1 created")
	g.want("log pay --count 1", "", 0, "[forced]")
}

func TestLargeImportIsRefusedBeforeItsFirstWrite(t *testing.T) {
	g := newAPIFixture(t)
	g.want("channel set pay prod --layer base/ --layer prod/", "", 0, "")
	filler := numberedLines(1500, "a")
	withFiles := func(base, prod string) string {
		return `{"key":"base/a.yaml","text":"` + base + `"}` + "\n" + filler + `{"key":"prod/a.yaml","text":"` + prod + `"}`
	}
	g.want("import pay -", withFiles("a: 1", "[b]"), exitUsage, "only one is an object")
	g.want("get pay base/a.yaml", "", exitNotFound, "")

	// Both files change their kind, which no merge between two transactions must see.
	g.want("import pay -", withFiles("a: 1", "a: 2"), 0, "1502 created")
	filler = numberedLines(1500, "b")
	g.want("import pay - --in-batches", withFiles("[a]", "[b]"), 0, "1502 changed")
}

func TestSkipSyntaxForcesNoOtherFile(t *testing.T) {
	g := newAPIFixture(t)
	g.saveConfig(fileTree{"templates/a.yaml": "a:\n{{- range .b }}\n", "b.yaml": "b: ["})
	const line = "import pay config --skip-syntax templates"
	g.want(line, "", exitUsage, `key "b.yaml"`)
	g.saveConfig(fileTree{"b.yaml": "b: []"})
	g.want(line, "", 0, "2 created")
	if got := g.want("log pay --count 1", "", 0, "").out; strings.Contains(got, "[forced]") {
		t.Errorf("the log has %q, want no mark", got)
	}
}

func TestEmptyStoreIsRebuiltFromDirectory(t *testing.T) {
	g := newAPIFixture(t)
	g.saveConfig(fileTree{
		"base/chart.yaml": "a:\n{{- range .b }}\n", "base/app.yaml": "db: {host: a}", "prod/app.yaml": "db:",
	})
	const line = "import pay config --prune --yes --skip-syntax chart.yaml"
	g.want("channel set pay prod --layer base/ --layer prod/", "", 0, "")
	g.want(line, "", exitUsage, "would lose the section /db")
	g.want(line+" --force", "", 0, "3 created")
	g.want("rollout start pay prod", "", exitUsage, "would lose the section /db")
	g.want("rollout start pay prod --force", "", 0, "completed")

	// Later commits need no force.
	g.saveConfig(fileTree{"base/app.yaml": "db: {host: b}\npool: 8"})
	g.want(line, "", 0, "1 changed")
	g.want("rollout start pay prod --now", "", 0, "completed")
}

func TestImportAndCheckPassARevert(t *testing.T) {
	for name, c := range map[string]struct{ before, after string }{
		"app.yaml": {"", "a: 1\n"}, "blocked.txt": {"", "10.0.0.1\n"}, "app.json": {`{"a": 1,}`, `{"a": 2}`},
	} {
		t.Run(name, func(t *testing.T) {
			g := newAPIFixture(t)
			commit := func(files fileTree, status int) {
				t.Helper()
				g.check(os.RemoveAll("config"))
				g.saveConfig(files)
				g.want("check"+gateFlags, "", status, "")
				g.want("import"+gateFlags+" --dry-run", "", status, "")
				g.want("import"+gateFlags, "", status, "")
			}
			commit(fileTree{name: c.before, "other": "1"}, exitOK)
			commit(fileTree{name: c.after, "other": "1", "added": "1"}, exitOK)
			commit(fileTree{name: c.after, "other": "2", "added": "1"}, exitOK)
			commit(fileTree{name: c.before, "other": "3"}, exitUsage) // No revert gives other that value.
			commit(fileTree{name: c.before}, exitUsage)
			commit(fileTree{name: c.before, "other": "2", "added": "1"}, exitUsage) // Half of the write stays.
			commit(fileTree{name: c.before, "other": "2"}, exitOK)
			if got := g.want("get shop app/"+name, "", exitOK, "").out; got != c.before {
				t.Errorf("get %s = %q, want %q", name, got, c.before)
			}

			// After two changes, the first value is a slip again.
			commit(fileTree{name: c.after}, exitOK)
			commit(fileTree{name: c.after + "\n"}, exitOK)
			commit(fileTree{name: c.before}, exitUsage)
		})
	}
}

func TestForcedStartKeepsItsReason(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay base/a --value 1", "", 0, "")
	g.want("channel set pay prod --layer base/ --layer prod/", "", 0, "")
	g.want("rollout start pay prod --force --reason 'ticket 42'", "", 0, "overridden")
	got := g.want("log pay", "", 0, "[forced] ticket 42").out
	if strings.Count(got, "[forced]") != 1 {
		t.Errorf("the log has %q, want one mark", got)
	}
}

func TestImportTakesValidYAML(t *testing.T) {
	g := newAPIFixture(t)
	g.saveConfig(fileTree{"a.yaml": "%YAML 1.2\n---\n" + `a: [::1, "x\/y", "\ud83d\ude00"]`})
	g.wantSilence("import pay config", "")
	g.want("patch pay a.yaml - --if-match '*'", `{"b": 1}`, 0, "")
	g.want("render pay --key a.yaml --format properties", "", 0, "a[0]=::1\na[1]=x/y\na[2]=\\ud83d\\ude00\nb=1\n")
}

func TestImportedPropertyIsNoFile(t *testing.T) {
	g := newAPIFixture(t)
	g.want("import pay - --format properties --prefix base/", "app.env=dev\nheaders.json=text/plain\n", 0, "2 created")
	g.want("import pay - --format nested --prefix prod/", "app.env: prod\nheaders.json: a\n", 0, "2 created")
	g.want("channel set pay prod --layer base/ --layer prod/", "", 0, "")
	g.wantSilence("put pay prod/headers.json --value b", "")
	g.want("rollout start pay prod", "", 0, "completed")
	g.want("render pay --channel prod --format properties", "", 0, "app.env=prod\nheaders.json=b\n")

	// A file of that name keeps its format.
	g.saveConfig(fileTree{"other/headers.json": "text/plain"})
	g.want("import pay config", "", exitUsage, "doesn't parse as json")
}

func TestRefusalsHideSensitiveYAML(t *testing.T) {
	g := newAPIFixture(t)
	g.want("schema set pay secret/checked.yaml -", `{"type": "object"}`, 0, "")
	const rules = `rules: [{who: [token:app], may: [read, write], keys: ["", secret/]}]`
	g.want("access set pay -", "sensitive: [secret/]\n"+rules, 0, "")
	for _, text := range []string{
		"a: *Zulu", "a: !Zulu^ 1", "a: !Zulu!x 1", "%Zulu\n---\na: 1", "Zulu: [Zulu", "a: Zulu\x01", `a: "\Zulu"`,
		"Zulu: 1\nZulu: 2",
	} {
		g.saveConfig(fileTree{"secret/a.yaml": text})
		g.want("put pay secret/stored - --type application/yaml --force"+asApp, text, 0, "")
		for line, status := range map[string]int{
			"put pay secret/a.yaml config/secret/a.yaml":               exitUsage,
			"put pay secret/a.yaml config/secret/a.yaml --dry-run":     exitUsage,
			"put pay secret/checked.yaml config/secret/a.yaml --force": exitFailure,
			"import pay config":           exitUsage,
			"check pay config":            exitUsage,
			"render pay --prefix secret/": exitFailure,
		} {
			if got := g.want(line+asApp, "", status, "line "); strings.Contains(got.out+got.err, "ulu") {
				t.Errorf("%s shows a part of %q", line, text)
			}
		}
	}
	g.want("put pay public - --type application/yaml --force", "Zulu: 1\nZulu: 2", 0, `"Zulu" appears twice`)
}

func TestPruneOfWholeNamespaceAsks(t *testing.T) {
	g := newAPIFixture(t)
	g.saveConfig(fileTree{"a": "1"})
	g.want("import pay config --prune", "", 0, "1 created") // There is nothing to prune.
	g.want("put pay other/b --value 1", "", 0, "")
	g.want("import pay config --prune", "", exitFailure, "delete other/b")
	g.want("import pay config --prune --prefix=", "", exitFailure, "pass --yes")
	g.want("import pay config --prune --dry-run", "", 0, "1 would be deleted")
	g.want("import pay config --prune --prefix other/", "", 0, "1 deleted")
	g.want("import pay config --prune", "y\n", 0, "1 deleted")
}

func TestDeleteTakesPrefixWithSeparator(t *testing.T) {
	g := newAPIFixture(t)
	g.want("import pay - --format properties", "db.host=a\ndb.pool=8\ndbx=1\n.env=a\n", 0, "4 created")
	g.want("delete pay --prefix db --yes", "", exitUsage, "end it with its separator")
	g.want("delete pay --prefix . --yes", "", exitUsage, "end it with its separator")
	g.want("delete pay --prefix db. --yes", "", 0, "2 deleted")
}

func TestLargeImportMakesOneDryRunOfLaterBatches(t *testing.T) {
	g := newAPIFixture(t)
	var dryRuns atomic.Int32
	g.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.URL.Path == "/v1/check" {
			dryRuns.Add(1)
		}
		node.ServeHTTP(w, r)
	})
	g.want("import pay -", numberedLines(2100, "a"), 0, "2100 created")
	if dryRuns.Load() != 2 {
		t.Errorf("three batches took %d dry runs, want 2", dryRuns.Load())
	}
	// A harm in the last batch keeps the first from being written.
	g.want("import shop -", numberedLines(1100, "a")+`{"key":"z.yaml","text":"["}`, exitUsage, "nothing was written")
	g.want("get shop k/0000", "", exitNotFound, "")
}

func TestRolloutStartAfterLostReply(t *testing.T) {
	for _, c := range []struct {
		isApplied       bool
		meanwhile, says string
		status, starts  int
	}{
		{false, "", "live-r6 started", exitOK, 2},
		{true, "", "live-r6 started", exitOK, 2},
		{true, "rollout withdraw pay live", "conclave rollout status pay live", exitUnknown, 1},
	} {
		g := newAPIFixture(t)
		g.want("put pay a --value 1", "", 0, "")
		g.want("channel set pay live", "", 0, "")
		g.want("rollout start pay live", "", 0, "completed")
		g.want("put pay a --value 2", "", 0, "")
		var starts atomic.Int32
		g.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, "/v1/rollouts/") {
				if starts.Add(1) == 1 {
					if c.isApplied {
						node.ServeHTTP(httptest.NewRecorder(), r)
					}
					if c.meanwhile != "" {
						g.want(c.meanwhile+" --endpoint "+g.server.URL, "", 0, "")
					}
					panic(http.ErrAbortHandler)
				}
			}
			node.ServeHTTP(w, r)
		})
		g.want("rollout start pay live --no-wait", "", c.status, c.says)
		if int(starts.Load()) != c.starts {
			t.Errorf("%+v: got %d starts", c, starts.Load())
		}
	}
}

func TestRolloutStartContinuesASlowCheck(t *testing.T) {
	for _, flag := range []string{"--no-wait", "--dry-run"} {
		g := newAPIFixture(t)
		g.want("put pay a --value 1", "", 0, "")
		g.want("channel set pay live", "", 0, "")
		// The client's own retries wait a second each, so the default timeout would end them after ten.
		const slowRounds = 30
		var starts atomic.Int32
		g.proxy(func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			isStart := r.Method == http.MethodPost && strings.HasPrefix(r.URL.Path, "/v1/rollouts/")
			if !isStart || starts.Add(1) > slowRounds {
				node.ServeHTTP(w, r)
				return
			}
			w.Header().Set("Content-Type", "application/problem+json")
			w.Header().Set("Conclave-Progress", "1")
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(503)
			io.WriteString(w, `{"code":"overloaded","outcome":"rejected","retryable":true}`)
		})
		g.want("rollout start pay live "+flag, "", exitOK, "still checking")
		if got := starts.Load(); got != slowRounds+1 {
			t.Errorf("%s: got %d requests, want %d", flag, got, slowRounds+1)
		}
	}
}

func TestCheckPredictsARenamedBaseWithoutAChannel(t *testing.T) {
	for _, overlay := range []string{"prod/app.yaml", "prod/app-prod.yaml"} {
		g := newAPIFixture(t)
		g.saveConfig(fileTree{"base/app.yaml": gateBase, overlay: gateProd})
		g.want("import"+gateFlags, "", exitOK, "")
		g.check(os.Rename("config/base/app.yaml", "config/base/shop.yaml"))
		g.want("check"+gateFlags, "", exitUsage, "rename it in all layers")
		g.want("import"+gateFlags, "", exitUsage, "rename it in all layers")
		g.check(os.Rename("config/"+overlay, "config/"+strings.Replace(overlay, "app", "shop", 1)))
		g.want("check"+gateFlags, "", exitOK, "")
		g.want("import"+gateFlags, "", exitOK, "")
	}
}
