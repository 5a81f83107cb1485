package commits

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
)

// RandomChange returns the files of base/, staging/ and prod/ after one or two edits, which may harm their readers.
func RandomChange(r *rand.Rand, files map[string]string, step int) map[string]string {
	next := maps.Clone(files)
	for range 1 + r.IntN(2) {
		randomEdit(r, next)
	}
	next["base/step"] = fmt.Sprint(step) // No rule refuses the values of the previous release.
	return next
}

// randomEdit makes one edit that a person or a broken tool might make to layered files.
func randomEdit(r *rand.Rand, files map[string]string) {
	pick := func(options ...string) string { return options[r.IntN(len(options))] }
	layer := pick("base/", "staging/", "prod/", "prod/")
	name := pick("app.yaml", "app.yaml", "app.yml", "db.yaml", "app-prod.yaml", "app-prd.yaml", "b.json", ".env")
	old := pick(slices.Sorted(maps.Keys(files))...)
	texts := []string{
		"db: {pool: 2}\n", "db: {pool: 0}\n", "db: {host: a, pool: 3}\nhosts: [a]\n", "db:\n", "hosts:\n", "db: null\n",
		"db: {pool: '${POOL}'}\n", "cache: {size: 2}\n", "# nothing\n", "", "null\n", "[a]\n", "db: [\n",
	}
	switch {
	case strings.HasSuffix(name, ".json"):
		texts = []string{`{"a": 1}`, `{"b": {"c": 2}}`, `{"a": 1,}`, `null`, `[1]`, `{"a":`, ``}
	case name == ".env":
		texts = []string{"A=1\n", "B=\"2\"\n", "B=\"2\n", ""}
	}
	switch r.IntN(6) {
	case 0:
		delete(files, old)
	case 1: // A rename within a layer.
		text := files[old]
		delete(files, old)
		files[old[:strings.Index(old, "/")+1]+name] = text
	default:
		files[layer+name] = pick(texts...)
	}
}
