package layered

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the console's base-names.js")

func TestPairs(t *testing.T) {
	for keys, want := range map[string]string{
		"base/application.yml prod/application-prod.yaml": "[{[application.yml application-prod.yaml] [base/application.yml prod/application-prod.yaml] prod,eu}]",
		"base/.env eu/.env.eu prod/.env.prod":             "[{[.env .env.prod .env.eu] [base/.env prod/.env.prod eu/.env.eu] }]",
		"base/a.json prod/a.json prod/a.prod.json":        "[{[a.json a.prod.json] [base/a.json prod/a.json prod/a.prod.json] }]",
		// A render merges the overlay with its namesake in the next layer.
		"base/a.json eu/a.prod.json prod/a.prod.json": "[{[a.json a.prod.json] [base/a.json prod/a.prod.json eu/a.prod.json] }]",
		"base/default.json prod/prod.json":            "[{[default.json prod.json] [base/default.json prod/prod.json] }]",
		// The framework reads the overlay after all files of the base's name.
		"base/a.json eu/a.json prod/a.prod.json": "[{[a.json a.prod.json] [base/a.json eu/a.json prod/a.prod.json] }]",

		"base/a.json base/b.json prod/prod.json":          "[]",
		"base/a.yaml base/a.yml prod/a-prod.yaml":         "[]",
		"base/a.json base/a.prod.json prod/a.prod.json":   "[]",
		"base/nginx.conf prod/nginx.prod.conf":            "[]",
		"base/a.json prod/a.eu.json prod/a.products.json": "[]",
	} {
		if got := fmt.Sprint(Pairs([]string{"base/", "prod/", "eu/"}, strings.Fields(keys))); got != want {
			t.Errorf("Pairs(%s) = %s, want %s", keys, got, want)
		}
	}
}

func TestPairedOverlayOverridesNamesakeOfLaterLayer(t *testing.T) {
	values := map[string]document.Part{}
	for i, key := range []string{"base/application.yaml", "prod/application-prod.yaml", "eu/application.yaml"} {
		values[key] = document.Part{Key: key, Value: fmt.Append(nil, "pool: ", i+1)}
	}
	layers := []string{"base/", "prod/", "eu/"}
	sources := NewEnvironment(layers, values).WithOverlays(layers, "application.yaml")
	if got := string(MergedJSON(new(document.Workspace), sources, "prod,eu")); got != `{"pool":2}` {
		t.Errorf("the pair merges to %s, want prod's pool 2", got)
	}
}

func TestBaseFinder(t *testing.T) {
	keys := strings.Fields("app/base/db.yaml base/app/prod/db.yaml base/log.yaml common/a.json eu/a.json shared/db.yaml")
	declared := []Stack{{Layers: []string{"common/", "eu/", "live/"}}, {Layers: []string{"shared/", "app/"}}}
	exists := func(key string) bool { return slices.Contains(keys, key) }
	for key, want := range map[string]string{
		"app/prod/db.yaml":      "app/base/db.yaml false",
		"app/prod/db-prod.yaml": "app/base/db.yaml true",
		"live/a.json":           "eu/a.json common/a.json false",
		"live/a.live.json":      "common/a.json true",
		"live/log.yaml":         "base/log.yaml false",
		"cart/db.yaml":          " false",
		"app/base/log.yaml":     " false",
		"log.yaml":              " false",
	} {
		list := func(folder string) []string {
			if strings.HasSuffix(want, "false") {
				t.Errorf("Find(%q) lists %q, want no listing", key, folder)
			}
			return slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return !strings.HasPrefix(key, folder) })
		}
		finder := BaseFinder{Declared: declared, Exists: exists, List: list}
		bases, isPair := finder.Find(key)
		if got := fmt.Sprintf("%s %v", strings.Join(bases, " "), isPair); got != want {
			t.Errorf("Find(%q) = %q, want %q", key, got, want)
		}
	}
}

func TestBaseFinderAssumesSiblingBase(t *testing.T) {
	for key, want := range map[string]string{
		"app/prod/db": "app/base/db", "app/prod/eu/db": "app/base/eu/db", "app/base/db": "", "app/db": "", "web/prod/db": "",
	} {
		exists := func(key string) bool { return strings.HasPrefix(key, "app/base/") }
		finder := BaseFinder{Exists: exists}
		if got, _ := finder.Find(key); strings.Join(got, " ") != want {
			t.Errorf("Find(%q) = %q, want %q", key, got, want)
		}
	}
}

func TestConsoleHasUsualBaseNames(t *testing.T) {
	const file = "../../node/console/static/lib/base-names.js"
	want := `// Code generated from layered.UsualBaseNames by "make golden". DO NOT EDIT.` + "\n" +
		"export const BASE_NAMES = ['" + strings.Join(UsualBaseNames, "', '") + "'];\n"
	if *rewrite {
		if err := os.WriteFile(file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if got, err := os.ReadFile(file); string(got) != want {
		t.Errorf("ReadFile(%s) = %q, %v; want %q, so run make golden", file, got, err, want)
	}
}
