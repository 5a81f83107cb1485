package document

import (
	"fmt"
	"slices"
	"testing"
)

func TestLostFieldsNamesEachAccident(t *testing.T) {
	const base = "db: {host: a, tls: {ca: b}}\ncache: {size: 1}\nname: shop\n"
	for _, c := range []struct {
		name, overlay string
		want          []string
	}{
		{"app.yaml", "db:\n#  host: b\ncache:\n", []string{"1 /db", "3 /cache"}},
		{"app.yaml", "db:\n  tls:\nname:\n", []string{"2 /db/tls", "3 /name"}},
		{"app.yaml", "db:\n  host:b\n", []string{"1 /db"}},
		{"app.yaml", "db: {host:b}\n", []string{"1 /db/host:b"}},
		{"app.yaml", "db: {other:b}\nhosts: {db:80}\n", nil},
		{"values.yaml", "db:\ncache: null\n", []string{"1 /db"}},
		{"app.yaml", "db: null\ncache: ~\nnew:\n", nil},
		{"app.yaml", "db: [", nil},
	} {
		sources := []Part{{Key: "base/" + c.name, Value: []byte(base)}, {Key: "prod/" + c.name, Value: []byte(c.overlay)}}
		var got []string
		for _, lost := range new(Workspace).LostFields(sources) {
			got = append(got, fmt.Sprint(lost.Line, " ", lost.Pointer))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("LostFields(%s with %q) = %q, want %q", c.name, c.overlay, got, c.want)
		}
	}
}

func TestNeedsProfileRequiresACondition(t *testing.T) {
	for text, want := range map[string]bool{
		"a: 1\n---\nspring.config.activate.on-profile: prod\na: 2\n": true,
		"a: 1\n---\nspring.config.activate.onProfile: prod\na: 2\n":  true,
		"a: 1\n---\na: 2\n": false,
		"a: 1\n":            false,
	} {
		if got := new(Workspace).NeedsProfile(Part{Key: "a.yaml", Value: []byte(text)}); got != want {
			t.Errorf("NeedsProfile(%q) = %v, want %v", text, got, want)
		}
	}
}
