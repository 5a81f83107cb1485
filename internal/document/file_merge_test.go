package document_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

var inputTime = flag.Duration("input-time", time.Minute, "the time that one input of FuzzBoundedWork may take")

func TestRenderFileMergesAsTheReaderWould(t *testing.T) {
	const condition = "spring.config.activate."
	const local = "a=1\n#---\n" + condition + "on-profile=local\na=2\n"
	dev := fileOptions{Profile: "dev", Format: document.Properties}
	byDefault := fileOptions{Profile: "default"}
	for _, c := range []struct {
		sources []document.Part
		options fileOptions
		want    string
	}{
		{files("a.properties", "a=1\n#--- \n"+condition+"on-profile=prod\nb=2\n"), dev, "a=1\n"},
		{files("a.yml", "a: 1\n---\n"+condition+"onProfile: prod\na: 2\n"), dev, "a=1\n"},
		{files("a.properties", "a=1\n#---\n"+condition+"on-profile=dev\n"+condition+"on-profile=prod\na=2\n"),
			dev, "a=1\n"},
		// A file of one document keeps its condition, which the program then applies.
		{files("a.yml", condition+"on-cloud-platform: heroku\na: 1\n", "b.yml", "a: 2\n"), fileOptions{},
			condition + "on-cloud-platform: heroku\na: 2\n"},
		{files("a.yml", "db: {a: 1}\npw: x\n", "b.yml", "db:\npw:\n"), dev, "db.a=1\npw=\n"},
		{files("a.yml", "max-size: 5\n", "b.yml", "maxSize: 50\n"), dev, "max-size=50\nmaxSize=50\n"},
		{files("a.yml", "a: 1\n", "b.yml", "volumes:\n  store:\n"), fileOptions{}, "a: 1\nvolumes:\n  store:\n"},
		{files("a.env", "URL=x\n", "b.env", "HOST=h\nURL=${HOST}/y\n"), fileOptions{}, "URL=x\nHOST=h\nURL=${HOST}/y\n"},
		{files("a.properties", local+"#---\n# Heading\n#---\nb=3\n"), dev, "a=1\n"},
		{files("a.properties", local+"  #---\nb=3\n"), dev, "a=1\n"},
		{files("a.properties", "spring.profiles.default=local\n"+local), byDefault,
			"spring.profiles.default=local\na=2\n"},
		{files("a.properties", local, "b.yml", "spring.profiles.active: local"), byDefault,
			"a=2\nspring.profiles.active=local\n"},
	} {
		got, err := renderFile(c.sources, c.options)
		if err != nil || string(got.Bytes) != c.want || got.Warnings != nil {
			t.Errorf("%s: got %q, %q, %v; want %q", c.sources[0].Value, got.Bytes, got.Warnings, err, c.want)
		}
	}
}

func TestRenderFileOverridesOtherSpellings(t *testing.T) {
	for _, c := range []struct {
		name, base, overlay, want string
		warns                     bool
	}{
		{"application.yaml", "db: {host: a}\ndb.pool: 8", "db: {pool: 32}",
			"db:\n  host: a\n  pool: 32\ndb.pool: 32\n", false},
		{"application.yaml", "max-size: 1", "maxSize: 2", "max-size: 2\nmaxSize: 2\n", false},
		{"a.yaml", "spring.x: 1\nmax-size: 1", "maxSize: 2", "spring.x: 1\nmax-size: 2\nmaxSize: 2\n", false},
		{"application.properties", "max-size=1", "maxSize=2", "max-size=2\nmaxSize=2\n", false},
		{"a.yaml", "db: {pool: 8}", "db.pool: 32", "db:\n  pool: 32\ndb.pool: 32\n", false},
		{"a.yaml", "h[0]: a\nh[1]: b", "h: [c]", "h: [c]\n", false},
		{"a.yaml", "h[0]: a\nh[1]: b", "h: []", "h: []\n", false},
		{"appsettings.json", `{"Db":{"Pool":8}}`, `{"db:pool":32}`,
			"{\n  \"Db\": {\n    \"Pool\": 32\n  }\n}\n", false},
		// Spring Boot takes a key in brackets literally.
		{"application.properties", "m[/user-s]=1", "m[/users]=9", "m[/user-s]=1\nm[/users]=9\n", true},
		{"application.properties", "a-b[/x]=1", "aB[/x]=9", "a-b[/x]=9\naB[/x]=9\n", false},
		// It splits a name only at dots and brackets.
		{"application.yaml", "a.b: 1", "a:b: 2", "a.b: 1\na:b: 2\n", true},
		{"application.yaml", "a__b: 1", "a: {b: 2}", "a__b: 1\na:\n  b: 2\n", true},
		{"application.properties", "a.b=1", "a__b=2", "a.b=1\na__b=2\n", true},
		{"application.yaml", "a.b: 1", "a:b: 2\nA.B: 3", "a.b: 3\na:b: 2\nA.B: 3\n", true},
		{"application.yaml", "a:b.max-size: 1", "a:b.max_size: 2", "a:b.max-size: 2\na:b.max_size: 2\n", false},
		// To other readers, these are two fields.
		{"a.yaml", "http_proxy: a", "HTTP_PROXY: b", "http_proxy: a\nHTTP_PROXY: b\n", true},
		{"values.yaml", "a.b: 1", "a: {b: 2}", "a.b: 1\na:\n  b: 2\n", true},
	} {
		got, err := renderFile(files(c.name, c.base, "prod/"+c.name, c.overlay), fileOptions{})
		if err != nil || string(got.Bytes) != c.want || (got.Warnings != nil) != c.warns {
			t.Errorf("%s with %s: got %q, %q, %v; want %q", c.base, c.overlay, got.Bytes, got.Warnings, err, c.want)
		}
	}
}

// Spring Boot splits a variable's name at each "_", and drops the empty parts.
func TestRenderFileOverridesSpringFieldByVariable(t *testing.T) {
	got, err := renderFile(files("application.yaml", "db: {pool: a}", "prod/.env", "DB__POOL=b"), fileOptions{})
	if want := "pool: b"; err != nil || !strings.Contains(string(got.Bytes), want) {
		t.Errorf("renderFile() = %q, %v; want %q", got.Bytes, err, want)
	}
}

func TestRenderFileKeepsSpellingsApartInTOML(t *testing.T) {
	const quoted, table = `"example.com" = 1`, "[example]\ncom = 2"
	for _, c := range []struct {
		sources []document.Part
		format  document.Format
		want    string
		warns   bool
	}{
		{files("a.toml", quoted, "prod/a.toml", table), "", `"example.com"=1[example]com=2`, true},
		{files("a.toml", table, "prod/a.toml", quoted), "", `"example.com"=1[example]com=2`, true},
		{files("a.toml", quoted, "prod/a.toml", table), document.JSON, `{"example.com":1,"example":{"com":2}}`, true},
		// A dotted key without quotes is a path, and a property overrides the field that has its flat name.
		{files("a.toml", "example.com = 1", "prod/a.toml", table), "", "[example]com=2", false},
		{files("a.toml", quoted, "prod/a.properties", "example.com=2"), "", `"example.com"=2`, false},
		// The first source decides.
		{files("a.yaml", "example.com: 1", "prod/a.yaml", "example: {com: 2}"), document.TOML,
			`"example.com"=2[example]com=2`, false},
		{files("application.yaml", "example.com: 1", "prod/a.toml", table), "", "example.com:2example:com:2", false},
	} {
		file, err := renderFile(c.sources, fileOptions{Format: c.format})
		got := strings.Join(strings.Fields(string(file.Bytes)), "")
		if err != nil || got != c.want || (file.Warnings != nil) != c.warns {
			t.Errorf("%s with %s: got %s, %q, %v; want %s, and a warning: %t",
				c.sources[0].Value, c.sources[1].Value, got, file.Warnings, err, c.want, c.warns)
		}
	}
}

func TestRenderFileMergesEveryDotenvFile(t *testing.T) {
	for want, names := range map[string]string{
		"A=2\nB=1\n": ".env .env.eu .env-app .env_prod .flaskenv app.env app.env.example env.sample app.env-prod",
		"A=2":        ".envrc app.env.js environment spring.env.name",
	} {
		for name := range strings.FieldsSeq(names) {
			got, err := renderFile(files(name, "A=1\nB=1", "prod/"+name, "A=2"), fileOptions{})
			if err != nil || string(got.Bytes) != want {
				t.Errorf("%s: got %q, %v; want %q", name, got.Bytes, err, want)
			}
		}
	}
}

func TestConversionsKeepNumbers(t *testing.T) {
	const zips = "a: [01234, 08080, 7, 0o17, !!int 017]"
	for _, c := range []struct {
		source document.Part
		format document.Format
		want   string
	}{
		{files("a.yaml", zips)[0], document.JSON, `["01234","08080",7,15,15]`},
		{files("a.yaml", "a: 01234")[0], document.TOML, `a="01234"`},
		{files("a.json", `{"a":1e-05}`)[0], document.YAML, "a:1.0e-05"},
		{files("a.toml", "a = 1e3")[0], document.YAML, "a:1.0e+3"},
	} {
		file, err := renderFile([]document.Part{c.source}, fileOptions{Format: c.format})
		if got := strings.Join(strings.Fields(string(file.Bytes)), ""); err != nil || !strings.Contains(got, c.want) {
			t.Errorf("%s as %s: got %q, %v; want %s", c.source.Value, c.format, file.Bytes, err, c.want)
		}
	}
	for _, c := range []struct {
		mediaType, value string
		format           document.Format
		want             string
	}{
		{typeYAML, "01234", document.JSON, `{"a":"01234"}`},
		{typeJSON, "1e-05", document.YAML, "a: 1.0e-05"},
		{typeJSON, "null", document.Env, "A=''"},
		{typeYAML, "~\n", document.Properties, "a="},
		{"text/plain", "null", document.Env, "A='null'"},
	} {
		key := document.Part{Key: "a", MediaType: c.mediaType, Value: []byte(c.value)}
		got, err := new(document.Workspace).Render([]document.Part{key}, document.RenderOptions{Format: c.format})
		if err != nil || string(got) != c.want+"\n" {
			t.Errorf("the key %s as %s: got %q, %v; want %s", c.value, c.format, got, err, c.want)
		}
	}
}

func TestRenderTreeKeepsUnconditionalDocuments(t *testing.T) {
	got, err := new(document.Workspace).RenderTree(layersOf("0/routes.yaml yaml name: first\n---\nname: second"),
		fileOptions{Profile: "dev"})
	if err != nil || !strings.Contains(string(got.Bytes), "first") || got.Warnings != nil {
		t.Errorf("RenderTree = %q, %q, %v; want both documents", got.Bytes, got.Warnings, err)
	}
}

func TestRenderTreeKeepsFileOfOneLayer(t *testing.T) {
	for name, text := range map[string]string{
		"comments.json": "\ufeff{\r\n // c\r\n \"z\": 1,  \"a\": 0.10,\r\n}", "logo.bin": "\xff\x00\xfe",
		"broken.yaml": "a: [\n", "nulls.yaml": "# c\nx:\ny: null\n",
	} {
		for _, folder := range []string{"base/", "prod/"} {
			layers := []document.Layer{{Prefix: "base/"}, {Prefix: "prod/"}}
			for i := range layers {
				if layers[i].Prefix == folder {
					layers[i].Parts = []document.Part{{Key: folder + name, Value: []byte(text)}}
				}
			}
			got, err := new(document.Workspace).RenderTree(layers, fileOptions{})
			if err != nil || !strings.Contains(string(got.Bytes), "\x00"+text+"\x00") {
				t.Errorf("RenderTree of %s = %q, %v; want the file %q", folder+name, got.Bytes, err, text)
			}
		}
	}
}

func TestRenderTreeWarnsOfReplacedLines(t *testing.T) {
	for base, want := range map[string]int{"one": 0, "one\n": 0, "one\ntwo": 1} {
		layers := []document.Layer{
			{Prefix: "base/", Parts: []document.Part{{Key: "base/MODE", Value: []byte(base)}}},
			{Prefix: "prod/", Parts: []document.Part{{Key: "prod/MODE", Value: []byte("own")}}},
		}
		got, err := new(document.Workspace).RenderTree(layers, fileOptions{})
		if err != nil || len(got.Warnings) != want {
			t.Errorf("RenderTree with the base %q warns %q, %v; want %d warnings", base, got.Warnings, err, want)
		}
	}
}

func TestRenderValidatesMergedValue(t *testing.T) {
	schema, err := document.CompileSchema([]byte(`{"properties":{"rule":{"maxProperties":1}}}`))
	if err != nil {
		t.Fatal(err)
	}
	schemas := func(key string) []*document.Schema {
		return map[string][]*document.Schema{"0/f.json": {schema}}[key]
	}
	w := &document.Workspace{Schemas: schemas}
	for overlay, breaks := range map[string]bool{`{"rule":{"split":1}}`: true, `{"rule":{"if":null,"split":1}}`: false} {
		layers := layersOf(`0/f.json json {"rule":{"if":1}}`, "1/f.json json "+overlay)
		base, over := layers[0].Parts[0], layers[1].Parts[0]
		keys := func(format document.Format) (document.Result, error) {
			return w.RenderKeys(layers[0].Parts, document.RenderOptions{Prefix: "0/", Overlays: layers[1:], Format: format})
		}
		expect := func(got document.Result, err error) {
			t.Helper()
			if err != nil || got.BreaksSchema != breaks ||
				(breaks && !strings.HasPrefix(got.Warnings[0], `key "0/f.json" breaks its schema after the merge at "/rule" (maxProperties)`)) {
				t.Errorf("%s: got %q, %v", overlay, got.Warnings, err)
			}
		}
		expect(keys(document.JSON))
		expect(keys(document.Env))
		expect(w.RenderTree(layers, fileOptions{}))
		expect(w.RenderFile([]document.Part{base, over}, fileOptions{Format: document.Env}))
	}
}

func TestOverlayKeysThatMissTheirTargetAreWarnedOf(t *testing.T) {
	for want, layers := range map[string][]document.Layer{
		`key "0/h[1]" is an item of a list`: layersOf("0/h[0] text a", "0/h[1] text b", "1/h[0] text c"),
		`key "1/maxSize" has a name that`:   layersOf("0/max-size text 1", "1/maxSize text 2"),
		"": layersOf("0/codes[404] text a",
			"0/db/host text a", "1/codes[500] text b", "1/db.host text b"),
	} {
		got, err := new(document.Workspace).RenderKeys(layers[0].Parts, document.RenderOptions{
			Prefix: "0/", Overlays: layers[1:], Format: document.Properties,
		})
		if err != nil || len(got.Warnings) != min(1, len(want)) || !strings.HasPrefix(strings.Join(got.Warnings, ""), want) {
			t.Errorf("got %q, %v; want %s", got.Warnings, err, want)
		}
	}
}

// Each of these took minutes, because every field repeated the long text.
func TestLongNamesAndAliasesStopAtTheLimit(t *testing.T) {
	long := strings.Repeat("1", 900_000) + "x"
	var fields strings.Builder
	for i := range 80_000 {
		fmt.Fprintf(&fields, `"k%d":1,`, i)
	}
	text := `{"` + long + `":{` + fields.String() + `"z":1}}`
	for _, sources := range [][]document.Part{files("a.json", text), files("a.json", text, "b.env", "A=1")} {
		if _, err := renderFile(sources, fileOptions{Format: document.Env}); !errors.Is(err, document.ErrTooLarge) {
			t.Errorf("got %.200v", err)
		}
	}
	// The decoder takes seconds to find that the digits are no number, and no time for the quoted text.
	anchored := tier.ShortSize(`"`+long+`"`, long)
	if _, err := document.Decode([]byte("a: &a "+anchored+"\nb: ["+strings.Repeat("*a,", 40_000)+"]"),
		"application/yaml"); !strings.Contains(fmt.Sprint(err), "aliases expanded") {
		t.Errorf("got %.200v", err)
	}
}

// FuzzBoundedWork repeats the middle of a source, and gives every parser and writer the result.
func FuzzBoundedWork(f *testing.F) {
	extensions := []string{".yaml", ".json", ".toml", ".properties", ".env"}
	formats := []document.Format{
		document.YAML, document.JSON, document.TOML, document.Properties, document.Dotenv, document.Env, document.EnvFile,
	}
	for i, parts := range [][3]string{
		{"a: &a {b: 1}\nc: [", "*a, ", "]"}, {`{"`, "n", `":{"a":[1,2]}}`}, {"", "[[a.b]]\nc=1\n", ""},
		{"", "%x,y.a[0]=1\n#--- \n", ""}, {"A=1\n", "A=${A}x\n", ""},
	} {
		for format := range formats {
			f.Add(parts[0], parts[1], parts[2], uint16(50), uint8(i), uint8(format))
		}
	}
	f.Fuzz(func(t *testing.T, head, middle, tail string, count uint16, from, to uint8) {
		text, name := head+strings.Repeat(middle, min(int(count), (128<<10)/(1+len(middle))))+tail,
			extensions[int(from)%len(extensions)]
		options := fileOptions{Format: formats[int(to)%len(formats)], Profile: []string{"", "x"}[to>>7]}
		limit := time.AfterFunc(*inputTime, func() { panic("the render doesn't end") })
		defer limit.Stop()
		if _, err := renderFile(files("a"+name, text, "b"+name, head+middle+tail), options); err != nil &&
			!errors.Is(err, document.ErrRender) && !errors.Is(err, document.ErrTooLarge) {
			t.Fatal(err)
		}
	})
}

// One Merger serves all pairs, so the test also shows that no merge changes the base that it keeps.
func TestMergerAgreesWithRenderFile(t *testing.T) {
	texts := []string{
		"db: {host: a, pool: 1}", "db: {pool: 2}", "db:", "db: null", "db: [1]", "[1]", "text", "# nothing", "db: [",
		"x: &x {a: 1}\ndb: *x", "x: {a: 2}", "a: 1\n---\nb: 2",
	}
	merger := document.Merger{Workspace: new(document.Workspace)}
	for _, base := range texts {
		for _, overlay := range texts {
			sources := files("base/a.yaml", base, "prod/a.yaml", overlay)
			merged, err := merger.Merge(sources, true)
			_, wantErr := renderFile(sources, fileOptions{})
			if (err == nil) != (wantErr == nil) {
				t.Errorf("%q over %q: got the error %v, want %v", overlay, base, err, wantErr)
			}
			want, wantErr := renderFile(sources, fileOptions{Format: document.JSON})
			var gotValue, wantValue any
			_, _ = json.Unmarshal(merged.JSON, &gotValue), json.Unmarshal(want.Bytes, &wantValue) // No text gives nil.
			if wantErr == nil && !reflect.DeepEqual(gotValue, wantValue) {
				t.Errorf("%q over %q: got %s, want %s", overlay, base, merged.JSON, want.Bytes)
			}
		}
	}
}

func TestDocumentsWithoutConditionMergeWithoutProfile(t *testing.T) {
	for _, sources := range [][]document.Part{
		files("a.yml", "a: 1\nb: 1\n---\nb: 2\nc: 1\n", "b.yml", "c: 3"),
		files("a.properties", "a=1\nb=1\n#---\nb=2\nc=1\n", "b.properties", "c=3"),
	} {
		got, err := renderFile(sources, fileOptions{Format: document.Properties})
		if want := "a=1\nb=2\nc=3\n"; err != nil || string(got.Bytes) != want {
			t.Errorf("RenderFile(%q) = %q, %v, want %q", sources[0].Value, got.Bytes, err, want)
		}
	}
	manifests := files("a.yml", "apiVersion: v1\nkind: Service\n---\napiVersion: v1\nkind: Pod\n", "b.yml", "a: 1")
	if got, err := renderFile(manifests, fileOptions{}); err == nil || !strings.Contains(err.Error(), "another manifest") {
		t.Errorf("RenderFile of two manifests = %q, %v, want an error", got.Bytes, err)
	}
}

func TestCommentInSecondLineStaysAboveFirstField(t *testing.T) {
	for _, first := range []string{"---\n", "\n", "---\r\n"} {
		got, err := renderFile(files("a.yml", first+"# Licence\n\na: 1\n", "b.yml", "b: 2"), fileOptions{})
		if err != nil || !strings.HasPrefix(string(got.Bytes), "# Licence\n") {
			t.Errorf("after %q: got %q, %v, want the comment first", first, got.Bytes, err)
		}
	}
}
