package agent

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestAnEmptiedFileRemovesNoVariables(t *testing.T) {
	o := Options{
		To:     t.TempDir() + "/out",
		Render: client.RenderOptions{Keys: client.Keys("a.yaml"), Format: client.FormatEnv},
	}
	a, err := build(o)
	must(t, err)
	read := func(text string) readResult {
		return readResult{
			document: &client.Copy{Source: a.copies.source, Document: []byte(text), Keys: []int{1}, Sources: []string{"a.yaml"}},
		}
	}
	must(t, a.receive(t.Context(), read("")))
	must(t, a.receive(t.Context(), read("A='1'\n")))
	expectError(t, a.receive(t.Context(), read("")), "no longer have any field")
	expectText(t, o.To, "A='1'\n")
}

func TestAMisspelledKeyOrPrefixIsWarnedOf(t *testing.T) {
	a, err := build(Options{To: t.TempDir() + "/out", Render: client.RenderOptions{
		Prefix: "bsae/", Overlays: client.Overlay("prod/"), Keys: client.Keys("app.json", "app.Prodution.json"),
	}})
	must(t, err)
	var log strings.Builder
	a.log = slog.New(slog.NewTextHandler(&log, nil))
	must(t, a.receive(t.Context(), readResult{document: &client.Copy{
		Source: a.copies.source, Document: []byte("{}"), Keys: []int{0, 1}, Sources: []string{"prod/app.json"},
	}}))
	if got := log.String(); strings.Count(got, "is in no layer") != 1 ||
		!strings.Contains(got, `Prodution.json\" is in no layer`) || !strings.Contains(got, `bsae/\" has none`) {
		t.Errorf("log:\n%s", got)
	}
}
