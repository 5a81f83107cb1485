package exchange

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"unicode/utf16"
)

type pairs = map[string]string

func (s *Source) pairs() pairs {
	all := pairs{}
	for _, i := range s.Items {
		all[i.Key] = string(i.Value)
	}
	return all
}

func mustRead(t testing.TB, text, name string, format Format) *Source {
	t.Helper()
	s, err := Read(strings.NewReader(text), name, format, "")
	if err != nil {
		t.Fatalf("%.500q: %v", text, err)
	}
	return s
}

const configMapHead = "apiVersion: v1\nkind: ConfigMap\n"

// samples are valid files. remark is part of a note or warning, or empty if there is none.
var samples = []struct {
	name   string
	format Format
	text   string
	want   pairs
	remark string
}{
	{"empty", Auto, "\n", pairs{}, ""},
	{"empty array", Auto, "[]", pairs{}, ""},
	{"lines.env", Auto, `{"key":"a","text":"é","flags":1}` + "\n\n\ufeff" + `{"KEY":"b","Base64":"AP8="}`,
		pairs{"a": "é", "b": "\x00\xff"}, "ignored unknown fields"},
	{"array", Auto, "[\n{\"key\":\"a\",\n\"text\":\"1\"},{\"key\":\"b\",\"text\":\"\"}]", pairs{"a": "1", "b": ""}, ""},
	{"consul", Auto, `[{"key":"a/","flags":0,"value":""},{"key":"a/b","flags":0,"value":"NQ=="}]`,
		pairs{"a/b": "5"}, `folder marker: "a/"`},
	{"consul API", Auto, `[{"Key":"a","Flags":7,"Value":null,"ModifyIndex":3}]`, pairs{"a": ""}, "dropped Consul's flags"},
	{"etcd", Auto, `{"header":{},"kvs":[{"key":"L2E=","value":"MQ=="},{"key":"L2I="}]}`,
		pairs{"a": "1", "b": ""}, `slash: "/a" and 1 more`},
	{"etcd gateway", Auto, `{"kvs":[{"key":"YQ==","value":"MQ==","lease":"7"}],"count":"1"}`, pairs{"a": "1"}, "lease"},
	{"etcd, no match", Auto, `{"header":{"revision":1}}`, pairs{}, ""},
	{"etcd, no revision", Auto, `{"header":{"cluster_id":1}}`, pairs{}, ""},
	{"etcd, empty header", Auto, `{"header":{}}`, pairs{}, ""},
	{"null", Nested, "db:\n  password:", pairs{"db/password": "null"},
		`deletes the key of an earlier layer: "db/password"`},
	{"zip", Nested, "a: 01234\nb: [08080]", pairs{"a": "01234", "b": `["08080"]`}, "leading zero"},
	{"etcd, empty value", Etcd, `{"kvs":[{"key":"YQ=="}]}`, pairs{"a": ""}, ""},
	{"configmap", Auto, "# c\n---\n" + configMapHead + "data:\n  null: |\n    é\n    b\n", pairs{"null": "é\nb\n"}, ""},
	{"misindented", Auto, configMapHead + "data:\na: b\n", pairs{}, `unknown field "a" near line 4`},
	{"flow", Auto, "{apiVersion: v1, kind: ConfigMap, data: {a: b}}", pairs{"a": "b"}, ""},
	{"API list", Auto, `{"kind":"ConfigMapList","apiVersion":"v1","items":[{"data":{"a":"\ud83d\ude00\/"}}]}`,
		pairs{"a": "😀/"}, ""},
	{"A.ENV", Auto, "# c\nexport a = x y # c\nb=#fff\nc= # c\nd=a=b\n",
		pairs{"a": "x y", "b": "#fff", "c": "", "d": "a=b"}, "A.ENV:3: # stays"},
	{".env.local", Auto, "a=\"é\n#\\n\\\"\" # c\nb='$X\\'\nc=`'\"`\nd='it'\\''s'",
		pairs{"a": "é\n#\n\"", "b": `$X\`, "c": `'"`, "d": "it's"}, ""},
	{"variable", Auto, "A='\n'\nB=pa$SWORD", pairs{"A": "\n", "B": "pa$SWORD"}, "variable:3: $NAME is stored as written"},
	{"escape", Auto, `A="C:\temp"`, pairs{"A": "C:\temp"}, "use single quotes"},
	{"typographic", Auto, "A=“b”", pairs{"A": "“b”"}, "straight quotes"},
	{"twice", Auto, "a.b=1\na.b=2", pairs{"a.b": "2"}, `twice:2: key "a.b" overrides twice:1`},
	{"docker", EnvFile, "A=\"x\" # y \n", pairs{"A": `"x" # y `}, "as in Docker"},
	{"quoted.properties", Auto, `a="b"`, pairs{"a": `"b"`}, "the quotes stay"},
	{"a.Properties", Auto, "! c\\\na\\\n .b : é,\\\n  #y\nc=${c}\\uD83D\\uDE00\nd\\ e=\\\\\nf=\\",
		pairs{"a.b": "é,#y", "c": "${c}😀", "d e": `\`, "f": ""}, ""},
	{"space.properties", Auto, "a=b \n", pairs{"a": "b "}, "trailing white space"},
	{"title.properties", Auto, "My settings\n", pairs{"My": "settings"}, "first word is the key"},
	{"spring.properties", Auto, "a=1\n#---\nb=2", pairs{"a": "1", "b": "2"}, "one file per profile"},
	{"json", Nested, `{"a":{"n":9007199254740993,"s":"é","l":["<"],"o":{}}}`,
		pairs{"a/n": "9007199254740993", "a/s": "é", "a/l": `["<"]`, "a/o": "{}"}, ""},
	{"yaml", Nested, "a: &a {b: 1.10}\nc: {<<: *a, d: NO}",
		pairs{"a/b": "1.10", "c/b": "1.10", "c/d": "NO"}, "yaml:2: an unquoted no"},
	{"labels", Nested, "a: {k8s.io/name: b}", pairs{"a": `{"k8s.io/name":"b"}`}, "as one JSON value"},
}

func TestSamplesReadAlikeInEveryEncoding(t *testing.T) {
	for _, c := range samples {
		windows := "\ufeff" + strings.ReplaceAll(c.text, "\n", "\r\n")
		var wide []byte
		for _, unit := range utf16.Encode([]rune(windows)) {
			wide = append(wide, byte(unit), byte(unit>>8))
		}
		for _, text := range []string{c.text, windows, string(wide), strings.ReplaceAll(c.text, "\n", "\r")} {
			s := mustRead(t, text, c.name, c.format)
			remarks := fmt.Sprint(s.Notes, s.Warnings)
			if !maps.Equal(s.pairs(), c.want) || !strings.Contains(remarks, c.remark) || (c.remark == "" && remarks != "[] []") {
				t.Errorf("%q: got %q %s, want %q %s", text, s.pairs(), remarks, c.want, c.remark)
			}
		}
	}
	if s := mustRead(t, "a=caf\xe9", "a.properties", Auto); s.pairs()["a"] != "café" || len(s.Notes) != 1 {
		t.Errorf("Latin-1: got %q %v", s.pairs(), s.Notes)
	}
}

func TestErrorsNamePlaceAndCauseButNoValue(t *testing.T) {
	const entry = `{"key":"a","text":"hush"}` + "\n"
	for _, c := range []struct {
		format     Format
		text, want string
	}{
		{Auto, entry + `{"key":"b","text":"hush"` + "\n" + entry, "f:2: invalid JSON: the text ends early"},
		{Auto, "[" + entry + ",\n]", "f:3: invalid JSON: a trailing comma"},
		{Auto, "[" + entry, "ends early"},
		{Auto, entry + `{"key":"b","text":"hush\ud800"}`, `f:2: a \u escape is half`},
		{Auto, `{"key":"a","text":"hush","text":""}`, "f:1: a name appears twice"},
		{Auto, `[{"key":"a","value":"hush"}]`, "--format consul"},
		{Auto, `[{"key":"a","flags":0,"value":"hush!"}]`, `needs a "value" in base64`},
		{Auto, `[{"key":"a/","flags":0,"value":"hush"}]`, "rename the key"},
		{Auto, "\n```json\n" + entry, "f:2: the file starts with a Markdown code fence"},
		{Auto, "// hush\n" + entry, "f:1: the file starts with a // comment"},
		{Consul, entry, `needs a "value"`},
		{Auto, `{"kvs":[{"key":"YQ==","value":"hush"}],"more":true}`, "without --limit"},
		{Auto, `{"kvs":[{"key":"YQ=="}]}`, "without --keys-only"},
		{Auto, `{"kvs":[{"key":"YQ=="},{"key":"L2E="}]}`, `entry 2: key "a" is also in`},
		{Auto, `{"header":{"title":"hush"}}`, "--format nested"},
		{Auto, `{"a":"hush"}`, "unknown format"},
		{Auto, "[db]\na=hush", "unknown format"},
		{Auto, `a.b="hush"`, "add --format dotenv, env-file or properties"},
		{Auto, "A=1\nhush", `f:2: the line has no "="`},
		{Auto, "A=1\nB: hush=", "f:2: invalid name"},
		{Auto, "A=\"hush\nB=\"2\"", "f:1: the closing quote is missing"},
		{Auto, `A="hush="2"`, "f:1: the quotes are unbalanced"},
		{Auto, "A='hush", "f:1: the closing quote is missing"},
		{Auto, "A=1\nB=hush\xe9", "line 2: byte 0xE9 is not UTF-8"},
		{Auto, configMapHead + "data:\n  a: hush\n  a: b", `line 5: key "a" appears twice`},
		{Auto, configMapHead + "data:\n\ta: hush", "line 4: invalid YAML: a tab"},
		{Properties, "a=1\nopus/48000=hush", `f:2: the name "opus/48000" has a slash`},
		{Properties, "\n=hush", "f:2: the key is missing"},
		{Properties, `a=C:\users\hush`, `f:1: \u needs four`},
		{Properties, `a=hush\uD800`, "surrogate"},
		{Properties, "\ufeffa=\xe9", "not UTF-8"},
		{Auto, "A\x00=\x001\x00", "without a byte order mark"},
		{Properties, "a=5\x80", "not UTF-8"},
		{Nested, "[{}]", "an object at the top"},
		{Nested, "a: 1\n---\nb: 2", "document"},
		{Nested, "a/b: hush", "key segment"},
		{Directory, entry, "not a directory"},
		// Limits.
		{Lines, strings.Repeat("[", 20_000), "depth"},
		{ConfigMap, strings.Repeat("[", 20_000), "depth"},
		{Nested, strings.Repeat(`{"a":`, 65) + "1" + strings.Repeat("}", 65), "64"},
		{Nested, "a: &a " + strings.Repeat("x", 100_000) + "\nb: [" + strings.Repeat("*a,", 1000) + "]", "aliases expanded"},
		{EnvFile, "A=" + strings.Repeat("x", MaxValueBytes+1), "exceeds the limit"},
	} {
		_, err := Read(strings.NewReader(c.text), "f", c.format, "")
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("%.80q: got %v, want %s", c.text, err, c.want)
		}
	}
}

func TestReadRefusesToSplitTOML(t *testing.T) {
	for _, format := range []Format{Auto, Nested} {
		_, err := Read(strings.NewReader("port = 8080\n"), "app.toml", format, "")
		if !strings.Contains(fmt.Sprint(err), "is TOML") {
			t.Errorf("Read of TOML as %s = %v, want a refusal", format, err)
		}
	}
}

func TestOversizedFilesAreRefusedUnread(t *testing.T) {
	for name, size := range map[string]int64{"a.env": maxTextBytes, "a.jsonl": maxInputBytes} {
		file := filepath.Join(tree(t, pairs{name: ""}), name)
		for size, want := range map[int64]string{size + 1: "exceeds the limit", size: "binary file"} {
			if err := os.Truncate(file, size); err != nil {
				t.Fatal(err)
			}
			if _, err := ReadPath(file, Auto, ""); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("%s of %d bytes: got %v, want %s", name, size, err, want)
			}
		}
	}
}

func TestLargeConfigMapsKeepMergeKeys(t *testing.T) {
	text := configMapHead + "metadata: {labels: &base {k1: base, extra: base}}\ndata:\n  <<: *base\n  blank:\n  7: seven\n"
	want := pairs{"extra": "base", "blank": "", "7": "seven"}
	for n := 1; n < 3*mappingChunk; n++ {
		text += fmt.Sprintf("  k%d: own\n", n)
		want[fmt.Sprint("k", n)] = "own"
		if got := mustRead(t, text, "f", Auto).pairs(); !maps.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
}

// fuzzFormat checks that errors name the file, and that accepted input survives an export.
func fuzzFormat(f *testing.F, format Format) {
	for _, c := range samples {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		s, err := Read(strings.NewReader(text), "input", format, "")
		if err != nil {
			if !strings.HasPrefix(err.Error(), "input") {
				t.Fatalf("the error names no file: %v", err)
			}
			return
		}
		again := mustRead(t, encode(t, Lines, s.pairs()), "export", Auto)
		if !maps.Equal(again.pairs(), s.pairs()) || again.Bytes != s.Bytes {
			t.Fatalf("%q (%d bytes) came back as %q (%d)", s.pairs(), s.Bytes, again.pairs(), again.Bytes)
		}
	})
}

func FuzzAuto(f *testing.F)       { fuzzFormat(f, Auto) }
func FuzzLines(f *testing.F)      { fuzzFormat(f, Lines) }
func FuzzConfigMap(f *testing.F)  { fuzzFormat(f, ConfigMap) }
func FuzzConsul(f *testing.F)     { fuzzFormat(f, Consul) }
func FuzzEtcd(f *testing.F)       { fuzzFormat(f, Etcd) }
func FuzzDotenv(f *testing.F)     { fuzzFormat(f, Dotenv) }
func FuzzEnvFile(f *testing.F)    { fuzzFormat(f, EnvFile) }
func FuzzProperties(f *testing.F) { fuzzFormat(f, Properties) }
func FuzzNested(f *testing.F)     { fuzzFormat(f, Nested) }

func TestUnknownFieldsOfAnEntryAreReported(t *testing.T) {
	s := mustRead(t, `{"key":"a","text":"1","createRevision":1,"contentType":"application/json"}`, "a.jsonl", Auto)
	if len(s.Notes) != 1 || s.Notes[0].First != "contentType" || s.Notes[0].Count != 1 {
		t.Errorf("notes: %v", s.Notes)
	}
}
