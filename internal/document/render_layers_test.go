package document_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// flatModel is merge patch without recursion or trees. It maps each path to its
// JSON text, which is {} for an object, and to the key that wrote it.
type flatModel map[string]struct{ text, key string }

func (m flatModel) write(path, text, key string, overlay bool) {
	if text != "{}" {
		for other := range m {
			if strings.HasPrefix(other, path+"/") {
				delete(m, other)
			}
		}
	}
	m[path] = struct{ text, key string }{text, key}
	if overlay && text == "null" {
		delete(m, path)
	}
}

func (m flatModel) text(path string) string {
	if path != "" && m[path].text != "{}" {
		return m[path].text
	}
	var members []string
	for _, name := range modelNames {
		if _, has := m[path+"/"+name]; has {
			members = append(members, fmt.Sprintf("%q:%s", name, m.text(path+"/"+name)))
		}
	}
	return "{" + strings.Join(members, ",") + "}"
}

var (
	modelNames   = []string{"a", "a-b", "c"}
	modelScalars = []string{"null", "null", "12345678901234567890123", "1.10", `"s"`, `[null,{"a":null}]`, "false"}
)

// randomLayer makes random keys and applies them to the model.
type randomLayer struct {
	document.Layer
	*rand.Rand
	model   flatModel
	overlay bool
}

func (l *randomLayer) folder(path string, depth int) {
	for _, i := range l.Perm(3)[:1+l.IntN(3)] {
		below := path + "/" + modelNames[i]
		if depth > 0 && l.IntN(2) == 0 {
			l.model.write(below, "{}", "", l.overlay)
			l.folder(below, depth-1)
			continue
		}
		key, mediaType := l.Prefix+below, []string{"application/json", "application/yaml"}[l.IntN(2)]
		l.Parts = append(l.Parts, document.Part{Key: key, MediaType: mediaType, Value: []byte(l.value(below, key, 2))})
	}
}

func (l *randomLayer) value(path, key string, depth int) string {
	if depth == 0 || l.IntN(3) == 0 {
		text := modelScalars[l.IntN(len(modelScalars))]
		l.model.write(path, text, key, l.overlay)
		return text
	}
	l.model.write(path, "{}", key, l.overlay)
	var members []string
	for _, i := range l.Perm(3)[:l.IntN(4)] {
		members = append(members, fmt.Sprintf("%q: %s", modelNames[i], l.value(path+"/"+modelNames[i], key, depth-1)))
	}
	return "{" + strings.Join(members, ",") + "}"
}

func renderLayers(layers []document.Layer, format document.Format, explain bool) (string, error) {
	text, err := new(document.Workspace).Render(layers[0].Parts,
		document.RenderOptions{Prefix: layers[0].Prefix, Overlays: layers[1:], Format: format, Explain: explain})
	return string(text), err
}

func TestLayersEqualAMergePatchModel(t *testing.T) {
	for seed := range tier.ShortSize[uint64](60, 300) {
		random, model, folderDepth := rand.New(rand.NewPCG(seed, 0)), flatModel{}, int(seed%3)
		var layers []document.Layer
		for i := range 1 + random.IntN(1+document.MaxOverlays) {
			l := randomLayer{document.Layer{Prefix: fmt.Sprint("l", i)}, random, model, i > 0}
			l.folder("", folderDepth)
			layers = append(layers, l.Layer)
		}
		want := model.text("")
		if got, err := renderLayers(layers, document.JSON, false); got != want+"\n" {
			t.Fatalf("seed %d: got %s (%v), want %s", seed, got, err, want)
		}
		yaml, _ := renderLayers(layers, document.YAML, false)
		decoded, err := document.Decode([]byte(yaml), "application/yaml")
		if got, _ := json.Marshal(decoded); string(got) != want {
			t.Fatalf("seed %d: YAML holds %s (%v), want %s", seed, got, err, want)
		}
		if folderDepth == 0 {
			parts, _, err := new(document.Workspace).MergeWithWarnings(layers)
			if got, _ := renderLayers([]document.Layer{{Parts: parts}}, document.JSON, false); err != nil || got != want+"\n" {
				t.Fatalf("seed %d: Merge gives %s (%v), want %s", seed, got, err, want)
			}
		}
		checkExplanation(t, layers, model)
	}
}

func checkExplanation(t *testing.T, layers []document.Layer, model flatModel) {
	text, _ := renderLayers(layers, document.JSON, true)
	var explained struct {
		Fields []struct {
			Field, Key string
			Deleted    bool
		}
	}
	if err := json.Unmarshal([]byte(text), &explained); err != nil {
		t.Fatal(err)
	}
	rest := maps.Clone(model)
	for _, f := range explained.Fields {
		if want, has := rest[f.Field]; has == f.Deleted || (want.key != "" && want.key != f.Key) {
			t.Fatalf("%+v, want %+v in %s", f, want, model.text(""))
		}
		delete(rest, f.Field)
	}
	for path := range rest {
		if model.text(path) == model[path].text {
			t.Fatalf("%s lacks %s", text, path)
		}
	}
}

// layersOf reads lines such as "1/db json {}", whose digit is the layer.
func layersOf(lines ...string) []document.Layer {
	layers := []document.Layer{{Prefix: "0/"}, {Prefix: "1/"}, {Prefix: "2/"}}
	for i, line := range lines {
		words, layer := strings.SplitN(line, " ", 3), &layers[line[0]-'0']
		layer.Parts = append(layer.Parts,
			document.Part{Key: words[0], MediaType: "application/" + words[1], Value: []byte(words[2]), Revision: uint64(i + 1)})
	}
	return layers
}

func TestLayersInEachFormat(t *testing.T) {
	common := layersOf(`0/db json {"a": 1.0, "b": 2}`, "0/keep json null", "0/old/x text 1", "0/old0 text 1", "0/t text 1",
		"1/db yaml b: ~", "1/old json null", "1/t text 2", "2/t text null", `2/u json { "a": 1 }`)
	quoted := "DB='{\"a\":1.0}'\nKEEP=''\nOLD0='1'\nT='null'\nU='{ \"a\": 1 }'\n"
	for _, c := range []struct {
		layers []document.Layer
		format document.Format
		want   string
	}{
		{common, document.Env, quoted},
		{common, document.Dotenv, quoted},
		{common, document.EnvFile, strings.ReplaceAll(quoted, "'", "")},
		{common, document.Properties, strings.ToLower(strings.ReplaceAll(quoted, "'", ""))},
		{layersOf("0/a text 1", "1/a yaml ---\r\n # x: 2\r\n", "2/a yaml "), document.JSON, `{"a":"1"}` + "\n"},
		{layersOf("0/a text 1", "1/a yaml --- null"), document.JSON, "{}\n"},
		{layersOf("0/a/b text 1", "1/a json null", "1/a/c text 2"), document.Properties, "a.c=2\n"},
		{layersOf("0/a/b text 1", "1/a text 2"), document.Properties, "a=2\na.b=1\n"},
		{layersOf("0/a yaml;charset=latin1 b: \xe9", `1/a json {"c":1}`), document.Dotenv, "A='b: \"é\"\nc: 1\n'\n"},
	} {
		if got, err := renderLayers(c.layers, c.format, false); got != c.want {
			t.Errorf("%s: got %q (%v), want %q", c.format, got, err, c.want)
		}
	}
	const want = `{"fields":[{"field":"DB","key":"0/db","revision":1},{"field":"DB","key":"1/db","revision":6},` +
		`{"field":"KEEP","key":"0/keep","revision":2},{"field":"OLD0","key":"0/old0","revision":4},` +
		`{"field":"OLD_X","key":"1/old","revision":7,"deleted":true},{"field":"T","key":"2/t","revision":9},{"field":"U","key":"2/u","revision":10}]}`
	if got, err := renderLayers(common, document.Env, true); got != want+"\n" {
		t.Errorf("got %s (%v), want %s", got, err, want)
	}
}

func TestLayerConflictsNameTheirKeys(t *testing.T) {
	for want, layers := range map[string][]document.Layer{
		"0/db 1/db/a": layersOf(`0/db json {"a":1}`, "1/db/a text 2"),
		"1/db 0/db/a": layersOf(`1/db json {"a":1}`, "0/db/a text 2"),
		"1/a-b 1/a_b": layersOf("1/a-b text 1", "1/a_b text 2"),
		"2/path":      layersOf("2/path text 1"),
		"1/a":         layersOf("1/a json {"),
		"0/a":         layersOf("0/a json {", "1/a json {}"),
	} {
		_, err := renderLayers(layers, document.Env, false)
		if conflict, ok := errors.AsType[*document.RenderError](err); !ok || strings.Join(conflict.Keys, " ") != want {
			t.Errorf("got %v, want the keys %s", err, want)
		}
	}
}

func TestLimitsCoverAllLayersTogether(t *testing.T) {
	repeat := func(n int, line string) []document.Layer { return slices.Repeat(layersOf(line)[:1], n) }
	for _, format := range []document.Format{document.JSON, document.Env} {
		for name, layers := range map[string][]document.Layer{
			"bytes": repeat(9, "0/a text "+strings.Repeat("v", document.MaxValueBytes)),
			"nodes": repeat(9, "0/a json ["+strings.Repeat("[],", 70_000)+"[]]"),
		} {
			if _, err := renderLayers(layers, format, false); !errors.Is(err, document.ErrTooLarge) {
				t.Errorf("%s, %s: %v", format, name, err)
			}
		}
		if _, err := renderLayers(repeat(10, "0/a text 1"), format, false); !errors.Is(err, document.ErrInvalid) {
			t.Errorf("%s, 9 overlays: %v", format, err)
		}
		full, layers := errors.New("full"), repeat(8, `0/a json "`+strings.Repeat("v", 50_000)+`"`)
		for overlays, want := range map[int]error{1: nil, 8: full} {
			w := document.Workspace{Reserve: func(int64) (func(), error) { return nil, full }}
			if _, err := w.Render(nil,
				document.RenderOptions{Format: format, Overlays: layers[:overlays]}); !errors.Is(err, want) {
				t.Errorf("%s, memory for %d overlays: %v", format, overlays, err)
			}
		}
	}
	members := map[int]int{}
	for i := range 1000 {
		members[i] = i
	}
	wide, _ := json.Marshal(map[string]any{strings.Repeat("n", 1<<20): members})
	if _, err := renderLayers(layersOf("0/a json "+string(wide)), document.JSON,
		true); !errors.Is(err, document.ErrTooLarge) {
		t.Errorf("an explanation of 1 GB: %v", err)
	}
}

func TestParseEnvReversesRender(t *testing.T) {
	for _, value := range []string{"", "'", "''", "a'\nPATH='x", `'\''`, "\xff=$x\\", "\n"} {
		text, _ := renderLayers(layersOf("0/1a text "+value, "1/b text 2"), document.Env, false)
		want := []document.Variable{{Name: "B", Value: "2"}, {Name: "_1A", Value: value}}
		if got, err := document.ParseEnv([]byte(text)); !reflect.DeepEqual(got, want) {
			t.Errorf("got %q (%v), want %q", got, err, want)
		}
	}
	for _, bad := range []string{
		"PATH='x'\n", "LD_PRELOAD='x'\n", "A=1\n", "A='1\n", "A='1'", "='1'\n", "A B='1'\n", "A='\x00'\n", "A='1'x\n",
	} {
		if _, err := document.ParseEnv([]byte("Z='\n'\n" + bad)); err == nil || !strings.HasPrefix(err.Error(), "line 3:") {
			t.Errorf("%q: %v", bad, err)
		}
	}
}
