package summary_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func summarized(s *document.Summarizer, key, before, after string) string {
	side := func(text *string) string {
		if text == nil {
			return "-"
		}
		return *text
	}
	got := s.Summarize(&document.Part{Key: key, Value: []byte(before)}, &document.Part{Key: key, Value: []byte(after)})
	text := side(got.Before) + ">" + side(got.After)
	for _, f := range got.Fields {
		text += fmt.Sprintf(" %s:%s>%s", f.Path, side(f.Before), side(f.After))
	}
	return text
}

func TestASummaryNamesTheChangedFieldsOfEveryFormat(t *testing.T) {
	for _, c := range [][4]string{
		{"pool", "32\n", "2\n", "32>2"},
		{"pool", "a\nb", "c", "->- line 1:a>c line 2:b>-"},
		{"pool", "\xff", "c", "->-"},
		{"a.json", "32", "2", "32>2"},
		{"a.json", `{"a":[1,{"b":2}]}`, `{"a":[1,{"b":null}]}`, "->- a[1].b:2>null"},
		{"a.yaml", "a: 1\n---\nb: |\n  x\n  y\n", "a: 1\n---\nb: {c: 1}\n", `->- b:"x\ny\n">{c: 1}`},
		{"a.yaml", "a: 1\nb: 2\n", "a: [\nb: 2\n", "->- line 1:a: 1>a: ["},
		{"a.toml", "[db]\npool = 32\n", "[db]\npool = 2\n", "->- db.pool:32>2"},
		{"a.properties", "db.pool=32\nx=1\n", "db.pool=2\nx=1\n", "->- db.pool:32>2"},
		{".env", "POOL=32\nX=1\n", "X=1\n", "->- POOL:32>-"},
		{"a.properties", "a=1\na=2\nx=1\n", "a=1\na=2\nx=2\n", "->- x:1>2"},
		{".env", "A=1\nA=2\n", "A=1\nA=3\n", "->- A:2>3"},
		{".env", "A=1\nA=2\n", "A=2\n", "->- A:1>-"},
		{".env", "A=1\nA=2\nX=1\n", "A=1\nX=2\n", "->- A:2>- X:1>2"},
	} {
		if got := summarized(&document.Summarizer{Workspace: new(document.Workspace)}, c[0], c[1], c[2]); got != c[3] {
			t.Errorf("%q: got %s", c, got)
		}
	}
}

func TestAliasesUseUpASummarizersBudgetOnlyOnce(t *testing.T) {
	aliases := "a0: &a0 [1, 1]\n"
	for i := range 20 {
		aliases += fmt.Sprintf("a%d: &a%[1]d [%s]\n", i+1, strings.Repeat(fmt.Sprintf("*a%d, ", i), 2))
	}
	s := &document.Summarizer{Workspace: new(document.Workspace)}
	summarized(s, "a.yaml", aliases, aliases+"b: 1\n")
	if allocations := testing.AllocsPerRun(1,
		func() { summarized(s, "a.yaml", aliases, aliases+"b: 1\n") }); allocations > 100 {
		t.Errorf("%v allocations after the budget's end", allocations)
	}
	if got := summarized(s, "pool", "32", "2"); got != "32>2" {
		t.Error(got)
	}
}

func TestASummaryShowsAShortChangeWithTwoDifferentSides(t *testing.T) {
	long := strings.Repeat("x", 100)
	for _, c := range [][4]string{
		{"a.yaml", "l: [alpha, beta, gamma]", "l: [alpha, gamma]", "->- l[1]:beta>-"},
		{"a.yaml", "l: [b, c]", "l: [a, b, c, d]", "->- l[0]:->a l[3]:->d"},
		{"a.yaml", "l: [90, 81]", "l: [22, 81, 90]", "->- l[order]:90 before 81>81 before 90 l[0]:->22"},
		{"a.yaml", "l: [c, b, a]", "l: [a, c]", "->- l[order]:c before a>a before c l[1]:b>-"},
		{"a.yaml", "l: [{k: z}, {k: b}]", "l: [{k: b}, {k: z}]", "->- l[order]:{k: z} before {k: b}>{k: b} before {k: z}"},
		{"a.yaml", "a: '1'", "a: 1.0", `->- a:"1">1.0`},
		{"a.yaml", "l: [a, a, b]", "l: [a, b]", "->- l[1]:a>-"},
		{"a.json", `{"l":[{"n":"a","on":1},{"n":"b","on":1}]}`, `{"l":[{"n":"b","on":1}]}`, "->- l[0]:{n: a, on: 1}>-"},
		{"a.toml", "l = [1]\n", "l = []\n", "->- l[0]:1>-"},
		{"a.json", `{"a":1}`, `{"a":"1"}`, `->- a:1>"1"`},
		{"a.yaml", "a: 'null'", "a: null", `->- a:"null">null`},
		{"a.yaml", "a: |\n  x\n  y\n", "a: |\n  x\n  z\n", `->- a:"x\ny\n">"x\nz\n"`},
		{"a.yaml", "a: " + long + "1", "a: " + long + "2", "->- a:..." + long[:20] + "1>..." + long[:20] + "2"},
		{"a.yaml", "a: 1 # old\nb: 2\n", "a: 1 # new\nb: 2\n", "->- line 1:a: 1 # old>a: 1 # new"},
		{"a.yaml", "a: 1\n", "a: 1\n---\nb: 2\n", "->- line 2:->--- line 3:->b: 2"},
		{"latin1.ini", "n=caf\xe9\np=1\n", "n=caf\xe9\np=2\nm=\xe8\n", `->- line 2:p=1>p=2 line 3:->"m=\xe8"`},
		{"utf16.xml", "\xff\xfea\x00\n\x00b\x00", "\xff\xfea\x00\n\x00c\x00", "->- line 2:b>c"},
		{"utf16.xml", "a\nb", "\xff\xfea\x00\n\x00b\x00", "->- encoding:UTF-8, 3 bytes>UTF-16LE, 8 bytes"},
		{"nginx.conf", "a;\nlisten 80;\nb;\n", "a;\nlisten 81;\nb;\n", "->- line 2:listen 80;>listen 81;"},
		{"a.ini", "[db]\nssl=on\npool=8\n", "[db]\npool=8\n", "->- line 2:ssl=on>-"},
		{"a.ini", "a\nb\n", "a\r\nb\n", `->- line 1:"a">"a\r"`},
		{"a.ini", "a\nb c\n", "a\nb  c\n", `->- line 2:"b c">"b  c"`},
		{"a.ini", "a\nb", "a\nb\n", "->- final newline:false>true"},
		{"host", "db1", "db1\n", "db1>db1\n"},
		{"host", "pay", "p\u0430y", `"pay">"p\u0430y"`},
		{"host", "caf\u00e9", "cafe\u0301", `"caf\u00e9">"cafe\u0301"`},
		{"city", "Köln", "München", "Köln>München"},
	} {
		if got := summarized(&document.Summarizer{Workspace: new(document.Workspace)}, c[0], c[1], c[2]); got != c[3] {
			t.Errorf("%q: got %s", c, got)
		}
	}
}

func TestASummaryShowsAChangeOfOnlyTheMediaType(t *testing.T) {
	s := &document.Summarizer{Workspace: new(document.Workspace)}
	got := s.Summarize(&document.Part{MediaType: "text/plain", Value: []byte("1")}, &document.Part{
		MediaType: "application/json", Value: []byte("1"),
	})
	if got.Before != nil || len(got.Fields) != 1 || got.Fields[0].Path != "media type" ||
		*got.Fields[0].After != "application/json" {
		t.Errorf("got %+v", got)
	}
}

func FuzzSummary(f *testing.F) {
	f.Add("a: [1, {b: 2}]\n", "a: [{b: '2'}]\n")
	f.Add("x\n\ny", "\nx")
	f.Add("", "\n")
	f.Add("a: "+strings.Repeat("é", 60)+"1", "a: "+strings.Repeat("é", 60))
	f.Fuzz(func(t *testing.T, before, after string) {
		s := &document.Summarizer{Workspace: new(document.Workspace)}
		got := s.Summarize(&document.Part{Key: "a.yaml", Value: []byte(before)},
			&document.Part{Key: "a.yaml", Value: []byte(after)})
		for _, sides := range append(got.Fields, document.FieldChange{Before: got.Before, After: got.After}) {
			if sides.Before != nil && sides.After != nil && *sides.Before == *sides.After {
				t.Errorf("both sides of %q are %q", sides.Path, *sides.Before)
			}
		}
	})
}
