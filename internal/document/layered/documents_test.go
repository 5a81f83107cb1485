package layered

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestChangeDocuments(t *testing.T) {
	keys := SortedKeys(strings.Fields(
		"base/a.json base/b.json base/c.json common/a.json dev/a.json eu/a.json prod/a.json prod/b.prod.json"))
	declared := []Stack{
		{Reader: "prod", Layers: []string{"base/", "prod/"}},
		{Reader: "eu", Layers: []string{"common/", "eu/"}},
	}
	for _, c := range []struct{ changed, deleted, want string }{
		{"prod/a.json", "", "[base/a.json prod/a.json]"},
		// A folder next to base/ is its overlay, unless a channel has that folder as an overlay.
		{"base/a.json", "", "[base/a.json prod/a.json] [base/a.json common/a.json] [base/a.json dev/a.json]"},
		{"eu/a.json", "", "[common/a.json eu/a.json]"},
		{"base/b.json", "", "[base/b.json prod/b.json prod/b.prod.json]"},
		{"prod/b.prod.json", "prod/b.prod.json", "[base/b.json prod/b.json prod/b.prod.json]"},
		{"base/b.json", "base/b.json", ""},
		{"base/c.json", "", ""},
	} {
		change := Change{
			Changed: strings.Fields(c.changed), Deleted: strings.Fields(c.deleted), Keys: keys, Declared: declared,
		}
		var got []string
		for _, m := range change.Documents() {
			got = append(got, fmt.Sprint(m.Candidates))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("Documents of %+v = %s, want %s", c, got, c.want)
		}
	}
}

// listingKeys records the folders that are listed.
type listingKeys struct {
	SortedKeys
	listed []string
}

func (l *listingKeys) Under(folder string) []string {
	l.listed = append(l.listed, folder)
	return l.SortedKeys.Under(folder)
}

func TestChangeOfAnOverlayListsOnlyItsLayer(t *testing.T) {
	keys := &listingKeys{SortedKeys: strings.Fields("base/a.json dev/a.json prod/a.json")}
	change := Change{Changed: SortedKeys{"prod/a.json"}, Keys: keys}
	documents := change.Documents()
	if listed := slices.Compact(keys.listed); len(documents) != 1 || !slices.Equal(listed, []string{"prod/"}) {
		t.Errorf("Documents = %v after listing %q, want one document after listing only prod/", documents, listed)
	}
}

func TestChangeSearchesASharedOverlayOnce(t *testing.T) {
	keys := &listingKeys{SortedKeys: strings.Fields("cart/a.json prod/a.json web/a.json")}
	declared := []Stack{{Layers: []string{"cart/", "prod/"}}, {Layers: []string{"web/", "prod/"}}}
	change := Change{Changed: SortedKeys{"prod/a.json"}, Keys: keys, Declared: declared}
	if pairs := change.Pairs(); len(pairs) > 0 || !slices.Equal(keys.listed, []string{"prod/"}) {
		t.Errorf("Pairs = %v after listing %q, want none after listing prod/ once", pairs, keys.listed)
	}
}

func TestChangeMergesSharedSourcesOnce(t *testing.T) {
	keys := SortedKeys(strings.Fields("c/a.json common/a.json eu/a.json"))
	var declared []Stack
	for _, name := range []string{"a", "b", "c"} {
		declared = append(declared, Stack{Reader: name, Layers: []string{"common/", "eu/", name + "/"}})
	}
	for reportsOnce, want := range map[bool]string{true: "ac", false: "abc"} {
		change := Change{Changed: SortedKeys{"eu/a.json"}, Keys: keys, Declared: declared}
		change.ReportsOnce = func(string) bool { return reportsOnce }
		var readers []string
		for _, m := range change.Merges() {
			readers = append(readers, m.Stack.Reader)
		}
		if slices.Sort(readers); strings.Join(readers, "") != want {
			t.Errorf("with ReportsOnce %v, Merges has the stacks %q, want %q", reportsOnce, readers, want)
		}
	}
}

func TestBaseFinderAsksOnceForWhatKeysAndChannelsShare(t *testing.T) {
	var asked, listed []string
	finder := BaseFinder{
		Declared: []Stack{{Layers: []string{"base/", "prod/", "eu/"}}, {Layers: []string{"base/", "prod/", "us/"}}},
		Exists: func(key string) bool {
			asked = append(asked, key)
			return !strings.Contains(key, "prod")
		},
		List: func(folder string) []string {
			listed = append(listed, folder)
			return []string{"base/a.json", "base/b.json"}
		},
	}
	finder.Find("prod/a.prod.json")
	finder.Find("prod/b.prod.json")
	const want = "[base/] [base/a.prod.json base/a.json base/b.prod.json base/b.json]"
	if got := fmt.Sprint(listed, asked); got != want {
		t.Errorf("Find lists and asks for %s, want %s", got, want)
	}
}
