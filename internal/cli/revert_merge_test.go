package cli

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/client"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A settingsFile has a value, or "", for each field of each section. Section 0 is the top level.
// Sections share their field names and draw from few values, so lines repeat as in real files.
type settingsFile [4][6]string

var (
	sectionNames = []string{"", "db", "cache", "server"}
	fieldNames   = []string{"enabled", "host", "port", "pool", "paths", "note"}
	fieldValues  = []string{
		"1", "2", "8080", "true", "false", `"a"`, `"http://x/*"`, `"a, b: {c} # d"`, `"café"`, `[1, 2]`, `["x"]`,
	}
)

type fileStyle struct {
	extension, indent                     string
	oneLine, comments, crlf, finalNewline bool
}

func (s fileStyle) write(f settingsFile) []byte {
	var parts []string
	for i, section := range f {
		var lines []string
		for j, value := range section {
			if value != "" {
				lines = append(lines, s.field(i, j, value))
			}
		}
		switch {
		case len(lines) == 0:
		case i > 0 && s.extension == "json":
			parts = append(parts, fmt.Sprintf("%s%q: {\n%s\n%[1]s}", s.indent, sectionNames[i], strings.Join(lines, ",\n")))
		case i > 0 && s.extension == "yaml":
			parts = append(append(parts, sectionNames[i]+":"), lines...)
		case i > 0 && s.extension == "toml":
			parts = append(append(parts, "", "["+sectionNames[i]+"]"), lines...)
		default:
			parts = append(parts, lines...)
		}
	}
	text := strings.Join(parts, "\n")
	if s.extension == "json" {
		if text = "{\n" + strings.Join(parts, ",\n") + "\n}"; s.oneLine {
			var anything json.RawMessage = []byte(text)
			compact, _ := json.Marshal(anything)
			text = string(compact)
		}
	}
	if s.finalNewline {
		text += "\n"
	}
	if s.crlf {
		text = strings.ReplaceAll(text, "\n", "\r\n")
	}
	return []byte(text)
}

func (s fileStyle) field(section, field int, value string) string {
	name, indent, comment := fieldNames[field], strings.Repeat(s.indent, min(section, 1)), ""
	if s.comments && field%2 == 0 {
		comment = "# about " + name + "\n"
	}
	switch s.extension {
	case "json":
		return fmt.Sprintf("%s%s%q: %s", s.indent, indent, name, value)
	case "yaml":
		if value == `[1, 2]` {
			value = "\n" + indent + "- 1\n" + indent + "- 2"
		}
		return comment + indent + name + ": " + value
	case "toml":
		return comment + name + " = " + value
	case "properties":
		return comment + strings.TrimPrefix(sectionNames[section]+"."+name, ".") + "=" + value
	}
	return comment + strings.ToUpper(strings.TrimPrefix(sectionNames[section]+"_"+name, "_")) + "='" + value + "'"
}

// editFields sets or removes up to three fields that aren't taken, and takes them.
func editFields(random *rand.Rand, f *settingsFile, taken map[[2]int]bool) (edited [][2]int) {
	for want := 1 + random.IntN(3); len(edited) < want; {
		at, value := [2]int{random.IntN(len(f)), random.IntN(len(f[0]))}, fieldValues[random.IntN(len(fieldValues))]
		if random.IntN(4) == 0 {
			value = ""
		}
		if !taken[at] && f[at[0]][at[1]] != value {
			f[at[0]][at[1]], taken[at], edited = value, true, append(edited, at)
		}
	}
	return edited
}

func fieldsOf(t *testing.T, key string, text []byte) (fields map[string]any) {
	t.Helper()
	result, err := new(document.Workspace).RenderFile([]document.Part{{Key: key, Value: text}},
		document.FileOptions{Format: document.JSON})
	if err == nil {
		err = json.Unmarshal(result.Bytes, &fields)
	}
	if err != nil {
		t.Fatalf("%s doesn't parse: %v\n%s", key, err, text)
	}
	// The model writes no empty sections. A revert rightly keeps one that it didn't make.
	maps.DeleteFunc(fields, func(_ string, value any) bool { return reflect.DeepEqual(value, map[string]any{}) })
	return fields
}

func TestARevertChangesExactlyItsFieldsOrIsRefused(t *testing.T) {
	g := newAPIFixture(t)
	c, err := client.New(client.Options{Endpoints: []string{g.server.URL}})
	g.check(err)
	defer c.Close()
	rounds := tier.ShortSize(70, tier.Size(250, 2500))
	ordinary, refused, sameBytes := 0, 0, 0
	for round := range rounds {
		random := rand.New(rand.NewPCG(1, uint64(round)))
		flip := func() bool { return random.IntN(2) == 0 }
		style := fileStyle{[]string{"json", "yaml", "toml", "properties", "env"}[round%5], "    "[random.IntN(2)*2:], flip(), flip(), flip() && flip(), flip() || flip()} //nolint:staticcheck // each flip is new
		var then settingsFile
		for range 3 + random.IntN(12) {
			editFields(random, &then, map[[2]int]bool{})
		}
		made, taken := then, map[[2]int]bool{}
		edited := editFields(random, &made, taken)
		now := made
		editFields(random, &now, taken)
		want, collides := now, round%7 == 0
		for _, at := range edited {
			want[at[0]][at[1]] = then[at[0]][at[1]]
		}
		if collides {
			now[edited[0][0]][edited[0][1]] = "777"
		}
		key := fmt.Sprintf("f%d.%s", round, style.extension)
		var revisions [3]uint64
		for i, f := range []settingsFile{then, made, now} {
			revisions[i], err = c.Put(t.Context(), "pay", key, style.write(f), client.PutOptions{})
			g.check(err)
		}
		status := run(t.Context(), g.program("y\n", io.Discard, io.Discard),
			words(fmt.Sprint("revert pay ", revisions[1], []string{"", " --yes"}[random.IntN(2)])))
		got, err := c.Get(t.Context(), "pay", key, client.ReadOptions{})
		g.check(err)
		if !collides {
			ordinary++
		}
		switch story := fmt.Sprintf("%s\nthen\n%s\nmade\n%s\nnow\n%s\ngot\n%s",
			key, style.write(then), style.write(made), style.write(now), got.Value); {
		case status == exitChanged && got.Revision == revisions[2]:
			if !collides {
				if refused++; refused <= 12 {
					t.Log("refused: ", story)
				}
			}
		case status != 0 || collides || !reflect.DeepEqual(fieldsOf(t, key, got.Value), fieldsOf(t, key, style.write(want))):
			t.Fatalf("status %d: %s", status, story)
		case string(got.Value) == string(style.write(want)):
			sameBytes++
		}
	}
	t.Logf("%d edits; of %d ordinary ones, %d were refused, and %d gave the very bytes of the model",
		rounds, ordinary, refused, sameBytes)
	if refused*20 > ordinary {
		t.Error("more than 5 % were refused")
	}
	if sameBytes*2 < ordinary {
		t.Error("fewer than half kept the layout of the model")
	}
}

func TestARevertMergesAwkwardFilesOrNothing(t *testing.T) {
	g := newAPIFixture(t)
	for _, c := range []struct{ key, then, made, now, want string }{
		{"latin.properties", "a=caf\xe9\nb=1\n", "a=caf\xe9\nb=2\n", "a=th\xe9\nb=2\n", "a=th\xe9\nb=1\n"},
		{"comment.yaml", "a: 1 # one\n", "a: 2 # one\n", "a: 2 # why\n", "a: 1 # why\n"},
		{"anchor.yaml", "x: &x {a: 1, b: 1}\ny: *x\n", "x: &x {a: 2, b: 1}\ny: *x\n",
			"x: &x {a: 2, b: 3}\ny: *x\n", "x: &x {a: 1, b: 3}\ny: *x\n"},
		{"entangled.yaml", "x: &x 1\ny: 0\n", "x: &x 2\ny: 0\n", "x: &x 2\ny: *x\n", ""},
		{"shadowed.env", "A=1\nB=1\n", "A=2\nB=1\n", "A=2\nB=1\nA=3\n", ""},
		{"moved.toml", "a = 1\nb = 1\n", "a = 1\nb = 2\n", "a = 1\n[t]\nb = 2\n", ""},
		{"comments.jsonc", "{\"a\": 1 // x\n}", "{\"a\": 1, // x\n\"b\": 1\n}",
			"{\"a\": 2, // x\n\"b\": 1\n}", "{\"a\": 2 // x\n}"},
		{"broken.json", `{"a":1,"b":1}`, `{"a":2,"b":1}`, `{"a":2,"b":}`, ""},
		{"nginx.conf", "a;\nb;\nc;\n", "A;\nb;\nc;\n", "A;\nb;\nC;\n", "a;\nb;\nC;\n"},
		{"touching.conf", "a;\nb;\n", "A;\nb;\n", "A;\nB;\n", ""},
	} {
		var revisions []string
		for _, text := range []string{c.then, c.made, c.now} {
			revisions = append(revisions, strings.TrimSpace(g.want("put pay "+c.key+" - --force", text, 0, "").out))
		}
		if c.want == "" {
			g.want("revert pay "+revisions[1], "y\n", exitChanged, c.key)
			c.want = c.now
		} else {
			g.want("revert pay "+revisions[1], "y\n", 0, "kept the later changes")
			g.want("log pay --count 1", "", 0, "revert of revision "+revisions[1])
		}
		if got := g.want("get pay "+c.key, "", 0, "").out; got != c.want {
			t.Errorf("%s is %q, want %q", c.key, got, c.want)
		}
	}
}

func TestAMergedRevertWritesOnlyWhatItShowed(t *testing.T) {
	g := newAPIFixture(t)
	g.want("put pay a.env -", "A=1\nB=1\n", 0, "2")
	g.want("txn pay -", `{"then":[{"op":"put","key":"a.env","text":"A=2\nB=1\n"},{"op":"put","key":"new","text":"x"}]}`, 0, "3")
	g.want("put pay a.env -", "A=2\nB=2\n", 0, "4")
	g.want("revert pay 3 --dry-run", "", 0, "- A=2\n+ A=1\n  B=2\ndeleted new")
	p := g.program("", io.Discard, io.Discard)
	p.Stdin = answerAfter(func() { g.want("put pay a.env -", "A=2\nB=3\n", 0, "5") })
	if status := run(t.Context(), p, words("revert pay 3")); status != exitChanged {
		t.Errorf("status %d after a change behind the prompt", status)
	}
	g.want("revert pay 3 --yes --reason why", "", 0, "6")
	g.want("log pay --count 1", "", 0, "why\n    modified a.env\n      A: 2 -> 1\n    deleted new")
}

func TestARefusedRevertNamesOnlyWhatDoesNotMerge(t *testing.T) {
	g := newAPIFixture(t)
	write := func(list, variables, revision string) {
		g.want("txn pay -", fmt.Sprintf(`{"then":[{"op":"put","key":"a.env","text":%q},{"op":"put","key":"l.yaml","text":%q}]}`,
			variables, list), 0, revision)
	}
	write("flags: [{host: a, n: 1}]", "A=1\nB=1\n", "2")
	write("flags: [{host: a, n: 2}]", "A=2\nB=1\n", "3")
	write("flags: [{host: b, n: 2}]", "A=2\nB=2\n", "4")
	const cause = `it is unclear which item of the field "flags" the revision changed`
	g.want("revert pay 3 --dry-run", "", exitChanged, `after revision 3: "l.yaml" (revision 4: `+cause+")\n")
	g.want("revert pay 3 --yes", "", exitChanged, `"l.yaml" doesn't merge: `+cause)

	// A key that was already repaired by hand doesn't block the other keys.
	g.want("put pay l.yaml -", "flags: [{host: a, n: 1}, {host: b, n: 2}]", 0, "5")
	g.want("revert pay 3 --yes", "", 0, "6")
	g.want("get pay a.env", "", 0, "A=1\nB=2\n")
	g.want("get pay l.yaml", "", 0, "flags: [{host: a, n: 1}, {host: b, n: 2}]")
	g.want("revert pay 3 --yes", "", exitChanged, "a later change undid the revision")
}
