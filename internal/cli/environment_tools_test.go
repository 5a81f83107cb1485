package cli

import (
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"
)

// newShop stores the directory "config" under app/ in the namespace shop. The base's schema
// requires a positive pool, and a port wherever there is a proxy.
func newShop(t *testing.T) *apiFixture {
	g := newAPIFixture(t)
	g.env["CONCLAVE_CLIENT_TOKEN_FILE"] = "admin"
	for layer, text := range map[string]string{
		"base": "pool: 8 # per pod\nport: 80\n", "staging": "pool: 4\n", "prod": "proxy: edge\n",
	} {
		g.check(os.MkdirAll("config/"+layer, 0o700))
		g.save("config/"+layer+"/app.yaml", text)
	}
	schema := `{"properties": {"pool": {"minimum": 1}}, "dependentRequired": {"proxy": ["port"]}}`
	g.want("schema set shop app/base/ -", schema, 0, "")
	g.want("import shop config --prefix app/", "", 0, "3 created")
	return g
}

func shopResource(kind, spec string) string {
	return fmt.Sprintf("---\n{apiVersion: conclave.dev/v1, kind: %s, metadata: {name: x}, spec: {%s}}\n", kind, spec)
}

func TestPatchFileConditions(t *testing.T) {
	g := newShop(t)
	const patch = "patch shop app/base/app.yaml - --if-match "
	revision := strings.TrimSpace(g.want(patch+"*", `{"pool": 9}`, 0, "").out)
	g.want(patch+revision+" --dry-run", `{"pool": 10}`, 0, revision)
	first := g.want(patch+revision+" --idempotency-key once", `{"pool": 11}`, 0, "").out
	g.want(patch+"*", `{"port": 81}`, 0, "")
	g.want(patch+revision+" --idempotency-key once", `{"pool": 11}`, 0, first)
	g.want(patch+revision, `{"pool": 12}`, exitChanged, "")
	g.want(patch+"*", `{"pool": 0}`, exitFailure, "/pool")
	g.want(patch+"*", `[{"pool": 13}]`, exitFailure, "conclave edit shop app/base/app.yaml")
	g.want("get shop app/base/app.yaml", "", 0, "pool: 11 # per pod\nport: 81\n")
	g.want("list shop --prefix app/base/", "", 0, "application/yaml")
}

func TestPatchFileKeepsConcurrentChanges(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put shop .env -", "A=0\nB=0\nC=0\nD=0\n", 0, "")
	var writers sync.WaitGroup
	for _, name := range "ABCD" {
		writers.Go(func() { g.want("patch shop .env - --if-match *", fmt.Sprintf(`{"%c": 1}`, name), 0, "") })
	}
	writers.Wait()
	g.want("get shop .env", "", 0, "A=1\nB=1\nC=1\nD=1\n")
}

func TestCheckAndImportJudgeTheWholeInput(t *testing.T) {
	for _, verb := range []string{"check", "import"} {
		t.Run(verb, func(t *testing.T) {
			g := newShop(t)
			g.want("channel set shop prod --layer app/base/ --layer app/prod/", "", 0, "")
			line := verb + " shop config --prefix app/"
			for text, want := range map[string]string{"pool: 0": "/pool", "- a list": "its merge with"} {
				g.save("config/prod/app.yaml", text)
				g.want(line, "", exitUsage, want)
			}
			// A new base breaks the stored overlay, unless the input replaces that too.
			g.save("config/base/app.yaml", "pool: 8")
			g.want(verb+" shop config/base --prefix app/base/", "", exitUsage, `"app/prod/app.yaml"`)
			g.want("render shop --prefix app/base/ --overlay app/prod/", "", 0, `{"pool":8,"port":80,"proxy":"edge"}`)
			g.save("config/prod/app.yaml", "{proxy: edge, port: 443}")
			g.want(line, "", 0, "")
		})
	}
}

func TestCheckIgnoresPrunedAndUntouchedOverlays(t *testing.T) {
	g := newShop(t)
	g.want("put shop app/old/app.yaml - --force", "pool: 0", 0, "")
	g.want("check shop config/prod --prefix app/prod/", "", 0, "valid")
	g.want("check shop -", shopResource("ConfigSet", `prefix: app/, data: {base/app.yaml: "a: 1"}`), 0, "valid")
	g.want("check shop config --prefix app/", "", 0, `warning: key "app/old/app.yaml"`)
	g.want("import shop config --prefix app/ --prune", "", 0, "1 deleted")
}

func TestCheckUsesDeclaredLayers(t *testing.T) {
	g := newShop(t)
	set := shopResource("ConfigSet", `prefix: eu/, data: {app.yaml: "port: null"}`)
	channel := shopResource("ConfigChannel", "layers: [app/base/, app/prod/, eu/]")
	export := shopResource("ConfigExport", "source: {prefix: app/base/, overlays: [app/prod/, eu/]}")
	g.want("check shop -", set, 0, "valid")
	g.want("check shop -", set+channel, exitUsage, "eu/app.yaml")
	g.want("check shop -", set+export, exitUsage, "eu/app.yaml")
	g.want("channel set shop eu --layer app/base/ --layer app/prod/ --layer eu/", "", 0, "")
	g.want("check shop -", set, exitUsage, "eu/app.yaml")
}

func TestCheckPlainTextOverlay(t *testing.T) {
	g := newShop(t)
	g.want("schema set shop app/base/size -", `{"type": "integer"}`, 0, "")
	g.want("put shop app/base/size - --type application/json", "1", 0, "")
	g.save("config/prod/size", "large")
	g.want("check shop config --prefix app/", "", exitUsage, `key "app/base/size" breaks its schema`)
}

func TestCheckWithFewPermissions(t *testing.T) {
	g := newShop(t)
	const asApp = " --client-token-file app"
	const importStaging = "import shop config/staging --prefix app/staging/" + asApp
	g.save("config/staging/app.yaml", "pool: 0")
	g.want("access set shop -", `{"mode": "enforced", "rules": [
		{"who": ["token:app"], "may": ["read"], "keys": [""]}]}`, 0, "")
	g.want("check shop config --prefix app/"+asApp, "", exitUsage, "/pool")
	g.want("schema set shop app/base/ -"+asApp, "{}", exitDenied, "")

	g.want("access set shop -", `{"mode": "enforced", "rules": [
		{"who": ["token:app"], "may": ["read"], "keys": ["app/base/"]},
		{"who": ["token:app"], "may": ["read", "write"], "keys": ["app/staging/"]}]}`, 0, "")
	g.want(importStaging, "", exitUsage, "/pool")
	g.save("config/staging/app.yaml", "pool: 1")
	g.want(importStaging, "", 0, "1 changed")
}

func TestCheckFindsUnknownFields(t *testing.T) {
	g := &apiFixture{t: t}
	set := shopResource("ConfigSet", "prefix: a/, data: {a: b}")
	for _, c := range []struct{ kind, spec, want string }{
		{"ConfigChannel", "layer: [a/]", `ConfigChannel x: spec has the unknown field "layer"`},
		{"ConfigChannel", "checks: [{name: a}, {querry: b}]", `spec.checks has the unknown field "querry"`},
		{"ConfigExport", "source: {<<: {overlay: [a/]}}", `spec.source has the unknown field "overlay"`},
		{"ConfigExport", "}, rollout: {", `the manifest has the unknown field "rollout"`},
		{"ConfigSet", "cluster: {Name: a}", `spec.cluster has the unknown field "Name"`},
	} {
		g.want("check shop - --syntax-only", shopResource(c.kind, c.spec), exitUsage, c.want)
		g.want("check shop - --syntax-only", set+shopResource(c.kind, c.spec), exitUsage, c.want)
	}
}

func TestImportPrintsRepairForMediaType(t *testing.T) {
	g := newShop(t)
	g.env["EDITOR"] = "true"
	for _, wrong := range []string{"application/json", "text/plain"} {
		g.want("put shop app/prod/app.yaml config/prod/app.yaml --force --type "+wrong, "", 0, "")
		warnings := g.want("import shop config --prefix app/", "", 0, "keeps its media type "+wrong).err
		_, repair, _ := strings.Cut(warnings, "editor: conclave ")
		repair, _, _ = strings.Cut(repair, "\n")
		g.want(repair, "", 0, "")
		if got := g.want("import shop config --prefix app/", "", 0, "3 the same").err; got != "" {
			t.Errorf("after %q, import warns %q, want no warning", repair, got)
		}
	}
}

func TestDiffEnvironments(t *testing.T) {
	g := newShop(t)
	wantDiff := func(flags, want string) {
		t.Helper()
		if got := g.want("diff shop "+flags, "", 0, "").out; got != want {
			t.Errorf("diff %s = %q, want %q", flags, got, want)
		}
	}
	const layers = "--from-layer app/prod --to-layer app/staging/"
	const fields = "modified app.yaml\n- /pool: 8\n+ /pool: 4\n- /proxy: \"edge\"\n"
	wantDiff(layers, fields)
	g.want("diff shop -o json "+layers, "", 0, `{"field":"/pool","before":8,"after":4}`)
	g.want("diff shop --from-layer app/prod/", "", exitUsage, "--to-layer")
	g.want("diff shop --from 1 --to-layer app/prod/", "", exitUsage, "can't be combined")
	g.want("diff shop --from-layer app/asia/ --to-layer app/prod/", "", 0, `layer "app/asia/" has no keys`)

	g.want("channel set shop prod --layer app/base/ --layer app/prod/", "", 0, "")
	g.want("channel set shop staging --prefix app/", "", 0, "")
	const channels = "--from-channel prod --to-channel staging"
	g.want("diff shop "+channels, "", exitFailure, "no stable release")
	g.want("rollout start shop prod", "", 0, "")
	g.want("rollout start shop staging", "", 0, "")
	g.want("put shop app/prod/motd --value hello", "", 0, "")
	g.want("diff shop "+channels, "", exitFailure, "--to-layer")
	wantDiff(channels+" --to-layer app/staging/", fields)
	wantDiff("--from-channel prod --to-layer app/prod/", "created motd\n+ hello\n")

	g.want("access sensitive add shop app/prod/", "", 0, "")
	wantDiff(layers, "modified app.yaml\n  hidden; --reveal shows it\ndeleted motd\n  hidden; --reveal shows it\n")
	wantDiff("--from-channel prod --to-layer app/staging/ -o json",
		`{"key":"app.yaml","change":"modified","hidden":true}`+"\n")
	wantDiff(layers+" --reveal", fields+"deleted motd\n- hello\n")
}

func TestPatchRefusesABrokenMerge(t *testing.T) {
	g := newShop(t)
	g.want("put shop app/base/app.json - --type application/json", `{"pool": 8}`, 0, "")
	g.want("put shop app/staging/app.json - --type application/json", `{"pool": 4}`, 0, "")
	g.want("access set shop -", `{"mode": "enforced", "rules": [
		{"who": ["token:app"], "may": ["read"], "keys": ["app/base/"]},
		{"who": ["token:app"], "may": ["read", "write"], "keys": ["app/staging/"]}]}`, 0, "")
	for _, name := range []string{"app.yaml", "app.json"} {
		line := "patch shop app/staging/" + name + " - --if-match * --client-token-file app"
		g.want(line, `{"pool": -1}`, exitUsage, "breaks its schema after the merge: /pool")
		g.wantSilence(line, `{"pool": 1}`)
	}
}

func TestCheckWarnsOfMisspellings(t *testing.T) {
	g := newShop(t)
	g.wantSilence("check shop config --prefix app/", "")
	g.wantSilence("check shop config/prod --prefix app/prod/", "")
	g.want("check shop config", "", 0, "no schema of namespace shop applies")
	g.want("check shpo config --prefix app/", "", 0, "no schema of namespace shpo applies")
	g.save("config/prod/app.yml", "pool: 0")
	g.want("check shop config --prefix app/", "", 0, `no schema applies to key "app/prod/app.yml"`)

	set := shopResource("ConfigSet", `prefix: app/prod/, data: {app.yaml: "pool: 1"}`)
	channel := shopResource("ConfigChannel", "layers: [app/base/, app/prd/]")
	g.want("check shop -", set+channel, exitUsage, `layer "app/prd/" has no keys`)
}

func TestCheckValidatesOnlyWholeStacks(t *testing.T) {
	g := newShop(t)
	g.want("channel set shop eu --layer app/base/ --layer app/prod/ --layer app/eu/", "", 0, "")
	g.save("config/prod/app.yaml", "pool: 0")
	const line = "check shop config --prefix app/"
	g.want(line, "", exitUsage, "/pool")
	g.want("put shop app/eu/app.yaml -", "pool: 2", 0, "")
	g.wantSilence(line, "")
	g.want("channel set shop prod --layer app/base/ --layer app/prod/", "", 0, "")
	g.want(line, "", exitUsage, "/pool")
}
