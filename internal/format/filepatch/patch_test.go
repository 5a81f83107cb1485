package filepatch

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/pkg/config/document"
)

const (
	yamlKey       = "app.yaml"
	propertiesKey = "app.properties"
	dotenvKey     = ".env"
)

var accepted = []struct{ name, key, text, patch, want string }{
	{"comment", yamlKey, "db:\n  a: 8  # c\n\na: 8", `{"db":{"a":40}}`, "db:\n  a: 40  # c\n\na: 8"},
	{"flow", yamlKey, "{é😀: x, a: y, b: 1}", `{"a":"p, q","b":true}`, `{é😀: x, a: "p, q", b: true}`},
	{"quotes", yamlKey, "a: 'x''y'\nb: \"x\\\"\n y\"", `{"a":"it's","b":"z"}`, "a: 'it''s'\nb: \"z\""},
	{"strings", yamlKey, "a: x\nb: x\nc: x", `{"a":"no","b":"1.10","c":"30s"}`, "a: \"no\"\nb: \"1.10\"\nc: 30s"},
	{"line break", yamlKey, "a: 'x'", `{"a":"1\nb: 2"}`, `a: "1\nb: 2"`},
	{"digits", yamlKey, "a: 1", `{"a":12345678901234567890.10}`, "a: 12345678901234567890.10"},
	{"empty", yamlKey, "a: # c\nb:\nc: ~", `{"a":1,"b":2,"c":3}`, "a: 1 # c\nb: 2\nc: 3"},
	{"Windows", yamlKey, "\ufeffa: 1\r\nb: 1\r\n", `{"a":2,"b":3}`, "\ufeffa: 2\r\nb: 3\r\n"},
	{"documents", yamlKey, "b: 1\n---\na: 1\n---\n", `{"a":2}`, "b: 1\n---\na: 2\n---\n"},
	{"override", yamlKey, "x: &x {a: 1}\nz: {<<: *x, a: 2}", `{"z":{"a":3}}`, "x: &x {a: 1}\nz: {<<: *x, a: 3}"},
	{"names", propertiesKey, "#a.b=1\na.b = 1\nc.d:1", `{"a":{"b":2},"c.d":3}`, "#a.b=1\na.b = 2\nc.d:3"},
	{"continuation", propertiesKey, "a=1,\\\r\n  2\r\nb=1\r\n", `{"a":3,"b":4}`, "a=3\r\nb=4\r\n"},
	{"separators", propertiesKey, "a 1\nb\nc\\=d=1", `{"a":"=","b":1,"c=d":2}`, "a \\=\nb=1\nc\\=d=2"},
	{"Latin-1", propertiesKey, "b=\xe9\na=\xe9\n", `{"a":" é\\"}`, "b=\xe9\na=\\ \\u00e9\\\\\n"},
	{"export", dotenvKey, "export a=1 # c\r\nb=1\r\n", `{"a":2,"b":"x y"}`, "export a=2 # c\r\nb='x y'\r\n"},
	{"quotes", dotenvKey, "b=\"1\na=1\"\na='1'", `{"a":"it's","b":2}`, "b=\"2\"\na=\"it's\""},
	{"empty", dotenvKey, "a= # c\nb=1 # c\nc=1", `{"a":1,"b":"","c":""}`, "a=1 # c\nb='' # c\nc="},
	{"dollar", dotenvKey, `a="x"`, `{"a":"pa$word"}`, `a='pa$word'`},
}

func TestApplyChangesOnlyValues(t *testing.T) {
	for _, c := range accepted {
		got, err := Apply(document.Part{Key: c.key, Value: []byte(c.text)}, []byte(c.patch))
		if err != nil || string(got) != c.want {
			t.Errorf("%s, %s: got %q, %v; want %q", c.key, c.name, got, err, c.want)
		}
	}
}

func TestApplyRefuses(t *testing.T) {
	for _, c := range []struct{ key, text, patch, want string }{
		{yamlKey, "a: secret", `{"a":1,"b":1}`, `"b" is not in the file`},
		{yamlKey, "a: {b: secret}", `{"a.b":1}`, "name a nested field"},
		{yamlKey, "a: secret", `{"a":null}`, "is null"},
		{yamlKey, "a: secret", `{"a":[1]}`, "is a list in the patch"},
		{yamlKey, "a: secret", `{"a":{}}`, "empty object"},
		{yamlKey, "a: secret", `"secret"`, "must be an object"},
		{yamlKey, "a: secret", `{"a":1e3}`, "exponent"},
		{yamlKey, "a: [secret]", `{"a":1}`, "only scalars"},
		{yamlKey, "a: &x secret\nb: *x", `{"a":1}`, "alias"},
		{yamlKey, "a: &x secret\nb: *x", `{"b":1}`, "alias"},
		{yamlKey, "a: &x {c: secret}\nb: {<<: *x}", `{"a":{"c":1}}`, "alias"},
		{yamlKey, "a: &x {c: secret}\nb: {<<: [*x]}", `{"b":{"c":1}}`, "alias"},
		{yamlKey, "a: &x {<<: *x}", `{"a":{"c":1}}`, "can't be read"},
		{yamlKey, "a: !vault secret", `{"a":1}`, "tag at line 1"},
		{yamlKey, "a: |\n  secret\n", `{"a":1}`, "several lines"},
		{yamlKey, "a: secret\n  more\n", `{"a":1}`, "several lines"},
		{yamlKey, "a: secret\n---\na: 2", `{"a":1}`, "lines 1 and 3"},
		{yamlKey, "secret: 1\nsecret: 2", `{"a":1}`, "line 2"},
		{yamlKey, "{a, b: secret}", `{"a":1}`, "exactly the requested fields"},
		{yamlKey, "\xff\xfea\x00:\x00 \x001\x00", `{"a":1}`, "UTF-16LE"},
		{yamlKey, "a: 2\nsops:\n  mac: ENC[AES256_GCM,secret]", `{"a":1}`, "encrypted"},
		{propertiesKey, "a=secret\n#---\na=2", `{"a":1}`, "lines 1 and 3"},
		{propertiesKey, "a.b=secret", `{"a":{"b":1},"a.b":2}`, "in the patch twice"},
		{propertiesKey, "a\\\n b=secret", `{"ab":1}`, "exactly the requested fields"},
		{dotenvKey, "a=1", `{"a":"${secret}"}`, "reference"},
		{dotenvKey, "a=$b/1", `{"a":"$b/secret"}`, "reference"},
		{dotenvKey, "a=1", `{"a":"secret\nb=1"}`, "line break"},
		{dotenvKey, "a=1", `{"a":"secret's $5"}`, "quotes or backslashes"},
	} {
		got, err := Apply(document.Part{Key: c.key, Value: []byte(c.text)}, []byte(c.patch))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("Apply(%q, %s) = %q, %v; want an error with %q and no value", c.text, c.patch, got, err, c.want)
		}
	}
}

// renderFields returns a file's fields as a render reads them, or nil if JSON can't hold them.
func renderFields(file document.Part) map[string]any {
	options := document.FileOptions{Format: document.JSON}
	rendered, err := new(document.Workspace).RenderFile([]document.Part{file}, options)
	var fields map[string]any
	if err != nil || json.Unmarshal(rendered.Bytes, &fields) != nil {
		return nil
	}
	return fields
}

func FuzzApply(f *testing.F) {
	for _, c := range accepted {
		f.Add(c.text, c.patch)
	}
	f.Fuzz(func(t *testing.T, text, value string) {
		patch, _ := json.Marshal(map[string]string{"a": value})
		for _, key := range []string{yamlKey, propertiesKey, dotenvKey} {
			file := document.Part{Key: key, Value: []byte(text)}
			want := renderFields(file)
			patched, err := Apply(file, patch)
			if err != nil || want == nil || !utf8.ValidString(value) {
				continue
			}
			want["a"] = value
			if got := renderFields(document.Part{Key: key, Value: patched}); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %q became %q: got %v, want %v", key, text, patched, got, want)
			}
		}
	})
}

func TestApplyKeepsSecondVariableOfLine(t *testing.T) {
	for text, want := range map[string]string{
		"export A=1 B=2":  "",
		"A=1; export B=2": "",
		"A= B=2":          "",
		`A="1" B="2"`:     "",
		`A="1 B=2"`:       `A="5"`,
		"A=-Xmx1g -Db=2":  "A=5",
		"A=1 # or B=2":    "A=5 # or B=2",
	} {
		got, err := Apply(document.Part{Key: ".env", Value: []byte(text)}, []byte(`{"A": 5}`))
		wantRefusal := want == ""
		if string(got) != want || (err != nil) != wantRefusal {
			t.Errorf("patch of %q: got %q and error %v, want %q", text, got, err, want)
		}
	}
}
