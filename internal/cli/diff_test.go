package cli

import (
	"fmt"
	"strings"
	"testing"
)

func TestDiffOfMergedFields(t *testing.T) {
	g := newAPIFixture(t)
	for i, c := range []struct{ name, from, to, want string }{
		{"a.yaml", "l: [{id: a, v: 1}, {id: b, v: 1}]", "l: [{id: c}, {id: a, v: 1}, {id: b, v: 2}]",
			"+ /l/0: {\"id\":\"c\"}\n- /l/2/v (b): 1\n+ /l/2/v (b): 2\n"},
		{"a.json", `["a", "b", "c", "d"]`, `["d", "a", "c"]`, "~ /0: moved from /3\n- /1: \"b\"\n"},
		{"a.toml", "[[s]]\nv = [1, 2]", "[[s]]\nv = [1, 3]", "- /s/0/v/1: 2\n+ /s/0/v/1: 3\n"},
		{"a.properties", "l[0]=a\nl[1]=b", "l[0]=a", "- /l/1: \"b\"\n"},
		{"a.yaml", "s: |\n 1\n 2\n", "s: |\n 1\n 3\n", "~ /s:\n  1\n- 2\n+ 3\n"},
		{"a.yaml", "a: {b: 1}", "a: 2", "- /a/b: 1\n+ /a: 2\n"},

		// These values are equal in JSON, but not to every program.
		{"a.yaml", "a: [no]\nb: 0755", "a: ['no']\nb: 493", "- /a/0: no\n+ /a/0: \"no\"\n- /b: \"0755\"\n+ /b: 493\n"},
		{"a.toml", "d = 2020-01-01", "d = '2020-01-01'", "- /d: 2020-01-01\n+ /d: \"2020-01-01\"\n"},
		{"a.env", "A=x\nB='$C'", "A=\"x\"\nB=\"$C\"", "- /A: x\n+ /A: \"x\"\n- /B: '$C'\n+ /B: \"$C\"\n"},
		{"a.env", "A=1\n", "A=1\r\n", "~ the file is dotenv with CRLF, was dotenv\n"},
		{"a.yaml", "m: {a: 1, b: 2}", "m: {b: 2, a: 1}", "~ /m: the fields have another order\n"},

		{"a.yaml", "a: x # c\nl: [1]", "a: 'x'\nl:\n- 1", ""},
	} {
		namespace := fmt.Sprint("case", i)
		g.want("put "+namespace+" prod/"+c.name+" -", c.from, 0, "")
		g.want("put "+namespace+" staging/"+c.name+" -", c.to, 0, "")
		if c.want != "" {
			c.want = "modified " + c.name + "\n" + c.want
		}
		g.wantOutput("diff "+namespace+" --from-layer prod/ --to-layer staging/", 0, c.want)
	}
}

func TestDiffContinuesAfterUnmergeableFile(t *testing.T) {
	g := newAPIFixture(t)
	for key, text := range map[string]string{
		"base/a.yaml": "a: 1\n---\nspring.profiles: dev\n", "prod/a.yaml": "b: 1\n", "staging/a.yaml": "b: 2\n",
		"base/b.yaml": "a: 1\n", "staging/b.yaml": "- item\n",
		"base/c.toml": "a = 1\n", "prod/c.toml": "a = password\n",
		"prod/z.yaml": "z: 1\n", "staging/z.yaml": "z: 2\n",
	} {
		g.want("put shop "+key+" - --force", text, 0, "")
	}
	const diff = "diff shop --from-layer prod/ --to-layer staging/"
	got := g.want(diff, "", exitFailure, `"a.yaml" and 2 more can't be merged`).out
	for _, want := range []string{"- b: 1\n+ b: 2\n", "+ - item\n", "- a = password\n", "- /z: 1\n+ /z: 2\n"} {
		if !strings.Contains(got, want) {
			t.Errorf("%s prints %q, want %q in it", diff, got, want)
		}
	}
	g.env["CONCLAVE_CLIENT_TOKEN_FILE"] = "admin"
	g.want("access sensitive add shop prod/c.toml", "", 0, "")
	for _, line := range []string{diff, diff + " -o json"} {
		if got := g.want(line, "", exitFailure, "hidden").out; strings.Contains(got, "password") {
			t.Errorf("%s prints %q, want no sensitive value", line, got)
		}
	}
}

func TestDiffOfReleasesWithLayers(t *testing.T) {
	g := newShop(t)
	rollOut := func(channel string) (release string) {
		g.want("rollout start shop "+channel+" --now", "", 0, "")
		_, release, _ = strings.Cut(g.want("channel get shop "+channel+" -o json", "", 0, "").out, `"stable":"`)
		release, _, _ = strings.Cut(release, `"`)
		return release
	}
	g.want("channel set shop prod --layer app/base/ --layer app/prod/", "", 0, "")
	g.want("channel set shop staging --layer app/base/ --layer app/staging/", "", 0, "")
	first := rollOut("prod")
	g.want("patch shop app/base/app.yaml - --if-match *", `{"port": 81}`, 0, "")
	g.want("patch shop app/prod/app.yaml - --if-match *", `{"proxy": "mesh"}`, 0, "")
	g.want("patch shop app/staging/app.yaml - --if-match *", `{"pool": 5}`, 0, "")
	const keys = "modified app/base/app.yaml\n  pool: 8 # per pod\n- port: 80\n+ port: 81\n" +
		"modified app/prod/app.yaml\n- proxy: edge\n+ proxy: mesh\n"
	g.wantOutput("diff shop --from-release "+first, 0, keys)
	second := rollOut("prod")
	g.wantOutput("diff shop --from-release "+first+" --to-release "+second, 0, keys)
	g.wantOutput("diff shop --from-release "+second+" --to-release "+rollOut("staging"), 0,
		"modified app.yaml\n- /pool: 8\n+ /pool: 5\n- /proxy: \"mesh\"\n")
}
