//go:build unix

package agent

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestTheAgentWarnsOfAFileThatDoesNotParse(t *testing.T) {
	for _, c := range []struct{ key, to, template, good, broken string }{
		{"a.json", "out", "", `{"pool":8} // a comment`, `{"pool":`},
		{"a.toml", "out", "", "pool = 8\n", "pool =\n"},
		{"settings", "out.yaml", "", "a: 1\n---\nb: 2\n", "a: [\n"},
		{"", "out.json", `{"pool":{{.pool}}}`, `{"pool":"8"}`, `{"pool":"8 or 9"}`},
	} {
		o := Options{To: filepath.Join(t.TempDir(), c.to)}
		if c.key != "" {
			o.Render.Keys = client.Keys(c.key)
		} else {
			o.Template = filepath.Join(t.TempDir(), "template")
			must(t, os.WriteFile(o.Template, []byte(c.template), 0o600))
		}
		a, err := build(o)
		must(t, err)
		var log strings.Builder
		a.log = slog.New(slog.NewTextHandler(&log, nil))
		for _, text := range []string{c.good, c.broken, c.good, c.broken} {
			log.Reset()
			must(t, offer(t, a, text))
			broken := text == c.broken
			if strings.Contains(log.String(), "doesn't parse") != broken || (len(a.status.Warnings) > 0) != broken {
				t.Errorf("%q: the status has %q, and the log %s", text, a.status.Warnings, &log)
			}
		}
	}
}

func TestTheAgentWarnsOfEachBrokenFileOfATree(t *testing.T) {
	a, err := build(Options{ToDir: t.TempDir()})
	must(t, err)
	tree := &content{
		files: []client.TreeFile{
			{Path: "a.json", Bytes: []byte("{}")},
			{Path: "b/c.yaml", Bytes: []byte("a: [")},
			{Path: "d.conf", Bytes: []byte("{")},
		},
	}
	if got := a.syntaxWarnings(a.copies.source, tree); len(got) != 1 || !strings.Contains(got[0], "b/c.yaml") {
		t.Errorf("got %q", got)
	}
}

func TestSyntaxWarningsParseOnlyChangedFiles(t *testing.T) {
	a, err := build(Options{ToDir: t.TempDir()})
	must(t, err)
	warningsFor := func(first, last string) []string {
		tree := &content{files: []client.TreeFile{
			{Path: "a.yaml", Bytes: []byte(first)},
			{Path: "b.yaml", Bytes: []byte(strings.Repeat("- 1\n", 1000))},
			{Path: "c.yaml", Bytes: []byte(last)},
		}}
		defer func() { a.currentContent = tree }()
		return a.syntaxWarnings(a.copies.source, tree)
	}
	for _, c := range []struct {
		first, last string
		want        int
	}{{"[", "1", 1}, {"[", "[", 2}, {"1", "[", 1}, {"1", "1", 0}} {
		if got := warningsFor(c.first, c.last); len(got) != c.want {
			t.Errorf("%+v: got %q", c, got)
		}
	}
	if got := testing.AllocsPerRun(1, func() { warningsFor("1", "1") }); got > 100 {
		t.Errorf("unchanged files take %v allocations, as if they were parsed again", got)
	}
}

func TestSyntaxWarningsNameNoField(t *testing.T) {
	a, err := build(Options{ToDir: t.TempDir()})
	must(t, err)
	for path, text := range map[string]string{
		"a.yaml": "hunter2: a\nhunter2: b\n",
		"a.json": `{"hunter2": 1, "hunter2": 2,}`,
		"a.toml": "hunter2 = 1\nhunter2 = 2\n",
	} {
		tree := &content{files: []client.TreeFile{{Path: path, Bytes: []byte(text)}}}
		got := a.syntaxWarnings(a.copies.source, tree)
		if len(got) != 1 || !strings.Contains(got[0], "line ") || strings.Contains(got[0], "hunter2") {
			t.Errorf("syntaxWarnings(%s) = %q, want one warning with a line and without the field's name", path, got)
		}
	}
}
