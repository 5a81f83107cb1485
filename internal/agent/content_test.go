package agent

import (
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/client"
)

func TestAnEmptiedFileRemovesTheVariables(t *testing.T) {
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
	must(t, a.receive(t.Context(), read("")))
	expectText(t, o.To, "")
}

func TestShortFormFollowsTheChannelsLayers(t *testing.T) {
	for _, keys := range [][]string{nil, {"a"}} {
		o := Options{To: t.TempDir() + "/out", Copy: t.TempDir()}
		o.Render = client.RenderOptions{Channel: "prod", Reader: "a", Keys: client.Keys(keys...)}
		a, err := build(o)
		must(t, err)
		offer := func(text string, candidate bool, layers []string, counts ...int) error {
			d := &client.Copy{Source: a.copies.source, Document: []byte(text), Layers: layers, Keys: counts}
			for i, layer := range layers {
				if counts[i] > 0 {
					d.Sources = append(d.Sources, layer+"a")
				}
			}
			return a.receive(t.Context(), readResult{document: d, etag: text, candidate: candidate})
		}
		must(t, offer("stable", false, []string{"base/", "eu/", "prod/"}, 1, 0, 1))
		saved, err := client.ReadCopy(a.copies.ownPath)
		must(t, err)
		if got, want := strings.Join(saved.Layers, " "), "base/ eu/ prod/"; got != want {
			t.Errorf("the saved copy has the layers %q, want %q", got, want)
		}
		must(t, offer("empties prod", true, []string{"base/", "eu/", "prod/"}, 1, 0, 0))
		expectText(t, o.To, "empties prod")
		must(t, offer("reorders", true, []string{"base/", "prod/", "eu/"}, 1, 1, 0))
		must(t, offer("drops prod", true, []string{"base/", "eu/"}, 1, 0))
		expectText(t, o.To, "drops prod")
	}
}
