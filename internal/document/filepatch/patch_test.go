package filepatch

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const (
	yamlKey       = "app.yaml"
	propertiesKey = "app.properties"
	dotenvKey     = ".env"
	jsonKey       = "app.json"
	tomlFileKey   = "app.toml"
	springKey     = "prod/application.yml"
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
	{"UTF-16", yamlKey, "\xff\xfea\x00:\x00 \x001\x00", `{"a":"é"}`, "\xff\xfea\x00:\x00 \x00\xe9\x00"},
	{"UTF-16", dotenvKey, "\xfe\xff\x00a\x00=\x001", `{"a":2}`, "\xfe\xff\x00a\x00=\x002"},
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

	{"add", yamlKey, "db:\n    a: 1 # c\n    # d\nz: 1\n", `{"db":{"b":2},"m":{"k":[1]}}`,
		"db:\n    a: 1 # c\n    b: 2\n    # d\nz: 1\nm:\n    k:\n        - 1\n"},
	{"add to flow", yamlKey, "db: {a: 1}", `{"db":{"b":{"c":[1,"no"]}}}`, `db: {a: 1, b: {c: [1, "no"]}}`},
	{"add to empty", yamlKey, "a: {} # c\n  # d\n", `{"a":{"b":1},"c":2}`, "a: # c\n  b: 1\n  # d\nc: 2\n"},
	{"add to blank", yamlKey, "# c\n", `{"a":{"b":1}}`, "# c\na:\n  b: 1\n"},
	{"add to emptied", yamlKey, "{}\n", `{"a":1,"b":2}`, "a: 1\nb: 2\n"},
	{"add with CRLF", yamlKey, "a: 1\r\nb: 2", `{"c":{"d":3}}`, "a: 1\r\nb: 2\r\nc:\r\n  d: 3"},
	{"remove", yamlKey, "# a\na: |\n  x\n\n# b\nb: 1 # c\nc: 2\n", `{"a":null,"b":null}`, "# a\n\n# b\nc: 2\n"},
	{"empty a parent", yamlKey, "db: # c\n  # d\n  a: 1\n", `{"db":{"a":null}}`, "db: {} # c\n  # d\n"},
	{"empty the file", yamlKey, "# c\na: 1\n", `{"a":null}`, "# c\n{}\n"},
	{"absent parent", yamlKey, "a: 1\n", `{"b":{"c":null}}`, "a: 1\n"},
	{"absent below a value", yamlKey, "a: 1\nb:\n", `{"a":{"c":null},"b":{"c":null}}`, "a: 1\nb:\n"},
	{"absent in a blank file", yamlKey, "# c\n", `{"b":{"c":null}}`, "# c\n"},
	{"absent in all documents", yamlKey, "a: 1\n---\nb: 1\n", `{"c":null}`, "a: 1\n---\nb: 1\n"},
	{"absent parent", tomlFileKey, "a = 1\n", `{"b":{"c":{"d":null}}}`, "a = 1\n"},
	{"absent parent", jsonKey, `{"a":1}`, `{"a":{"c":null},"b":{"c":null}}`, `{"a":1}`},
	{"absent and new", jsonKey, `{"a":1}`, `{"b":{"c":{"d":null},"e":{}}}`, `{"a":1,"b":{"e":{}}}`},
	{"item", yamlKey, "l:\n- name: a # c\n  v: 1\n# d\n- name: b\n  v: 2\n",
		`{"l":[{"name":"c"},{"name":"a","v":1},{"name":"b","v":3}]}`,
		"l:\n- name: c\n- name: a # c\n  v: 1\n# d\n- name: b\n  v: 3\n"},
	{"flow items", yamlKey, "l: ['a', 'b', 'c'] # c", `{"l":["b","d","e"]}`, "l: ['b', 'd', 'e'] # c"},
	{"list to scalar", yamlKey, "a:\n- 1\n- 2\nb: 1\n", `{"a":"x","b":[[1],{"c":null}]}`,
		"a: x\nb:\n- - 1\n- c: null\n"},
	{"block scalar", yamlKey, "a: > # c\n    x\nb: 1\n", `{"a":"x\ny\n","c":"1\n2"}`,
		"a: | # c\n    x\n    y\nb: 1\nc: |-\n  1\n  2\n"},
	{"block scalar above a comment", yamlKey, "a: 1\n  # c\n", `{"a":"x\ny"}`, "a: \"x\\ny\"\n  # c\n"},
	{"folded", yamlKey, "a: x\n  y # c\nb: 1\n", `{"a":1}`, "a: 1 # c\nb: 1\n"},
	{"exponent", yamlKey, "a: 1", `{"a":1e-05}`, "a: 1.0e-05"},
	{"alias", yamlKey, "a: &x 1\nb: *x\nc: &y 2", `{"b":2,"c":3}`, "a: &x 1\nb: 2\nc: &y 3"},
	{"inherited", yamlKey, "x: &x {a: 1}\nz:\n  <<: *x\n", `{"z":{"a":2}}`, "x: &x {a: 1}\nz:\n  <<: *x\n  a: 2\n"},
	{"dotted", yamlKey, "spring:\n  db.url: a\n", `{"spring":{"db":{"url":"b"}}}`, "spring:\n  db.url: b\n"},
	{"dotted patch", yamlKey, "a:\n  b: 1\n", `{"a.b":2}`, "a:\n  b: 2\n"},
	{"dotted parent", springKey, "a.b:\n  c: 1\n", `{"a":{"b":{"d":2}}}`, "a.b:\n  c: 1\n  d: 2\n"},
	{"dotted twice", springKey, "a: {b: 1}\na.b: 2\n", `{"a":{"b":3}}`, "a: {b: 3}\na.b: 3\n"},
	{"dotted section", springKey, "a.b: 1\na.c: 2\nab: 3\n", `{"a":null}`, "ab: 3\n"},
	{"dotted items", springKey, "a[0]: 1\na[1]: 2\n", `{"a":[3]}`, "a:\n  - 3\n"},
	{"dotted label", yamlKey, "app: a\napp.io/b: c\n", `{"app":null}`, "app.io/b: c\n"},
	{"dotted logger", springKey, "org.a: x\norg.a.b: z\n", `{"org":{"a":null}}`, "org.a.b: z\n"},
	{"profile", springKey, "a: 1\n---\nspring.profiles: dev\nc: 1\n", `{"b":2}`,
		"a: 1\nb: 2\n---\nspring.profiles: dev\nc: 1\n"},

	{"layout", jsonKey, "{\n\t\"z\": 1.50, // c\n\t\"a\": [1, 2]\n}\n", `{"a":[1,2,3],"n":{"k":"<"}}`,
		"{\n\t\"z\": 1.50, // c\n\t\"a\": [1, 2, 3],\n\t\"n\": {\n\t\t\"k\": \"<\"\n\t}\n}\n"},
	{"last member", jsonKey, "{\n \"a\": 1, // c\n \"b\": 2\n}", `{"b":null}`, "{\n \"a\": 1 // c\n}"},
	{"trailing comma", jsonKey, "{\n \"a\": 1,\n}", `{"b":2}`, "{\n \"a\": 1,\n \"b\": 2,\n}"},
	{"compact", jsonKey, `{"b":1,"a":{"c":1}}`, `{"b":null,"a":{"c":null},"d":[1,2]}`, `{"a":{},"d":[1,2]}`},
	{"dots", jsonKey, `{"a.b":1}`, `{"a":{"b":2}}`, `{"a.b":2}`},
	{"dotted patch", jsonKey, `{"a":{"b":1,"c":1}}`, `{"a.b":2,"a.c":null}`, `{"a":{"b":2}}`},
	{"dotted patch", tomlFileKey, "[a]\nb = 1\n", `{"a.b":2}`, "[a]\nb = 2\n"},
	{"both spellings", jsonKey, `{"a":{"b":1},"a.b":1}`, `{"a.b":2}`, `{"a":{"b":1},"a.b":2}`},
	{"no object", jsonKey, "[2]\n", `[1]`, "[1]\n"},
	{"null", jsonKey, "null\n", `{"a":1}`, "{\"a\":1}\n"},

	{"tables", tomlFileKey, "# c\n[db]\na = 'x' # d\nb = 1\n\n[z]\n", `{"t":1,"db":{"a":"y","b":null,"c":{"d":[1]}}}`,
		"t = 1\n# c\n[db]\na = 'y' # d\nc = { d = [1] }\n\n[z]\n"},
	{"implied table", tomlFileKey, "x = 1\n[a.b]\nc = 1\n", `{"a":{"d":1},"y":2}`,
		"x = 1\ny = 2\n[a]\nd = 1\n\n[a.b]\nc = 1\n"},
	{"dotted keys", tomlFileKey, "a.b = 1\nc.d = 1\n", `{"a":{"e":2},"c":{"d":null}}`, "a.b = 1\na.e = 2\nc = {}\n"},
	{"list of tables", tomlFileKey, "[[s]]\nid = 1\n[[s]]\nid = 2 # c\n", `{"s":[{"id":2,"x":1},{"id":3}]}`,
		"[[s]]\nid = 2 # c\nx = 1\n\n[[s]]\nid = 3\n"},
	{"date", tomlFileKey, "a = 2020-01-01\n", `{"a":"2021-02-03","b":"2021-02-03"}`,
		"a = 2021-02-03\nb = \"2021-02-03\"\n"},
	{"empty the file", tomlFileKey, "[a]\nb = 1\n", `{"a":null}`, "#\n"},

	{"add", propertiesKey, "db.a = 1\nz=1", `{"db":{"b":2},"k y":"v"}`, "db.a = 1\ndb.b = 2\nz=1\nk\\ y=v"},
	{"remove", propertiesKey, "# c\na=1,\\\n 2\nb.c=1\nb.d=2\nbb=3\n", `{"a":null,"b":null}`, "# c\nbb=3\n"},
	{"remove a logger", propertiesKey, "l.a=1\nl.a.b=2\nl.c.d=3\n", `{"l":{"a":null},"l.c":null}`,
		"l.a.b=2\nl.c.d=3\n"},
	{"name in brackets", propertiesKey, "a=1\na[key]=2\nb[key]=3\n", `{"a":4,"b":null}`, "a=4\na[key]=2\n"},
	{"list in one line", propertiesKey, "a[]=x,y\nb[]=x,y\n", `{"a":["z"],"b":null}`, "a[0]=z\n"},
	{"list", propertiesKey, "l[0].a=1\nl[1].a=2\nm=a,b\nz=1\n", `{"l":[{"a":1,"b":2}],"m":["c"],"e":[]}`,
		"l[0].a=1\nl[0].b=2\nm[0]=c\nz=1\ne=\n"},
	{"profile", propertiesKey, "a=1\n#---\nspring.profiles=dev\n", `{"b":2}`, "a=1\nb=2\n#---\nspring.profiles=dev\n"},
	{"profile in camel case", propertiesKey, "a=1\n#---\nspring.config.activate.onProfile=dev\n", `{"b":2}`,
		"a=1\nb=2\n#---\nspring.config.activate.onProfile=dev\n"},
	{"add and remove", dotenvKey, "a=\"1\n2\"\nexport b=\"2\"\n", `{"a":null,"c":3}`,
		"export b=\"2\"\nexport c=\"3\"\n"},
}

func TestApplyChangesOnlyValues(t *testing.T) {
	for _, c := range accepted {
		got, err := Apply(document.Part{Key: c.key, Value: []byte(c.text)}, []byte(c.patch))
		if err != nil || string(got.Value) != c.want {
			t.Errorf("%s, %s: got %q, %v; want %q", c.key, c.name, got.Value, err, c.want)
		}
	}
}

func TestApplyRefuses(t *testing.T) {
	for _, c := range []struct{ key, text, patch, want string }{
		{yamlKey, "a: secret", `"secret"`, "must be an object"},
		{jsonKey, `{"a":"secret"}`, `[1]`, "must be an object"},
		{jsonKey, `["secret"]`, `[{"op":"remove","path":"/0"}]`, "JSON Patch"},
		{jsonKey, `["secret"]`, `{"0":1}`, "has no fields"},
		{jsonKey, `{"a":["secret"]}`, `{"a":{"0":1}}`, "send the list"},
		{jsonKey, `{"a":["secret"]}`, `{"a[0]":1}`, "send the list"},
		{jsonKey, `{"a":{"b":"secret"}}`, `{"a.c":1}`, "nest it too"},
		{yamlKey, "x: {a: {b: secret}}", `{"x":{"a.c":1}}`, "nest it too"},
		{tomlFileKey, "[a]\nb = 'secret'", `{"a.c":1}`, "nest it too"},
		{yamlKey, "a: &x secret\nb: *x", `{"a":1}`, "alias"},
		{yamlKey, "a: {c: &x secret}\nb: *x", `{"a":null}`, "alias"},
		{yamlKey, "a: &x {c: secret}\nb: *x", `{"b":{"c":1}}`, "alias"},
		{yamlKey, "a: &x {c: 1}\nb: {<<: *x, c: secret, d: 1}", `{"b":{"c":null}}`, "alias"},
		{yamlKey, "a: [secret]", `{"a":{"0":1}}`, "send the list"},
		{yamlKey, "a: [secret]", `{"a":{"0":null}}`, "send the list"},
		{yamlKey, "a: [{b: secret}]", `{"a[0]":{"b":1}}`, "send the list"},
		{yamlKey, "a: {b: secret}", `{"a.b":1,"a":{"b":2}}`, "in the patch twice"},
		{yamlKey, "- secret", `{"a":1}`, "has no fields"},
		{yamlKey, "a: secret\n---\nb: 2", `{"c":1}`, "which of its documents"},
		{tomlFileKey, "a = ['secret']", `{"a":[null]}`, "TOML has no null"},
		{tomlFileKey, "a = 'secret'", `{"a":99999999999999999999}`, "after the patch"},
		{propertiesKey, "a[0]=secret", `{"a":{"0":1}}`, "send the list"},
		{propertiesKey, "a[key]=secret", `{"a":1}`, "the parent or a child of the property at line 1"},
		{propertiesKey, "a[0=secret", `{"a":1}`, "the parent or a child of the property at line 1"},
		{propertiesKey, "a[0]=secret\na[1]=b", `{"a[0]":null}`, `the list "a" would lack its item 0`},
		{propertiesKey, "a[0].n[0]=secret", `{"a[0].n[2]":1}`, `the list "a[0].n" would lack its item 1`},
		{propertiesKey, "k=secret", `{"a[0]":1,"a[2]":1}`, `the list "a" would lack its item 1`},
		{propertiesKey, "a.b=secret", `{"a":1}`, "parent or a child"},
		{propertiesKey, "a=secret", `{"a":{"b":1}}`, "parent or a child"},
		{propertiesKey, "a=secret", `{"a":[null]}`, "can't hold"},
		{propertiesKey, "a=secret\na=2", `{"a":1}`, "more than once"},
		{dotenvKey, "a=secret", `{"a":[1]}`, "only strings"},
		{dotenvKey, "a=secret", `{"db":{"pool":1}}`, "DB_POOL"},
		{dotenvKey, "a=secret", `{"b c":1}`, "no name of a variable"},
		{yamlKey, "a: &x {c: secret}\nb: {<<: *x}", `{"a":{"c":1}}`, "alias"},
		{yamlKey, "a: &x {c: secret}\nb: {<<: [*x], d: 1}", `{"b":{"c":null}}`, "alias"},
		{yamlKey, "a: &x {<<: *x}", `{"a":{"c":1}}`, "can't be read"},
		{yamlKey, "a: !vault secret", `{"a":1}`, "tag at line 1"},
		{yamlKey, "a: secret\n---\na: 2", `{"a":1}`, "lines 1 and 3"},
		{yamlKey, "secret: 1\nsecret: 2", `{"a":1}`, "line 2"},
		{yamlKey, "{a, b: secret}", `{"a":1}`, "exactly the requested fields"},
		{yamlKey, "a\x00:\x00 \x001\x00", `{"a":1}`, "without a byte order mark"},
		{propertiesKey, "a=\xe9\nb=\xdf\xbb", `{"a":1}`, "exactly the requested fields"},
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
			t.Errorf("Apply(%q, %s) = %q, %v; want an error with %q and no value",
				c.text, c.patch, got.Value, err, c.want)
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
		for _, key := range []string{yamlKey, jsonKey, tomlFileKey, propertiesKey, dotenvKey} {
			file := document.Part{Key: key, Value: []byte(text)}
			want := renderFields(file)
			patched, err := Apply(file, patch)
			if err != nil || want == nil || !utf8.ValidString(value) {
				continue
			}
			want["a"] = value
			if got := renderFields(document.Part{Key: key, Value: patched.Value}); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: %q became %q: got %v, want %v", key, text, patched.Value, got, want)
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
		if string(got.Value) != want || (err != nil) != wantRefusal {
			t.Errorf("patch of %q: got %q and error %v, want %q", text, got.Value, err, want)
		}
		got, err = Apply(document.Part{Key: ".env", Value: []byte(text)}, []byte(`{"A": null}`))
		if (err != nil) != wantRefusal {
			t.Errorf("removal from %q: got %q and error %v, want a refusal: %t", text, got.Value, err, wantRefusal)
		}
	}
}

func TestApplyKeepsQuotingOfVariables(t *testing.T) {
	for _, c := range []struct{ text, value, want, warning string }{
		{"A=-Xmx1g -Xms1g", "-Xmx2g -Xms2g", "A=-Xmx2g -Xms2g", ""},
		{"A=1\nB=x?a=1&b=2", `{"a": 1}`, "A={\"a\": 1}\nB=x?a=1&b=2", ""},
		{"B=a b", "c&d", "B=a b\nA=c&d", ""},
		{"A=1\nB='x'", "a b", "A='a b'\nB='x'", ""},
		{"A=1", "a b", "A=a b", "if a shell reads the file"},
		{"A=1", "pa$word", "A='pa$word'", "keep quotes as text"},
		{"A=a b", "a #b", "A='a #b'", "keep quotes as text"},
	} {
		patch, _ := json.Marshal(map[string]string{"A": c.value})
		got, err := Apply(document.Part{Key: dotenvKey, Value: []byte(c.text)}, patch)
		warning := strings.Join(got.Warnings, "")
		warnsRightly := strings.Contains(warning, c.warning) && (warning == "") == (c.warning == "")
		if err != nil || string(got.Value) != c.want || !warnsRightly {
			t.Errorf("Apply(%q, %s) = %q, %q, %v; want %q, %q",
				c.text, patch, got.Value, warning, err, c.want, c.warning)
		}
	}
}

// TestApplyToManyFields has so many fields that a quadratic editor takes minutes.
func TestApplyToManyFields(t *testing.T) {
	tier.Long(t)
	const fields = 25_000
	for _, c := range []struct{ key, start, field, end string }{
		{yamlKey, "", "k%d: 1\n", ""},
		{springKey, "", "a.k%d: 1\n", ""},
		{yamlKey, "{", "k%d: 1, ", "}"},
		{jsonKey, "{", `"k%d":1,`, "}"},
		{tomlFileKey, "", "k%d = 1\n", ""},
		{propertiesKey, "", "a.k%d=1\n", ""},
		{dotenvKey, "", "k%d=1\n", ""},
	} {
		var text strings.Builder
		changes := map[string]any{}
		for i := range fields {
			fmt.Fprintf(&text, c.field, i)
			changes[fmt.Sprint("k", i+i%3/2*fields)] = []any{nil, 2, 3}[i%3]
		}
		patch, _ := json.Marshal(changes)
		if strings.HasPrefix(c.field, "a.") {
			patch = fmt.Appendf(nil, `{"a":%s}`, patch)
		}
		got, err := Apply(document.Part{Key: c.key, Value: []byte(c.start + text.String() + c.end)}, patch)
		if count := strings.Count(string(got.Value), "k"); err != nil || count != fields-1 {
			t.Errorf("Apply to %q gives %d fields and error %v, want %d", c.field, count, err, fields-1)
		}
	}
}

func TestApplyWarnsOfADottedNameInEveryNestedFormat(t *testing.T) {
	for _, c := range []struct {
		key, file, patch string
		want             int
	}{
		{jsonKey, `{"a":1}`, `{"db.pool":32}`, 1},
		{jsonKey, `{"db":{"pool":8}}`, `{"db.pool":32}`, 0},
		{jsonKey, `{"db":{"pool":8}}`, `{"db.size":null}`, 0},
		{jsonKey, `{"db":{"pool":8}}`, `{"db":{"example.com":1}}`, 0},
		{jsonKey, `{"editor.tabSize":2}`, `{"editor.wrap":true}`, 0},
		{yamlKey, "a: 1\n", `{"db.size":32}`, 1},
		{tomlFileKey, "a = 1\n", `{"db.pool":32}`, 1},
	} {
		got, err := Apply(document.Part{Key: c.key, Value: []byte(c.file)}, []byte(c.patch))
		if err != nil || len(got.Warnings) != c.want {
			t.Errorf("Apply(%s, %s) warns %q, %v; want %d warnings", c.file, c.patch, got.Warnings, err, c.want)
		}
	}
}
