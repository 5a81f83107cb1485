package filepatch

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"
	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// samples are the files of the random patches. Each is a list of sections: the lines that hold one top-level field,
// or, without a name, lines that belong to no field.
var samples = map[string][]struct{ name, text string }{
	yamlKey: {
		{"", "# stays\n---\n"},
		{"db", "db:   # note\n  host: 'a''b'\n  pool: 0x10\n  tls: {on: yes_, \"ca\": [x, y, ], é: ~}\n  none:\n"},
		{"", "\n# stays too\n"},
		{"routes",
			"routes:\n- id: a\n  paths:\n    - /a  # note\n    -\n      k: v\n-   id: b\n    w: [[1], []]\n- - 1\n  - 2\n"},
		{"script", "script: |+\n  echo a\n\n  # text\n\n"},
		{"long", "long: one\n  two\n"},
		{"wide",
			"wide: &unused\n    k: >-\n        a\n        b\n    l: [\n      1, # note\n      2\n    ]\n    e: {}\n"},
	},
	jsonKey: {
		{"", "{ // stays\n"},
		{"db",
			"  \"db\": {\n    \"host\": \"a\\u0062\", /* note */\n    \"tls\": { \"on\": true, \"ca\": [\"x\",\"y\"] }\n  },\n"},
		{"routes", "  \"routes\": [{\n    \"id\": \"a\"\n  }, {\n    \"id\": \"b\", \"w\": [[1], [], null]\n  }],\n"},
		{"wide", "  \"wide\": [\n    1\n    , 2\n    , {}\n  ],\n"},
		{"", "} // stays too\n"},
	},
	tomlFileKey: {
		{"", "# stays\n"},
		{"title", "title = '''\na\n# text'''\n"},
		{"owner", "owner.name = \"a\" # note\nowner.\"e mail\".to = [\n  'x', # note\n  'y',\n]\n"},
		{"point", "point = {x = 1_000, y.z = 2, w = {v = []}}\n"},
		{"", "\n# stays too\n"},
		{"db", "[db.primary]\n  host = \"a\"\n[db.replica.eu]\n"},
		{"routes",
			"[[routes]]\nid = \"a\"\n[routes.tls]\non = true\n[[routes.paths]]\np = 1\n[[routes]]\nid = \"b\"\n"},
		{"log", "[log.file]\nsize = 1\n[ log ]\nlevel = 'info'\n"},
	},
	propertiesKey: {
		{"", "! stays\n"},
		{"db", "db.host = a\\u0062\ndb.tls.on:true\n  db.tls.ca one,\\\n    two\n"},
		{"", "\n# stays too\n"},
		{"routes", "routes[0].id=a\nroutes[0].paths[0]=/a\nroutes[1].id=b\n"},
		{"empty", "empty\n"},
	},
	dotenvKey: {
		{"", "# stays\n"},
		{"A", "A=1 # note\n"},
		{"B", "export B='x y'\n"},
		{"", "\n# stays too\n"},
		{"C", "C=\"one\ntwo\"\n"},
		{"D", "D=\n"},
	},
}

// readSample reads a file with other code than the editors' own.
func readSample(key, text string) (fields map[string]any, err error) {
	switch key {
	case yamlKey:
		err = yaml.Unmarshal([]byte(text), &fields)
	case tomlFileKey:
		err = toml.Unmarshal([]byte(text), &fields)
	default:
		fields = renderFields(document.Part{Key: key, Value: []byte(text)})
	}
	encoded, _ := json.Marshal(fields)
	fields = map[string]any{}
	if string(encoded) != "null" {
		_ = json.Unmarshal(encoded, &fields) // All numbers become float64.
	}
	return fields, err
}

// patchMaker makes random patches that a format can hold.
type patchMaker struct {
	*rand.Rand
	key string
}

func (m patchMaker) isFlat() bool { return m.key == propertiesKey || m.key == dotenvKey }

func (m patchMaker) name() string {
	if m.isFlat() {
		return fmt.Sprint("new", m.IntN(4))
	}
	return []string{"new", "id", "no", "8a", "a b", "é", "#", "k"}[m.IntN(8)] + []string{"", "x"}[m.IntN(2)]
}

func (m patchMaker) value(depth int) any {
	kind := m.IntN(6)
	switch {
	case m.key == dotenvKey || depth > 2:
	case kind == 0:
		list := []any{}
		for range m.IntN(3) + 1 - m.spare() {
			list = append(list, m.value(depth+1))
		}
		return list
	case kind == 1:
		object := map[string]any{}
		for range m.IntN(3) + 1 - m.spare() {
			object[m.name()] = m.value(depth + 1)
		}
		return object
	}
	scalars := []any{
		"word", "two words", "", "no", "0755", "a: b", "it's", `"q"`, "# c", " x", "é😀", "[1]", "a,b", "-",
	}
	if m.key != dotenvKey {
		scalars = append(scalars, "a\nb\n", "a\n\n  b", "\\t", "${A}")
	}
	if !m.isFlat() {
		scalars = append(scalars, true, 7.0, -1.5, 1e-9)
	}
	return scalars[m.IntN(len(scalars))]
}

// spare returns 1 if the format can hold an empty collection, and otherwise 0.
func (m patchMaker) spare() int {
	if m.isFlat() {
		return 0
	}
	return 1
}

// patchOf returns a patch of an object.
func (m patchMaker) patchOf(object map[string]any) map[string]any {
	patch := map[string]any{}
	if name := m.name(); m.IntN(3) == 0 && object[name] == nil {
		patch[name] = m.value(0)
	}
	for _, name := range slices.Sorted(maps.Keys(object)) {
		inner, isObject := object[name].(map[string]any)
		list, isList := object[name].([]any)
		switch action := m.IntN(10); {
		case action == 0:
			patch[name] = nil
		// In properties, a name may have both a value and fields, so another type doesn't replace the old one.
		case action == 1 && !m.isFlat():
			patch[name] = m.value(0)
		case action > 4:
		case isObject:
			patch[name] = m.patchOf(inner)
		case isList:
			patch[name] = m.changeList(list)
		default:
			patch[name] = m.value(3)
		}
	}
	return patch
}

// changeList returns a list with some items removed, changed, moved and added.
func (m patchMaker) changeList(list []any) []any {
	changed := []any{}
	for _, item := range list {
		object, isObject := item.(map[string]any)
		switch action := m.IntN(6); {
		case action == 0:
		case action == 1 && isObject && !m.isFlat():
			changed = append(changed, referenceMerge(object, m.patchOf(object)))
		case action == 2:
			changed = slices.Insert(changed, 0, item)
		default:
			changed = append(changed, item)
		}
	}
	for range m.IntN(2) + 1 - m.spare() {
		changed = slices.Insert(changed, m.IntN(len(changed)+1), m.value(1))
	}
	return changed
}

// referenceMerge is the algorithm of RFC 7396, section 2.
func referenceMerge(target, patch any) any {
	changes, isObject := patch.(map[string]any)
	if !isObject {
		return patch
	}
	merged := map[string]any{}
	if object, ok := target.(map[string]any); ok {
		maps.Copy(merged, object)
	}
	for name, value := range changes {
		if value == nil {
			delete(merged, name)
		} else {
			merged[name] = referenceMerge(merged[name], value)
		}
	}
	return merged
}

// dropEmptyObjects removes the objects without fields, which a flat file can't have.
func dropEmptyObjects(object map[string]any) {
	for name, value := range object {
		if inner, ok := value.(map[string]any); ok {
			dropEmptyObjects(inner)
			if len(inner) == 0 {
				delete(object, name)
			}
		}
	}
}

// TestRandomPatches applies chains of patches. Each must give the result of RFC 7396, and keep the text of the fields
// that no patch has named.
func TestRandomPatches(t *testing.T) {
	for key, sections := range samples {
		for seed := range tier.ShortSize[uint64](24, 100) {
			maker := patchMaker{rand.New(rand.NewPCG(seed, 0)), key}
			lineBreak := []string{"\n", "\n", "\r\n"}[seed%3]
			var text string
			for _, section := range sections {
				text += strings.ReplaceAll(section.text, "\n", lineBreak)
			}
			named := map[string]any{}
			for range 3 {
				old, _ := readSample(key, text)
				patch := maker.patchOf(old)
				maps.Copy(named, patch)
				encoded, _ := json.Marshal(patch)
				result, err := Apply(document.Part{Key: key, Value: []byte(text)}, encoded)
				if err != nil {
					t.Fatalf("%s, seed %d: Apply(%q, %s): %v", key, seed, text, encoded, err)
				}
				want := referenceMerge(old, patch).(map[string]any)
				if maker.isFlat() {
					dropEmptyObjects(want)
				}
				if got, err := readSample(key, string(result.Value)); err != nil || !reflect.DeepEqual(got, want) {
					t.Fatalf("%s, seed %d: Apply(%q, %s) = %q, which reads as %v, %v; want %v",
						key, seed, text, encoded, result.Value, got, err, want)
				}
				text = string(result.Value)
			}
			for _, section := range sections {
				_, isNamed := named[section.name]
				if !isNamed && !strings.Contains(text, strings.ReplaceAll(section.text, "\n", lineBreak)) {
					t.Fatalf("%s, seed %d: the result is %q, want it to keep %q", key, seed, text, section.text)
				}
			}
		}
	}
}
