package filepatch

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func TestCompare(t *testing.T) {
	for _, c := range []struct{ before, after, want string }{
		{"a: 1 # old", "a: 1 # new", ""},
		{"a/b: {c: 1}", "a/b: {c: 2}", `[{"field":"/a~1b/c","before":1,"after":2}]`},
		{"a: no", `a: "no"`, `[{"field":"/a","before":"no","after":"no","beforeText":"no","afterText":"\"no\""}]`},
		{"l: [{id: x, v: 1}]", "l: [0, {id: x, v: 2}]",
			`[{"field":"/l/0","after":0},{"field":"/l/1/v","before":1,"after":2,"item":"x"}]`},
		{"{a: 1, b: 2}", "{b: 2, a: 1}", `[{"field":"","note":"the fields have another order"}]`},
	} {
		from := []document.Part{{Key: "app.yaml", Value: []byte(c.before)}}
		to := []document.Part{{Key: "app.yaml", Value: []byte(c.after)}}
		difference, err := new(Comparer).Compare(from, to)
		var got []byte
		if difference != nil {
			got, err = json.Marshal(difference.Fields)
		}
		if err != nil || string(got) != c.want {
			t.Errorf("Compare(%q, %q) = %s, %v, want %s", c.before, c.after, got, err, c.want)
		}
	}
}

// A merge of unambiguous YAML isn't written as YAML. The results that need that text must still get it.
func TestCompareMergedYAML(t *testing.T) {
	over := func(overlay string) []document.Part {
		return []document.Part{
			{Key: "base/app.yaml", Value: []byte("# nothing")}, {Key: "prod/app.yaml", Value: []byte(overlay)},
		}
	}
	var comparer Comparer
	difference, err := comparer.Compare(over("a: [no]"), over(`a: ["no"]`))
	if err != nil || difference == nil || len(difference.Fields) != 1 || difference.Fields[0].BeforeText != "no" {
		t.Errorf("got %+v, %v, want the spelling of one field", difference, err)
	}
	difference, err = comparer.Compare(over("a: 1"), over("- 1"))
	if err != nil || string(difference.Before.Value) != "a: 1\n" || string(difference.After.Value) != "- 1\n" {
		t.Errorf("got %+v, %v, want both whole files", difference, err)
	}
	if difference, err = comparer.Compare(over("a: 1"), over("a: 1 # same")[1:]); difference != nil || err != nil {
		t.Errorf("got %+v, %v, want no difference between a merge and an equal file", difference, err)
	}
}

func TestChangedFields(t *testing.T) {
	for _, c := range []struct {
		before, after string
		want          []string
	}{
		{`{"l":[1,{"a":2}]}`, `{"l":[1,{"a":3}]}`, []string{"/l"}},
		{`{"a":1,"b":[{"c":1,"d":2}]}`, `{"b":[{"d":2,"c":1}],"a":1}`, nil},
		{`{"a":{"b":1},"a-b":1}`, `{"a":null}`, []string{"/a", "/a-b", "/a/b"}},
		{`{"a":{}}`, `{"a":{"b":1},"c":{}}`, []string{"/a/b"}},
		{`{"n":9007199254740992}`, `{"n":9007199254740993}`, []string{"/n"}},
		{``, `{"a":{"b":[]}}`, []string{"/a/b"}},
		{`"text"`, `[]`, []string{""}},
		{``, ``, nil},
	} {
		got, err := ChangedFields([]byte(c.before), []byte(c.after))
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("ChangedFields(%s, %s) = %q, %v, want %q", c.before, c.after, got, err, c.want)
		}
	}
	if got, err := ChangedFields([]byte(`{}`), []byte(`{`)); err == nil {
		t.Errorf("ChangedFields({}, {) = %q, want an error", got)
	}
}

func TestComparerParsesSourcesOnce(t *testing.T) {
	sources := func(text string) []document.Part { return []document.Part{{Key: "app.yaml", Value: []byte(text)}} }
	var comparer Comparer
	first := comparer.sideOf(sources("a: 1"))
	for _, other := range []string{"a: 2", "a: 3", "a: 2"} {
		difference, err := comparer.Compare(sources("a: 1"), sources(other))
		if err != nil || len(difference.Fields) != 1 || "a: "+string(difference.Fields[0].After) != other {
			t.Fatalf("Compare with %q = %+v, %v, want that value", other, difference, err)
		}
	}
	if len(comparer.sides) != 3 || comparer.sideOf(sources("a: 1")) != first {
		t.Errorf("got %d parsed files, want each of the 3 once", len(comparer.sides))
	}

	comparer.sideOf([]document.Part{{Key: "blob", Value: make([]byte, maxCachedBytes)}})
	if got := len(comparer.sides); got != 1 {
		t.Errorf("beyond its limit, the comparer keeps %d files, want only the last", got)
	}
}
