package document_test

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/pelletier/go-toml/v2"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/conclave-dev/conclave/internal/document"
)

// files makes sources from keys and values. Their names decide how they are read.
func files(pairs ...string) (sources []document.Part) {
	for i := 0; i < len(pairs); i += 2 {
		sources = append(sources, document.Part{
			Key: pairs[i], MediaType: "text/plain", Value: []byte(pairs[i+1]), Revision: uint64(i/2 + 1),
		})
	}
	return sources
}

func renderFile(sources []document.Part, o document.FileOptions) (document.Result, error) {
	return new(document.Workspace).RenderFile(sources, o)
}

type fileOptions = document.FileOptions

const springFile = `spring:
  profiles:
    group: {prod: [cloud]}
port: 80
---
spring.config.activate.on-profile: cloud
port: 81
---
spring:
  config:
    activate:
      on-profile: '!prod'
debug: true
---
spring.config.activate.on-profile: [test, "prod & (eu | us)"]
region: é
`

var mergedFiles = map[string]struct {
	sources []document.Part
	options fileOptions
	want    string
}{
	"YAML keeps order, spelling and comments": {files(
		"a.yaml", "# Shop\n\n# Routes\nz: # in order\n  users: 0755 # mode\n  all: 'x'\n  old: 1\nflag: yes\nv: 1.10\nl: [a, b]\n",
		"b.yaml", "z:\n  old: null\n  # New\n  extra: !Ref x\n  all: \"y\" # why\nl: [c]\n"), fileOptions{},
		"# Shop\n\n# Routes\nz: # in order\n  users: 0755 # mode\n  all: \"y\" # why\n  # New\n  extra: !Ref x\nflag: yes\nv: 1.10\nl: [c]\n"},
	"aliases and block scalars": {files(
		"a.yaml", "d: &d {x: 1, y: 2}\ne:\n  <<: *d\n  x: 3\nt: |\n  a\n   b\nnone:\n", "b.yaml", "d: {y: 5}\n"),
		fileOptions{},
		"d:\n  x: 1\n  y: 5\ne:\n  x: 3\n  y: 2\nt: |\n  a\n   b\nnone:\n"},
	"an overlay of comments changes nothing": {files("a.yaml", "a: 1\n", "b.yaml", "# a: 2\n", "c.json", "// none\n"),
		fileOptions{}, "a: 1\n"},
	"JSON with comments": {files(
		"a.json", "{ // c\n\"Z\": {\"u\": \"http://x/*y*/\", /* c */ \"n\": 1.50,},\n\"A\": [1,],}",
		"b.json", `{"Z":{"k":{}}}`), fileOptions{},
		"{\n  \"Z\": {\n    \"u\": \"http://x/*y*/\",\n    \"n\": 1.50,\n    \"k\": {}\n  },\n  \"A\": [\n    1\n  ]\n}\n"},
	"asked JSON is strict": {files("a.json", "[1, // c\n]"), fileOptions{Format: document.JSON}, "[\n  1\n]\n"},
	"variables": {files("a.yaml", "db: {pool: 8, max-idle: 0755, pw: }\nhosts: [a, {n: b}]\nnone: {}\n2fa: '${X}'\n",
		"b.yaml", "db: {pool: 32}\n"),
		fileOptions{Format: document.Env}, "DB_POOL='32'\nDB_MAX_IDLE='0755'\nDB_PW=''\nHOSTS_0='a'\nHOSTS_1_N='b'\n_2FA='${X}'\n"},
	"separator": {files("a.json", `{"Db":{"Pool":8,"L":[1]}}`, "b.env", "db__pool=9\nDb__New=x\n"),
		fileOptions{Format: document.EnvFile, KeepCase: true, Separator: "__"}, "Db__Pool=9\nDb__L__0=1\nDb__New=x\n"},
	"variables override fields": {files("a.yaml", "db: {host: dev, pool_size: 8}\ns: [{h: a}, {h: b}, {h: c}]\nl: [1]\n",
		".env.prod", "DB_HOST=prod\nDB_POOL_SIZE=32\nS_0_H=x\nL_0=2\nL_1=3\n"), fileOptions{},
		"db:\n  host: prod\n  pool_size: 32\ns:\n  - h: x\nl:\n  - 2\n  - 3\n"},
	"properties override dotted names and lists": {files("a.yaml", "log:\n  org.web: INFO\nhosts: [a, b, c]\n",
		"b.properties", "log.org.web=WARN\nhosts[1]=y2\nhosts[0]=x\nnew.key=1\n"), fileOptions{},
		"log:\n  org.web: WARN\nhosts:\n  - x\n  - y2\nnew:\n  key: \"1\"\n"},
	"properties keep names and order": {files(
		"a.properties", "a.b=1\nc=2\na.b.c=3\ncors.[/api/**].o=4\nm[x.y]=5\nh[0]=a\nh[1]=b\nodd..name=6\ncodes[404]=7\n",
		"b.properties", "c.d=8\na=9\nh[0]=z\ncors[/api/**].o=10\n"), fileOptions{},
		"a.b=1\nc=2\na.b.c=3\ncors.[/api/**].o=10\nm[x.y]=5\nh[0]=z\nodd..name=6\ncodes[404]=7\nc.d=8\na=9\n"},
	"a dotted list replaces a nested one": {files("a.yaml", "a: {h: [p, q]}\n", "b.yaml", "a.h: [x]\n"),
		fileOptions{Format: document.Properties}, "a.h[0]=x\n"},
	"dotenv keeps quotes and case": {files("a.env", "export A=1\nhttp_proxy=a\nHTTP_PROXY=b\nU=${B}/x\n",
		"b.env", "A=\"2 3\" # c\nhttp_proxy='$c'\n"), fileOptions{},
		"A=\"2 3\" # c\nhttp_proxy='$c'\nHTTP_PROXY=b\nU=${B}/x\n"},
	"TOML": {files("a.toml", "z = 1_000\nd = 2026-01-02\n[s.t]\nm = 0o755\n[[r]]\np = 'a'\n[r.o]\nq = [1, {x = inf}]\n[[r]]\np = 'b'\n",
		"b.toml", "s.t.'a b' = true\nz = 1e3\n"), fileOptions{},
		"z = 1e3\nd = 2026-01-02\n\n[s]\n\n[s.t]\nm = 0o755\n\"a b\" = true\n\n[[r]]\np = \"a\"\n\n[r.o]\nq = [1, {x = inf}]\n\n[[r]]\np = \"b\"\n"},
	"TOML as YAML": {files("a.toml", "n = 0x10\ns = 'no'\n"),
		fileOptions{Format: document.YAML}, "\"n\": 16\ns: \"no\"\n"},
	"profiles": {files("a.yml", springFile), fileOptions{Profile: "prod,eu", Format: document.EnvFile},
		"SPRING_PROFILES_GROUP_PROD_0=cloud\nPORT=81\nREGION=é\n"},
	"the default profile": {files("a.yml", springFile), fileOptions{Profile: "default"},
		"spring:\n  profiles:\n    group:\n      prod: [cloud]\nport: 80\ndebug: true\n"},
	"profiles in properties": {files("a.properties", "a=1\n#---\nspring.config.activate.on-profile=x\na=2\n#---\nspring.profiles=y\na=3\n"),
		fileOptions{Profile: "x"}, "a=2\n"},
}

func TestFilesMergeInEveryEncoding(t *testing.T) {
	encodings := map[string]func(string) string{
		"plain": func(s string) string { return s },
		"BOM":   func(s string) string { return "\ufeff" + s },
		"CRLF":  func(s string) string { return strings.ReplaceAll(s, "\n", "\r\n") },
		"UTF-16": func(s string) string {
			var out []byte
			for _, unit := range utf16.Encode([]rune("\ufeff" + strings.ReplaceAll(s, "\n", "\r\n"))) {
				out = append(out, byte(unit), byte(unit>>8))
			}
			return string(out)
		},
	}
	for name, c := range mergedFiles {
		for encoding, encode := range encodings {
			for _, mediaType := range []string{"text/plain", "application/octet-stream"} {
				var sources []document.Part
				for _, source := range c.sources {
					sources = append(sources, document.Part{
						Key: source.Key, MediaType: mediaType, Value: []byte(encode(string(source.Value))),
					})
				}
				if got, err := renderFile(sources, c.options); string(got.Bytes) != c.want || got.Warnings != nil {
					t.Fatalf("%s, %s: got %v %q\n%s\nwant\n%s", name, encoding, err, got.Warnings, got.Bytes, c.want)
				}
			}
		}
	}
}

func TestASingleSourceComesAsItIsStored(t *testing.T) {
	for _, c := range []struct {
		key, value string
		options    fileOptions
	}{
		{"a.yaml", "# c\r\na:   010\r\n", fileOptions{}},
		{"a.yaml", "a:   1\n", fileOptions{Profile: "prod", Format: document.YAML}},
		{"a.yaml", springFile, fileOptions{}}, {"a.json", "{broken", fileOptions{}},
		{"a.p12", "\x00\xff", fileOptions{Profile: "prod"}},
	} {
		if got, err := renderFile(files(c.key, c.value), c.options); err != nil ||
			string(got.Bytes) != c.value || got.MediaType != "text/plain" {
			t.Errorf("%q: got %+v, %v", c.value, got, err)
		}
	}
}

func TestFileErrorsNameKeyLineAndRemedy(t *testing.T) {
	asJSON, asEnv := fileOptions{Format: document.JSON}, fileOptions{Format: document.Env}
	for _, c := range []struct {
		sources []document.Part
		options fileOptions
		want    string
	}{
		{files("a.yaml", "a: 1\nb: [SECRET\n"), asJSON, `"a.yaml" can't be read as yaml: line 2: invalid YAML`},
		{files("a.json", "{\n\"a\": 1\n\"b\": SECRET}"), asEnv, `"a.json" can't be read as json: line 3: invalid JSON`},
		{files("a.json", "{\"a\":1,\n\"a\":\"SECRET\"}"), asEnv, `line 2: the field "a" appears twice; remove one`},
		{files("a.toml", "a = 1\nb = SECRET\n"), asJSON, `line 2: invalid TOML`},
		{files("a.toml", "[a]\n[b]\n[a]\n"), asJSON, `line 3: the field "a" appears twice`},
		{files("a.env", "A=1\nB='SECRET\n"), asJSON, `line 2: the closing quote is missing; add it`},
		{files("a.yml", springFile, "b.yml", "a: 1"), fileOptions{},
			`"a.yml" line 6: another document starts here; select among them with profile`},
		{files("a.yml", "a: 1", "b.yml", "spring.profiles: x"), fileOptions{},
			`"b.yml" line 1: the document depends on a profile; set profile`},
		{files("a.yml", "a: 1\n---\nspring.config.activate.onProfile: dev\na: SECRET"), asEnv,
			`line 3: another document starts here; select among them with profile`},
		{files("a.properties", "a=1\n#---\nspring.config.activate.on_profile=dev\na=SECRET"), asEnv,
			`another document starts here; select among them with profile`},
		{files("a.yml", "a: 1\n---\nspring.config.activate.on-cloud-platform: heroku\na: SECRET"), asEnv,
			`line 3: only the program knows its cloud platform`},
		{files("a.yml", "spring.config.activate.onCloudPlatform: heroku\na: SECRET\n---\nb: 1", "b.yml", "c: 1"),
			fileOptions{}, `"a.yml" line 1: only the program knows its cloud platform`},
		{files("a.yml", "spring.profiles: a & b | c"), fileOptions{Profile: "a"},
			`line 1: the profile expression is invalid`},
		{files("a.yml", "h: [a, b]", "b.properties", "\nh[1]=SECRET"), fileOptions{},
			`"b.properties" line 2: the items of "h" have a gap`},
		{files("a.yml", "a: 1", "b.yml", "[1]"), fileOptions{}, `"a.yml" and "b.yml" can't be merged`},
		{files("a.yml", "a-b: 1\na_b: SECRET"), asEnv, `line 2: this field and the one at line 1 are both the variable A_B`},
		{files("a.yml", "path: SECRET"), asEnv, `line 1: PATH is the variable PATH, which shells reserve`},
		{files("a.yml", "a: !Ref SECRET"), asJSON, `line 1: the value has a YAML tag`},
		{files("a.yml", "a:"), fileOptions{Format: document.TOML}, `line 1: toml has no null`},
		{files("a.properties", "a=SECRET\na.b=1"), asJSON, `line 1: "a" is both a value and the parent`},
		{files("a.conf", "SECRET"), asJSON, `"a.conf" has no fields to write as json; omit the format`},
		{files("a.yml", "spring.profiles: "+strings.Repeat("a,", 40_000)),
			fileOptions{Profile: "a"}, `line 1: the names of profiles exceed`},
		{files("a.yml", "a: &a [*a]"), asJSON, `nested deeper than 64`},
		{files("a.toml", strings.Repeat("a.", 100)+"a = 1"), asJSON, `nested deeper than 64`},
		{files("a.properties", strings.Repeat("a.", 100)+"a=1"), asJSON, `more than 64 levels`},
	} {
		_, err := renderFile(c.sources, c.options)
		if !errors.Is(err, document.ErrRender) || !strings.Contains(err.Error(), c.want) ||
			strings.Contains(err.Error(), "SECRET") || !strings.Contains(err.Error(), "; ") {
			t.Errorf("got %v, want %s", err, c.want)
		}
	}
}

func TestFileWarnings(t *testing.T) {
	for want, sources := range map[string][]document.Part{
		`key "b/x.conf" replaces the earlier sources whole`:     files("a/x.conf", "1", "b/x.conf", "2"),
		`key "b.env" line 1: the variable matches no field`:     files("a.yaml", "db: {host: a}", "b.env", "DB_USER=b"),
		`key "b.yaml" line 1: another source spells this field`: files("a.yaml", "a.B: 1", "b.yaml", "a: {b: 2}"),
		`key "b.yaml" line 1: another source writes this list`:  files("a.yaml", "l: [a, b]", "b.yaml", "l[0]: z"),
	} {
		if got, err := renderFile(sources, fileOptions{}); err != nil || len(got.Warnings) != 1 ||
			!strings.HasPrefix(got.Warnings[0], want) {
			t.Errorf("got %q, %v; want %s", got.Warnings, err, want)
		}
	}
}

func TestFileWarnsOfItemsBesideEmptyList(t *testing.T) {
	const want = `key "b.yaml" line 1: another source writes this list`
	got, err := renderFile(files("a.yaml", "hosts: []", "b.yaml", "hosts[0]: c"), fileOptions{})
	if err != nil || len(got.Warnings) != 1 || !strings.Contains(got.Warnings[0], want) {
		t.Errorf("got %q, %v; want the warning %q", got.Warnings, err, want)
	}
}

func TestFileDoesNotWarnOfBracketsInOrdinaryNames(t *testing.T) {
	sources := files("a.json", `{"byte": 1, "filter[0].a": 1}`, "b.json", `{"byte[]": 2, "filter[0].b": 2}`)
	if got, err := renderFile(sources, fileOptions{}); err != nil || len(got.Warnings) != 0 {
		t.Errorf("got %q, %v; want no warning", got.Warnings, err)
	}
}

func TestRendersWithoutKeyWarnWhereTheyChangeMeaning(t *testing.T) {
	for _, c := range []struct {
		layers []document.Layer
		format document.Format
		want   string
	}{
		{layersOf("0/a yaml a: 1\n---\nb: 2", "1/a yaml c: 3"), document.JSON, `key "0/a" has several YAML documents`},
		{layersOf("0/é text \xff", "0/ü text \xff"), document.YAML, `key "0/\u00e9" (and 1 more) is binary`},
		{layersOf("0/a.yaml yaml b: 1\na: 2"), document.YAML, `key "0/a.yaml" has fields that this render sorts`},
		{layersOf("0/a yaml mode: 0755"), document.YAML, `key "0/a" has a number such as 0755`},
		{layersOf("0/a yaml mode: 0755"), document.JSON, `key "0/a" line 1: YAML readers disagree`},
		{layersOf("0/a.yaml yaml a: 1"), document.Env, `key "0/a.yaml" is a file that becomes one value`},
		{layersOf("0/a.toml text a=1", "1/a.toml text b=1"), document.JSON,
			`key "1/a.toml" replaces an earlier layer's file whole`},
		{layersOf("0/a json [1]"), document.Properties, `key "0/a" is a list`},
		{layersOf("0/a json null"), document.Env, ""},
		{layersOf("0/a.[/x] text 1"), document.Properties, `key "0/a.[/x]" has a slash in brackets`},
		{layersOf("0/a yaml b: 1\na: 2", "0/spring.env text prod", `0/db.json json {"b":1}`, "1/c json null"),
			document.Env, ""},
	} {
		got, err := new(document.Workspace).RenderKeys(c.layers[0].Parts, document.RenderOptions{
			Prefix: c.layers[0].Prefix, Overlays: c.layers[1:], Format: c.format,
		})
		if text := strings.Join(got.Warnings, "\n"); err != nil || !strings.HasPrefix(text, c.want) ||
			len(got.Warnings) != min(1, len(c.want)) {
			t.Errorf("got %q, %v; want %s", text, err, c.want)
		}
	}
}

func TestAnOverlayFillsAnEmptyObjectAndOverridesAnEqualName(t *testing.T) {
	layers := layersOf("0/limits json {}", "0/db/host text dev", "1/limits/cpu text 2", "1/DB_HOST text prod")
	if got, err := renderLayers(layers, document.EnvFile, false); got != "DB_HOST=prod\nLIMITS_CPU=2\n" {
		t.Errorf("got %q, %v", got, err)
	}
	want := `{"fields":[{"field":"DB_HOST","key":"1/DB_HOST","revision":4},{"field":"LIMITS_CPU","key":"1/limits/cpu","revision":3}]}` + "\n"
	if got, err := renderLayers(layers, document.EnvFile, true); got != want {
		t.Errorf("got %s, %v", got, err)
	}
}

func TestTreesRefuseWhatADirectoryCannotHold(t *testing.T) {
	var many []string
	for i := range document.MaxTreeFiles + 1 {
		many = append(many, fmt.Sprint("0/", i, " text x"))
	}
	for want, layers := range map[string][]document.Layer{
		"both a file and the directory": layersOf("0/a text 1", "1/a/b text 2"),
		`"0/..data" can't be a file`:    layersOf("0/..data text 1"),
		"1 to 255 bytes":                layersOf("0/" + strings.Repeat("x", 256) + " text 1"),
		"more than 4096 files":          layersOf(many...),
	} {
		if _, err := new(document.Workspace).RenderTree(layers, fileOptions{}); err == nil ||
			!strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// FuzzRenderFile merges any two sources. What it writes in a nested format must read back the same.
func FuzzRenderFile(f *testing.F) {
	extensions := []string{".yaml", ".json", ".toml", ".properties", ".env"}
	for _, c := range mergedFiles {
		for i := range uint8(len(extensions)) {
			f.Add(string(c.sources[0].Value), string(c.sources[len(c.sources)-1].Value), i, i)
			f.Add(string(c.sources[0].Value), string(c.sources[len(c.sources)-1].Value), uint8(0), i)
		}
	}
	f.Fuzz(func(t *testing.T, base, overlay string, a, b uint8) {
		sources := files("a"+extensions[int(a)%len(extensions)], base, "b"+extensions[int(b)%len(extensions)], overlay)
		asJSON := func(sources []document.Part) (any, error) {
			got, err := renderFile(sources, fileOptions{Format: document.JSON, Profile: "prod"})
			if err != nil {
				return nil, err
			}
			return document.Decode(got.Bytes, "application/json")
		}
		want, refusal := asJSON(sources)
		for _, format := range []document.Format{
			document.YAML, document.TOML, document.Properties, document.Dotenv, document.Env,
		} {
			got, err := renderFile(sources, fileOptions{Format: format, Profile: "prod"})
			if err != nil && !errors.Is(err, document.ErrRender) && !errors.Is(err, document.ErrTooLarge) {
				t.Fatalf("%s: %v", format, err)
			}
			if err != nil || refusal != nil || want == nil || strings.Contains(string(got.Bytes), "spring") ||
				(format != document.YAML && format != document.TOML) {
				continue
			}
			if back, err := asJSON(files("c."+string(format), string(got.Bytes))); err != nil || !reflect.DeepEqual(back, want) {
				t.Fatalf("%s:\n%s\nreads as %v (%v), want %v", format, got.Bytes, back, err, want)
			}
		}
	})
}

// FuzzTOML compares what a merge accepts with the library's decoder.
func FuzzTOML(f *testing.F) {
	lines := []string{"[a]", "[a.b]", "[a.b.c]", "[[a]]", "[[a.b]]", "a=1", "a.b=1", "b.c=[]", "b={c.d=1}", "a=2026-02-30"}
	for _, first := range lines {
		for _, second := range lines {
			f.Add(first + "\n" + second)
			f.Add(first + "\n[a]\n" + second)
		}
	}
	f.Add("\xfe\xff")
	f.Add("\xff\xfe")
	f.Add("\xff\xfea=1")
	f.Add("\xff\xfe\xff\xfe")
	f.Fuzz(func(t *testing.T, text string) {
		// These meet the limits and the handling of encodings.
		if len(text) > 60 || strings.ContainsAny(text, "\ufeff\r\x1a\x00") {
			return
		}
		// A merge reads UTF-16 after a byte order mark, and the library reads only UTF-8.
		asUTF8, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), []byte(text))
		if err != nil {
			t.Fatal(err)
		}
		// A merge also drops repeated marks, and the library accepts none.
		asUTF8 = bytes.TrimLeft(asUTF8, "\ufeff")
		_, err = renderFile(files("a.toml", text, "b.toml", ""), fileOptions{})
		if want := toml.Unmarshal(asUTF8, new(map[string]any)); (err == nil) != (want == nil) &&
			!strings.Contains(fmt.Sprint(err), "number") {
			t.Fatalf("%q: got %v, want %v", text, err, want)
		}
	})
}
