package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func TestProbableMistakesInFilesCauseOneWarning(t *testing.T) {
	const (
		base     = "db:\n  pool: 8\n  password: dev\nproxy:\n"
		profiles = "a: 1\n---\nspring.config.activate.on-profile: prod | eu\na: 2\n"
	)
	env := fileOptions{Format: document.Env}
	for _, c := range []struct {
		sources []document.Part
		options fileOptions
		want    string
	}{
		{files("a.yaml", base, "b.yaml", "x: 1\ndb:\n#  pool: 3\n"), env,
			`key "b.yaml" line 2: a name without a value deletes`},
		{files("a.yaml", base, "b.yaml", "db:\n  pool:\n  password:\n"), env,
			`key "b.yaml" line 2: a name without a value deletes`},
		{files("a.yaml", base, "b.yaml", "db:\n  pool:\n", "c.yaml", "db:\n"), env, `key "b.yaml" (and 1 more) line 2: `},
		{files("a.yaml", base, "b.yaml", "db: {pool: null, password: ~}\nproxy:\n"), env, ""},
		{files("a.yaml", base, "b.yaml", "x: 1\nnew:\n"), env,
			`key "b.yaml" line 2: this null has no earlier field to delete`},
		{files("a.yaml", base, "b.json", `{"db": null}`), env, ""},

		{files(".env", "A=1\nCOLOR=#fff\nB=a#b\n"), env, `key ".env" line 2: # stays in the value, but Node.js`},
		{files(".env", `DIR="C:\temp"`), env, `key ".env" line 1: \n, \t`},
		{files(".env", "URL=${HOST}/x"), env, `key ".env" line 1: $NAME is stored as written`},
		{files(".env", "COLOR='#fff' # white\n"), env, ""},
		{files(".env", "COLOR=#fff\n", ".env.prod", "A=1"), fileOptions{}, ""}, // The program reads the same text.

		{files("a.yml", profiles), fileOptions{Profile: "prdo"}, `key "a.yml" has documents for other profiles only`},
		{files("a.yml", profiles), fileOptions{Profile: "eu"}, ""},
		{files("a.yml", profiles), fileOptions{Profile: "default"}, ""},
		{files("a.yml", profiles, "my-app-qa-1.yml", "a: 3"), fileOptions{Profile: "qa-1"}, ""},
		{files("a.yml", "spring.profiles.group.live: prod\n"+profiles), fileOptions{Profile: "live"}, ""},
		{files("a.yml", "a: 1"), fileOptions{Profile: "prod"}, ""},
	} {
		got, err := renderFile(c.sources, c.options)
		if err != nil || len(got.Warnings) != min(1, len(c.want)) ||
			!strings.HasPrefix(strings.Join(got.Warnings, ""), c.want) {
			t.Errorf("%q: got %q, %v; want %s", c.sources[len(c.sources)-1].Value, got.Warnings, err, c.want)
		}
	}
}

func TestYAMLErrorsNameTheUsualCauses(t *testing.T) {
	for text, want := range map[string]string{
		"a:\r\n\tb: 1\r\n":             "line 2: invalid YAML: a tab in the indentation; use spaces",
		"a: 1\nb:\u00a02\n":            "line 2: invalid YAML: a no-break space",
		"a: 1\n<<<<<<< HEAD\n":         "line 2: invalid YAML: a marker of a merge conflict",
		"a: 1\nv: @project.version@\n": "line 2: invalid YAML: a value that starts with @",
		"a: 1\nb: c: d\n":              "line 2: invalid YAML: mapping values are not allowed in this context; correct the file",
	} {
		if err := new(document.Workspace).CheckFile(files("a.yaml", text)[0]); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
