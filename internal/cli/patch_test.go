package cli

import (
	"fmt"
	"strings"
	"sync"
	"testing"
)

func (g *apiFixture) wantOutput(line string, status int, want string) {
	g.t.Helper()
	if got := g.want(line, "", status, "").out; got != want {
		g.t.Errorf("%s prints %q, want %q", line, got, want)
	}
}

func TestPatchPromotesAndRemovesField(t *testing.T) {
	for name, c := range map[string]struct{ base, prod, promoted string }{
		"app.yaml":       {"db: {pool: 8}", "db:\n  host: b # c\n", "db:\n  host: b # c\n  pool: 32\n"},
		"app.toml":       {"db.pool = 8", "[db]\nhost = 'b'\n", "[db]\nhost = 'b'\npool = 32\n"},
		"app.properties": {"db.pool=8", "db.host=b\n", "db.host=b\ndb.pool=32\n"},
		"app.json": {
			`{"db":{"pool":8}}`,
			"{\n  \"db\": {\"host\": \"b\"}\n}\n", "{\n  \"db\": {\"host\": \"b\", \"pool\": 32}\n}\n",
		},
	} {
		t.Run(name, func(t *testing.T) {
			g := newAPIFixture(t)
			g.want("put shop app/base/conf/"+name+" -", c.base, 0, "")
			key := "shop app/prod/conf/" + name
			g.want("put "+key+" -", c.prod, 0, "")
			patch := "patch " + key + " - --if-match *"
			g.wantSilence(patch, `{"db": {"pool": 32}}`)
			g.wantOutput("get "+key, 0, c.promoted)
			g.want(patch, `{"db": {"pool": null}}`, 0, `the base's value of "db.pool" from "app/base/conf/`+name)
			g.wantOutput("get "+key, 0, c.prod)
			g.wantSilence(patch, `{"db": {"host": null}}`)
		})
	}
}

func TestPatchWarnings(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put shop app.yaml -", "db: {pool: 8}", 0, "")
	g.want("patch shop app.yaml - --if-match *", `{"db": {"pol": null}}`, 0, `has no field "db.pol"`)
	g.want("patch shop app.yaml - --if-match *", `{"log.level": 1}`, 0, "is not nested")
	g.want("put shop .env -", "A=1", 0, "")
	g.want("patch shop .env - --if-match *", `{"A": "x y"}`, 0, "if a shell reads the file")
}

func TestPatchWithIdempotencyKeyCanBeRepeated(t *testing.T) {
	g := newAPIFixture(t)
	revision := strings.TrimSpace(g.want("put shop a.json - --type application/json", `{"b": {"c": 1}}`, 0, "").out)
	patch := "patch shop a.json - --idempotency-key once --if-match "
	first := g.want(patch+revision, `{"b.c": 2}`, 0, "").out
	g.want(patch+revision, `{"b.c": 2}`, 0, first)
	g.wantOutput("get shop a.json", 0, `{"b": {"c": 2}}`)
	g.want(patch+"*", `{"b.c": 3}`, exitUsage, "needs a revision")
}

func TestPatchRefusesWhatWouldBreakJSON(t *testing.T) {
	const sops = `{"sops": {"mac": "ENC[AES256_GCM,data:BB]"}}`
	g := newAPIFixture(t)
	for _, c := range []struct{ file, patch, want string }{
		{`{"pool": 8}`, `[{"op": "replace", "path": "/pool", "value": 32}]`, "JSON Patch"},
		{`{"hosts": ["a"]}`, `{"hosts": {"0": "b"}}`, "send the list"},
		{sops, `{"a": 1}`, "encrypted"},
	} {
		g.want("put shop a.json - --type application/json", c.file, 0, "")
		g.want("patch shop a.json - --if-match *", c.patch, exitFailure, c.want)
		g.wantOutput("get shop a.json", 0, c.file)
	}
}

func TestPatchAppliesAllConcurrentPatches(t *testing.T) {
	const writers = 20
	for key, text := range map[string]string{"a.yaml": "k: 1\n", "a.json": "{}", "a.toml": "k = 1\n"} {
		t.Run(key, func(t *testing.T) {
			g := newAPIFixture(t)
			g.want("put shop "+key+" -", text, 0, "")
			var running sync.WaitGroup
			for i := range writers {
				running.Go(func() {
					g.want("patch shop "+key+" - --if-match * --timeout 1m", fmt.Sprintf(`{"s%d": "new"}`, i), 0, "")
				})
			}
			running.Wait()
			if got := g.want("get shop "+key, "", 0, "").out; strings.Count(got, "new") != writers {
				t.Errorf("the file is %q, want %d new fields", got, writers)
			}
		})
	}
}

func TestPatchRefusesAnIndexOfTheBasesList(t *testing.T) {
	g := newAPIFixture(t)
	for name, c := range map[string]struct{ base, prod, patch string }{
		"a.yaml":       {"hosts: [a, b]", "k: 1\n", `{"hosts": {"0": "z"}}`},
		"b.yaml":       {"db: {hosts: [{n: a}]}", "db: {k: 1}\n", `{"db": {"hosts": {"0": {"n": "z"}}}}`},
		"c.yaml":       {"hosts: [a, b]", "k: 1\n", `{"hosts[1]": "z"}`},
		"a.json":       {`{"hosts": ["a"]}`, "{}", `{"hosts": {"0": "z", "1": null}}`},
		"a.toml":       {"hosts = ['a']", "k = 1\n", `{"hosts": {"0": "z"}}`},
		"a.properties": {"hosts[0]=a", "k=1\n", `{"hosts": {"0": "z"}}`},
		"b.properties": {"db.hosts[0].n=a\ndb.hosts[1].n=b", "k=1\n", `{"db.hosts[0].n": "z"}`},
	} {
		g.want("put shop app/base/"+name+" -", c.base, 0, "")
		key := "shop app/prod/" + name
		g.want("put "+key+" -", c.prod, 0, "")
		g.want("patch "+key+" - --if-match *", c.patch, exitFailure, `is a list in "app/base/`+name)
		g.wantOutput("get "+key, 0, c.prod)
		g.wantSilence("patch "+key+" - --if-match *", `{"pages": {"404": "gone"}}`)
	}
}

func TestPatchChecksEveryEarlierLayer(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put shop base/app.yaml -", "hosts: [a, b]\npoolSize: 1\nlog.level: info\ncodes: []\n", 0, "")
	g.want("put shop prod/app.yaml -", "region: p\ncodes: {'404': a}\n", 0, "")
	g.want("put shop eu/app.yaml -", "name: eu\n", 0, "")
	g.want("channel set shop eu --layer base/ --layer prod/ --layer eu/", "", 0, "")
	const patch = "patch shop eu/app.yaml - --if-match *"
	g.want(patch, `{"hosts[0]": "z"}`, exitFailure, `is a list in "base/app.yaml"`)
	g.want(patch, `{"poolsize": 2}`, 0, `"poolsize" differs from "poolSize"`)
	g.want(patch, `{"hosts": null}`, 0, `the base's value of "hosts" from "base/app.yaml"`)
	g.want(patch, `{"region": null}`, 0, `the base's value of "region" from "prod/app.yaml"`)
	g.want(patch, `{"region": null, "hosts": null}`, 0, `the base's value of "hosts" from "base/app.yaml"`)
	g.want(patch, `{"codes": {"500": "b"}}`, 0, "")
	g.wantSilence(patch, `{"log": {"level": "debug"}}`)
	g.want("render shop --prefix base/ --overlay eu/ --key app.yaml", "", 0, "log.level: debug")
}

func TestPatchSetsAnIndexedPropertyThatHidesNoItems(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put shop base/a.properties -", "own[0]=a\nown[1]=b\n", 0, "")
	g.want("put shop prod/a.properties -", "own[0]=c\n", 0, "")
	g.wantSilence("patch shop prod/a.properties - --if-match *", `{"own[0]": "d", "new[0]": "e"}`)
	g.wantOutput("get shop prod/a.properties", 0, "own[0]=d\nnew[0]=e\n")
	g.want("put shop codes.properties -", "codes[0]=a\ncodes[404]=b\n", 0, "")
	g.wantSilence("patch shop codes.properties - --if-match *", `{"codes[500]": "c"}`)
}

func TestPatchWarnsOfAnIndexIfItCannotReadTheBase(t *testing.T) {
	g := newGate(t)
	g.grantApp(`{"who": ["token:app"], "may": ["read", "write"], "keys": ["app/prod/"]}`, "secrets/")
	const patch = "patch shop app/prod/app.yaml - --if-match *" + asAppUser
	g.wantSilence(patch, `{"db": {"pool": 3}}`)
	g.want(patch, `{"hosts": {"0": "z"}}`, 0, `can't be read; if it has a list at "hosts"`)
}

func TestPatchWarnsOfMisspelledNames(t *testing.T) {
	g := newAPIFixture(t)
	for _, c := range []struct{ name, base, prod, patch, want string }{
		{"a.yaml", "k: 1", "db: {pool: 1}", `{"Db": {"pool": 3}}`, `"Db" differs from "db"`},
		{"b.yaml", "db: {maxPool: 1}", "k: 1", `{"db": {"max-pool": 3}}`, `"db.max-pool" differs from "db.maxPool"`},
		{".env", "K=1", "DB_POOL=1", `{"db_pool": 3}`, `"db_pool" differs from "DB_POOL"`},
		{"a.properties", "db.pool=1", "k=1", `{"db_pool": 3}`, `"db_pool" differs from "db.pool"`},
		{"a.json", `{"Db": {"Pool": 1}}`, "{}", `{"Db": {"pool": 3}}`, `"Db.pool" differs from "Db.Pool"`},
		{"c.yaml", "db: {host: a}\ndb.pool: 8", "k: 1", `{"db": {"pool": 9}}`, ""},
		{"b.json", `{"db": {"pool": 8}}`, `{"db.pool": 1}`, `{"db.pool": 9}`, ""},
		{"d.yaml", "db.pool: 8", "db.pool: 1", `{"db": {"pool": 9}}`, ""},
		{"b.properties", "db.pool=8", "k=1", `{"db": {"pool": 9}}`, ""},
		{"b.env", "http_proxy=a", "HTTP_PROXY=a", `{"http_proxy": "b", "HTTP_PROXY": "b"}`, ""},
	} {
		g.want("put shop base/"+c.name+" -", c.base, 0, "")
		g.want("put shop prod/"+c.name+" -", c.prod, 0, "")
		got := g.want("patch shop prod/"+c.name+" - --if-match *", c.patch, 0, c.want).err
		if want := min(len(c.want), 1); strings.Count(got, "warning") != want {
			t.Errorf("patch of %s with %s printed %q, want %d warnings", c.name, c.patch, got, want)
		}
	}
}

func TestPatchWarnsOfAnIndexIfTheBaseOfItsPairIsTooWide(t *testing.T) {
	g := newEnvironments(t, fileTree{"base/app.yaml": "hosts: [a]\n", "prod/app-prod.yaml": "a: 1\n"})
	var lines strings.Builder
	for i := range 1000 {
		fmt.Fprintf(&lines, "k%d=1\n", i)
	}
	g.want("import shop - --format dotenv --prefix app/base/many/", lines.String(), exitOK, "")
	g.want("patch shop app/prod/app-prod.yaml - --if-match *", `{"hosts[0]": "z"}`, exitOK, `if it has a list at "hosts"`)
}
