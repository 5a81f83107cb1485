package document_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

// entries builds parts from triples of key, media type and value.
func entries(fields ...string) (made []document.Part) {
	for f := range slices.Chunk(fields, 3) {
		made = append(made, document.Part{Key: f[0], MediaType: f[1], Value: []byte(f[2])})
	}
	return made
}

// application is the input that the tests of all three formats render.
var application = entries(
	"app/db/url", "text/plain", "postgres://db:5432/app",
	"app/db/password", "application/octet-stream", "it's $(rm -rf ~) `x` \"y\" \\ \n",
	"app/limits", "application/json", `{"z": 1.50, "a": [true, null, "x<y"], "n": 123456789012345678901}`,
	"app/rules", "application/yaml", "b: [1, yes, {c: 0x10}]\na: {}\n",
	"app/tls/key", "application/octet-stream", "\xff\x00\x01",
	"app/flag", "text/plain", "no",
	"app/empty", "text/plain", "",
	"app/2fa.on-é", "text/plain", "1",
)

func TestEntriesRenderAsOneDocument(t *testing.T) {
	for format, want := range map[document.Format]string{
		document.JSON: `{"2fa.on-é":"1","db":{"password":"it's $(rm -rf ~) ` + "`x`" +
			` \"y\" \\ \n","url":"postgres://db:5432/app"},` +
			`"empty":"","flag":"no","limits":{"a":[true,null,"x<y"],"n":123456789012345678901,"z":1.50},` +
			`"rules":{"a":{},"b":[1,"yes",{"c":16}]},"tls":{"key":{"base64":"/wAB"}}}` + "\n",
		document.YAML: `"2fa.on-é": "1"
db:
  password: "it's $(rm -rf ~) ` + "`x`" + ` \"y\" \\ \n"
  url: "postgres://db:5432/app"
empty: ""
flag: "no"
limits:
  a:
    - true
    - null
    - "x<y"
  "n": 123456789012345678901
  z: 1.50
rules:
  a: {}
  b:
    - 1
    - "yes"
    - c: 16
tls:
  key:
    base64: "/wAB"
`,
	} {
		for _, prefix := range []string{"app", "app/"} {
			got, err := render(application, prefix, format)
			if err != nil || string(got) != want {
				t.Errorf("%s of %s: %v\n%s\nwant\n%s", format, prefix, err, got, want)
			}
		}
	}
	text := slices.DeleteFunc(slices.Clone(application), func(e document.Part) bool { return e.Key == "app/tls/key" })
	got, err := render(text, "app/", document.Env)
	want := `DB_PASSWORD='it'\''s $(rm -rf ~) ` + "`x`" + ` "y" \ ` + "\n'\n" + `DB_URL='postgres://db:5432/app'
EMPTY=''
FLAG='no'
LIMITS='{"z": 1.50, "a": [true, null, "x<y"], "n": 123456789012345678901}'
RULES='b: [1, yes, {c: 0x10}]
a: {}
'
_2FA_ON__='1'
`
	if err != nil || string(got) != want {
		t.Errorf("%v\n%s\nwant\n%s", err, got, want)
	}
	for format, want := range map[document.Format]string{document.JSON: "{}\n", document.YAML: "{}\n", document.Env: ""} {
		if got, err := render(nil, "app/", format); err != nil || string(got) != want {
			t.Errorf("%s of nothing: %q, %v", format, got, err)
		}
	}
	if got, err := render(entries("api/x", "text/plain", "1"), "ap", document.JSON); err != nil ||
		string(got) != `{"i":{"x":"1"}}`+"\n" {
		t.Errorf("a prefix may end within a segment: %s, %v", got, err)
	}
}

func TestEntriesThatCantBeRenderedAreNamed(t *testing.T) {
	const text, prefix = "text/plain", "a"
	for _, c := range []struct {
		format  document.Format
		entries []document.Part
		says    string
	}{
		{document.JSON, entries("a/b/c", text, "", "a/b", text, "", "a/b-", text, ""),
			`"a/b" and "a/b/c" conflict: the first is both a value`},
		{document.YAML, entries("a/b", "application/json", "{}", "a/b/c/d", text, ""), `"a/b" and "a/b/c/d" conflict`},
		{document.JSON, entries("a/b/c", text, "", "ab", text, ""), `"ab" and "a/b/c" conflict`},
		{document.YAML, entries("a/b", text, "", "ab", text, ""), `"a/b" and "ab" have the same name without the prefix`},
		{document.JSON, entries("a", text, ""), `"a" equals the prefix`},
		{document.Env, entries("a", text, ""), `"a" equals the prefix`},
		{document.JSON, entries("a/x", "application/json", "secret"),
			`"a/x" doesn't match its media type: line 1: invalid JSON: an unexpected character in column 1`},
		{document.Env, entries("a/db.url", text, "", "a/db/url", text, ""),
			`"a/db.url" and "a/db/url" are both the variable DB_URL`},
		{document.Env, entries("a/xé", text, "", "a/xü", text, ""), `are both the variable X_`},
		{document.Env, entries("a/1", text, "", "a/_1", text, ""), `"a/1" and "a/_1" are both the variable _1`},
		{document.Env, entries("a/x", text, "secret\x00"), `"a/x" has a NUL byte`},
		{document.Env, entries("a/path", text, ""), "is the variable PATH, which shells reserve"},
		{document.Env, entries("a/Ifs", text, ""), "is the variable IFS"},
		{document.Env, entries("a/env", text, ""), "is the variable ENV"},
		{document.Env, entries("a/bash.env", text, ""), "is the variable BASH_ENV"},
		{document.Env, entries("a/ld/preload", text, ""), "is the variable LD_PRELOAD"},
	} {
		got, err := render(c.entries, prefix, c.format)
		var found *document.RenderError
		if !errors.Is(err, document.ErrRender) || !errors.As(err, &found) ||
			len(found.Keys) == 0 || !strings.Contains(err.Error(), c.says) ||
			strings.Contains(err.Error(), "secret") || got != nil {
			t.Errorf("%s: %q, %v, want an ErrRender that says %q", c.format, got, err, c.says)
		}
	}
	if _, err := render(nil, "", "toml"); !errors.Is(err, document.ErrInvalid) ||
		!strings.Contains(err.Error(), `"toml" is unknown; use json`) {
		t.Error(err)
	}
	if _, err := render(entries("b", text, ""), "a", document.JSON); err == nil {
		t.Error("an entry beyond the prefix was rendered")
	}
}

func TestRenderedDocumentsAreBounded(t *testing.T) {
	big := func(n int, mediaType, value string) (made []document.Part) {
		for i := range n {
			made = append(made, document.Part{Key: fmt.Sprintf("k%d", i), MediaType: mediaType, Value: []byte(value)})
		}
		return made
	}
	mib := strings.Repeat("x", 1<<20)
	deep := strings.Repeat("a/", 250)
	for name, c := range map[string]struct {
		format  document.Format
		entries []document.Part
	}{
		"values":      {document.Env, big(17, "text/plain", mib)},
		"escapes":     {document.JSON, big(3, "text/plain", strings.Repeat("\x01", 1<<20))},
		"base64":      {document.YAML, big(13, "text/plain", strings.Repeat("\xff", 1<<20))},
		"quotes":      {document.Env, big(5, "text/plain", strings.Repeat("'", 1<<20))},
		"nodes":       {document.JSON, big(3, "application/json", "["+strings.Repeat("1,", 200_000)+"1]")},
		"indentation": {document.YAML, entries(deep+"a", "application/json", "["+strings.Repeat("1,", 100_000)+"1]")},
	} {
		if got, err := render(c.entries, "", c.format); !errors.Is(err, document.ErrTooLarge) || got != nil {
			t.Errorf("%s: %d bytes, %v, want ErrTooLarge", name, len(got), err)
		}
	}
	if got, err := render(big(15, "text/plain", mib), "", document.Env); err != nil || len(got) < 15<<20 {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

// randomValue returns a random text made of the strings in alphabet.
func randomValue(r *rand.Rand, alphabet []string) string {
	var out strings.Builder
	for range r.IntN(12) {
		out.WriteString(alphabet[r.IntN(len(alphabet))])
	}
	return out.String()
}

// specialStrings have a special meaning to a shell, to YAML or to JSON.
var specialStrings = []string{"'", `'\''`, `"`, "`id`", "$HOME", "$(id)", "${x}", `\`, `\n`, "\n", "\r",
	"\t", " ", ";", "&", "|", ">", "#", "*", "~", "!", "=", "\x01", "\x7f", "\xff",
	"\xc3", "é", "\u2028", "\ufeff", "😀", "- ", ": ", "? ", "---\n", "...", "<<", "%", "@",
	"{", "}", "[", "]", ",", "0", "1e5", "yes", "null", "a", "\x85"}

func TestRenderIsTheSameInAnyOrderAndAsJSONAndYAML(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for round := range 300 {
		var all []document.Part
		for i := range r.IntN(10) {
			e := document.Part{
				Key:       fmt.Sprintf("p/%s%d", []string{"", "a/", "b/c/"}[r.IntN(3)], i),
				Value:     []byte(randomValue(r, specialStrings)),
				MediaType: "text/plain",
			}
			if r.IntN(2) == 0 {
				e.MediaType = "application/json"
				e.Value, _ = json.Marshal(map[string]any{string(e.Value): []any{string(e.Value), i, nil}})
			}
			all = append(all, e)
		}
		rendered := map[document.Format]string{}
		for _, format := range []document.Format{document.JSON, document.YAML, document.Env} {
			for range 3 {
				r.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
				text, err := render(all, "p/", format)
				if err != nil {
					t.Fatalf("round %d: %v", round, err)
				}
				if first, has := rendered[format]; has && first != string(text) {
					t.Fatalf("round %d: %s and then %s", round, first, text)
				}
				rendered[format] = string(text)
			}
		}
		again, err := embedded(rendered[document.YAML], typeYAML)
		if err != nil || again+"\n" != rendered[document.JSON] {
			t.Fatalf("round %d: %v\n%q\nread back as\n%s\nwant\n%s",
				round, err, rendered[document.YAML], again, rendered[document.JSON])
		}
	}
}

// TestAShellReadsBackWhatWasRendered evaluates documents as a user would, and
// prints each variable with its length in front.
func TestAShellReadsBackWhatWasRendered(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for _, shell := range []string{"sh", "dash", "bash"} {
		path, err := exec.LookPath(shell)
		if err != nil {
			continue // every system has sh
		}
		for round := range 20 {
			var all []document.Part
			var print, want strings.Builder
			for i := range 20 {
				value := randomValue(r, specialStrings)
				all = append(all, document.Part{Key: fmt.Sprintf("p/k.%d", i), Value: []byte(value), MediaType: "text/plain"})
				fmt.Fprintf(&print, "printf '%%s|' \"$K_%d\"\n", i)
				want.WriteString(value + "|")
			}
			text, err := render(all, "p/", document.Env)
			if err != nil {
				t.Fatal(err)
			}
			// A file, because the bash 3.2 of macOS can't source a pipe.
			file := filepath.Join(t.TempDir(), "variables")
			if err := os.WriteFile(file, text, 0o600); err != nil {
				t.Fatal(err)
			}
			for _, how := range []string{`eval "$1"`, `command . "$2"`} {
				command := exec.Command(path, "-c", "set -eu\n"+how+"\n"+print.String(), shell, string(text), file)
				got, err := command.CombinedOutput()
				if err != nil || string(got) != want.String() {
					t.Fatalf("%s, %s, round %d: %v\n%q\nof\n%q\nwant\n%q", shell, how, round, err, got, text, want.String())
				}
			}
		}
	}
}

func render(parts []document.Part, prefix string, format document.Format) ([]byte, error) {
	return new(document.Workspace).Render(parts, document.RenderOptions{Prefix: prefix, Format: format})
}
