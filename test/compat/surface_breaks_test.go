package compat

import (
	"path/filepath"
	"strings"
	"testing"
)

// An edit replaces text. The check must then report want, or nothing if want is empty.
type edit struct{ from, to, want string }

func tryEdits(t *testing.T, text string, read func(text string, released facts) facts, edits []edit) {
	t.Helper()
	released := parseFacts(read(text, nil).String())
	for _, e := range edits {
		if !strings.Contains(text, e.from) {
			t.Fatalf("there is no %q to replace", e.from)
		}
		got := strings.Join(breaks(released, read(strings.ReplaceAll(text, e.from, e.to), released)), "\n")
		if (got == "") != (e.want == "") || !strings.Contains(got, e.want) {
			t.Errorf("%q to %q: got %q, want %q", e.from, e.to, got, e.want)
		}
	}
}

func TestCheckCatchesGoBreaksAndAllowsMoves(t *testing.T) {
	const movable = `
type Entry struct{ Key string }
func (Entry) Size() int { return 0 }
func Parse(text string) *Entry { return nil }
const Limit = 8
`
	const forwarders = `
import "example.test/m/moved"
type Entry = moved.Item
func Parse(s string) *moved.Item { return moved.Parse(s) }
const Limit = moved.Limit
`
	root := t.TempDir()
	writeFile(t, filepath.Join(root, "go.mod"), "module example.test/m\ngo 1.26\n")
	writeFile(t, filepath.Join(root, "moved/moved.go"), "package moved"+strings.ReplaceAll(movable, "Entry", "Item"))
	tryEdits(t, "package a"+movable+"type Store interface{ Get() []Entry }\n", func(text string, released facts) facts {
		writeFile(t, filepath.Join(root, "a/a.go"), text)
		if released == nil {
			return goFacts(loadExports(t, root, "./a"), nil)
		}
		return goFacts(loadExports(t, root, "./..."), released)
	}, []edit{
		{movable, forwarders, ""},
		{movable, strings.Replace(forwarders, "Entry =", "Entry", 1), "changed: a.Parse"},
		{"Key string }", "Key, New string }\nfunc (*Entry) Added() {}", ""},
		{"func Parse", "func parse", "removed: a.Parse"},
		{"text string", "text string, options ...int", "changed: a.Parse"},
		{"Key string", "Key int", "changed: a.Entry.Key"},
		{"Key string", "Key string; cache []int", "removed: a.Entry is comparable"},
		{"func (Entry)", "func (*Entry)", "removed: a.Entry.Size has a value receiver"},
		{"Get()", "Close(); Get()", "changed: a.Store"},
		{"= 8", "= 4", "changed: a.Limit"},
	})
}

func TestCheckCatchesFlagBreaksAndAllowsNewWording(t *testing.T) {
	const help = `Available Commands:
  get         Print a value

Flags:
  -o, --output FORM   the format (default text)
      --quiet         print less
`
	tryEdits(t, help, func(text string, _ facts) facts {
		f := facts{}
		for _, subcommand := range f.addHelp("tool", text) {
			f.addHelp(subcommand, "")
		}
		return f
	}, []edit{
		{"FORM   the format", "string   how to print", ""},
		{"Flags:", "Flags:\n      --new   a new flag", ""},
		{"get ", "read", "removed: tool get"},
		{"--quiet", "--silent", "removed: tool --quiet"},
		{"--quiet", "--quiet int", "changed: tool --quiet"},
		{"-o,", "   ", "removed: tool -o"},
		{"default text", "default json", "changed: tool --output default"},
	})
}

func TestCheckCatchesBreaksInDocuments(t *testing.T) {
	const schema, values = "charts/conclave/values.schema.json", "charts/conclave/values.yaml"
	for file, c := range map[string]struct {
		read  func(*testing.T, string) facts
		edits []edit
	}{
		"config/crd/conclave.dev_raftclusters.yaml": {crdFacts("raftclusters"), []edit{
			{" storageClassName:", " class:", "removed: v1.spec.storage.storageClassName"},
			{"default: 3\n", "default: 5\n", "changed: v1.spec.replicas default"},
			{"- Retain\n", "- Keep\n", `may be "Retain"`},
		}},
		schema: {chartFacts, []edit{
			{`"nameOverride":`, `"added": {}, "nameOverride":`, ""},
			{`"required": ["repository",`, `"required": ["digest", "repository",`, "changed: values.image"},
			{`"maximum": 100`, `"maximum": 50`, "changed: values.concurrency"},
		}},
		values: {chartFacts, []edit{{"keep: true", "keep: false", "changed: values.crd.keep default"}}},
		"internal/node/serving/httpapi/openapi.json": {clientPortFacts, []edit{
			{`"/v1/txn"`, `"/v1/transaction"`, "removed: /v1/txn POST"},
			{`"pruned"`, `"compacted"`, "removed: error pruned 410"},
			{`"dry-run"`, `"dryRun"`, "PUT query dry-run"},
		}},
		"docs/reference/metrics.md": {metricFacts, []edit{{"`conclave_ready`", "`conclave_up`", "removed: conclave_ready"}}},
	} {
		root := t.TempDir()
		for _, needed := range []string{schema, values, "internal/controller/raftcluster/doc.go"} {
			writeFile(t, filepath.Join(root, needed), readFile(t, "../..", needed))
		}
		tryEdits(t, readFile(t, "../..", file), func(text string, _ facts) facts {
			writeFile(t, filepath.Join(root, file), text)
			return c.read(t, root)
		}, c.edits)
	}
}
