package effective

import (
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// mapKeys is Keys in memory.
type mapKeys map[string]document.Part

func (m mapKeys) String() string {
	texts := map[string]string{}
	for key, part := range m {
		texts[key] = string(part.Value)
	}
	return fmt.Sprintf("%q", texts)
}

func (m mapKeys) Get(key string) (document.Part, bool) {
	part, exists := m[key]
	return part, exists
}

func (m mapKeys) Under(prefix string) iter.Seq[document.Part] {
	return func(yield func(document.Part) bool) {
		for _, key := range slices.Sorted(maps.Keys(m)) {
			if strings.HasPrefix(key, prefix) && !yield(m[key]) {
				return
			}
		}
	}
}

func (m mapKeys) put(key, mediaType, text string) {
	m[key] = document.Part{Key: key, MediaType: mediaType, Value: []byte(text)}
}

func (m mapKeys) environment(layers ...string) *Environment {
	return &Environment{Layers: layers, Keys: m, Workspace: new(document.Workspace)}
}

func valueOf(t *testing.T, e *Environment, q Query) Value {
	t.Helper()
	sources, err := e.Sources(q)
	if err != nil {
		t.Fatal(err)
	}
	value, err := e.Value(q, sources)
	if err != nil {
		t.Fatalf("Value(%+v) of %q: %v", q, e.Keys, err)
	}
	return value
}

// randomTree returns sections s and t with the fields a and b, to some depth. All layers have that shape.
func randomTree(r *rand.Rand, depth int, hasNulls bool) map[string]any {
	tree := map[string]any{}
	for _, name := range []string{"a", "b", "s", "t"} {
		switch isSection := name >= "s"; {
		case r.IntN(3) == 0, isSection && depth == 0:
		case hasNulls && r.IntN(5) == 0:
			tree[name] = nil
		case !isSection:
			tree[name] = []any{r.IntN(9), fmt.Sprint("v", r.IntN(9)), true, "two words"}[r.IntN(4)]
		default:
			if section := randomTree(r, depth-1, hasNulls); len(section) > 0 {
				tree[name] = section
			}
		}
	}
	return tree
}

// leaves returns the values of a tree that are no objects, by JSON pointer.
func leaves(value any, pointer string, into map[string]any) map[string]any {
	object, isObject := value.(map[string]any)
	if !isObject {
		into[pointer] = value
	}
	for name, member := range object {
		leaves(member, pointer+"/"+name, into)
	}
	return into
}

func toJSON(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}

func printYAML(r *rand.Rand, tree map[string]any, indent string) (text string) {
	for _, name := range slices.Sorted(maps.Keys(tree)) {
		switch value := tree[name].(type) {
		case map[string]any:
			text += indent + name + ":\n" + printYAML(r, value, indent+"  ")
		case nil:
			text += indent + name + []string{":\n", ": null\n"}[r.IntN(2)]
		default:
			text += fmt.Sprintf("%s%s: %v\n", indent, name, value)
		}
	}
	return text
}

// printFile writes a tree in the format of a file's name, with a comment and CRLF.
func printFile(r *rand.Rand, name string, tree map[string]any) string {
	text := "# kept\n"
	fields := leaves(tree, "", map[string]any{})
	for _, pointer := range slices.Sorted(maps.Keys(fields)) {
		dotted := strings.ReplaceAll(pointer[1:], "/", ".")
		text += map[string]string{
			"app.toml":       dotted + " = " + toJSON(fields[pointer]) + "\n",
			"app.properties": fmt.Sprintln(dotted+"=", fields[pointer]),
			"app.env":        fmt.Sprintf("%s=\"%v\"\n", strings.ReplaceAll(dotted, ".", "_"), fields[pointer]),
		}[name]
	}
	switch name {
	case "app.yaml":
		text += printYAML(r, tree, "")
	case "app.json":
		indented, _ := json.MarshalIndent(tree, "", "  ")
		text = "// kept\n" + string(indented) + "\n"
	}
	return strings.ReplaceAll(text, "\n", "\r\n")
}

// renderedFile returns the fields that a reader of JSON gets from some keys.
func renderedFile(t *testing.T, parts ...document.Part) map[string]any {
	t.Helper()
	result, err := new(document.Workspace).RenderFile(parts, document.FileOptions{Format: document.JSON})
	if err != nil {
		t.Fatalf("RenderFile(%v): %v", parts, err)
	}
	return decodeLeaves(t, string(result.Bytes), "")
}

func decodeLeaves(t *testing.T, text, pointer string) map[string]any {
	t.Helper()
	var value any
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("%q: %v", text, err)
	}
	return leaves(value, pointer, map[string]any{})
}

func leavesOfFields(t *testing.T, fields []Field) map[string]any {
	t.Helper()
	all := map[string]any{}
	for _, field := range fields {
		if !field.Deleted {
			maps.Copy(all, decodeLeaves(t, field.Value, field.Field))
		}
	}
	return all
}

func TestRandomFilesMatchRenderAndPromoteOneField(t *testing.T) {
	for _, name := range []string{"app.json", "app.yaml", "app.toml", "app.properties", "app.env"} {
		t.Run(name, func(t *testing.T) {
			seeds, promoted := tier.ShortSize(10, 40), 0
			for seed := range uint64(seeds) {
				r, keys := rand.New(rand.NewPCG(seed, 0)), mapKeys{}
				for _, layer := range []string{"base/", "eu/", "staging/", "prod/"} {
					hasNulls := layer != "base/" && (name == "app.json" || name == "app.yaml")
					keys.put(layer+name, "text/plain", printFile(r, name, randomTree(r, 2, hasNulls)))
				}
				promoted += checkFile(t, keys, name)
			}
			if want := seeds * 5 / 2; promoted < want {
				t.Errorf("promoted %d fields, want at least %d", promoted, want)
			}
		})
	}
}

// checkFile compares prod's value with its render, and promotes each of staging's own values to prod.
func checkFile(t *testing.T, keys mapKeys, name string) (promoted int) {
	t.Helper()
	query, prod := Query{Name: name, WantsFields: true}, keys.environment("base/", "eu/", "prod/")
	base, eu, source, target := keys["base/"+name], keys["eu/"+name], keys["staging/"+name], keys["prod/"+name]
	before := renderedFile(t, base, eu, target)
	if got := leavesOfFields(t, valueOf(t, prod, query).Fields); !maps.Equal(got, before) {
		t.Fatalf("the fields of %v = %v, want %v", keys, got, before)
	}
	staging := renderedFile(t, base, source)
	for _, field := range valueOf(t, keys.environment("base/", "staging/"), query).Fields {
		if field.Key != source.Key || staging[field.Field] == nil {
			continue
		}
		want := maps.Clone(before)
		maps.DeleteFunc(want, func(pointer string, value any) bool { return value == nil && isWithin(field.Field, pointer) })
		want[field.Field] = staging[field.Field]
		edited, err := target, error(nil)
		if edited.Value, err = prod.Promote(query, field.Field, source, target); err != nil {
			// A null that deletes nothing is a value. If the copy brings one back, no later null can delete it.
			if slices.Contains(slices.Collect(maps.Values(renderedFile(t, base, eu))), nil) {
				continue
			}
			t.Fatalf("Promote(%s) in %v: %v", field.Field, keys, err)
		}
		promoted++
		if got := renderedFile(t, base, eu, edited); !maps.Equal(got, want) {
			t.Fatalf("Promote(%s) in %v = %q, which renders as %v, want %v", field.Field, keys, edited.Value, got, want)
		}
		text := string(edited.Value)
		if !strings.Contains(text, " kept\r\n") || strings.Count(text, "\n") != strings.Count(text, "\r\n") {
			t.Fatalf("Promote(%s) into %q = %q, want its comment and CRLF", field.Field, target.Value, text)
		}
	}
	return promoted
}

// putAtRandomDepths stores a tree as keys. A section is either one key of JSON, or a folder.
func putAtRandomDepths(r *rand.Rand, keys mapKeys, folder string, tree map[string]any) {
	for _, name := range slices.Sorted(maps.Keys(tree)) {
		section, isSection := tree[name].(map[string]any)
		text, isText := tree[name].(string)
		switch {
		case isSection && r.IntN(2) == 0:
			putAtRandomDepths(r, keys, folder+name+"/", section)
		case isText:
			keys.put(folder+name, "text/plain", text)
		default:
			keys.put(folder+name, "application/json", toJSON(tree[name]))
		}
	}
}

func TestRandomKeysOfDifferentDepthsMatchRender(t *testing.T) {
	for seed := range uint64(150) {
		r, keys, layers := rand.New(rand.NewPCG(seed, 0)), mapKeys{}, []string{"base/", "eu/", "prod/"}
		options := document.RenderOptions{Format: document.JSON, Prefix: "base/"}
		for i, layer := range layers {
			putAtRandomDepths(r, keys, layer, randomTree(r, 2, i > 0))
			if i > 0 {
				options.Overlays = append(options.Overlays, document.Layer{Prefix: layer, Parts: slices.Collect(keys.Under(layer))})
			}
		}
		text, err := new(document.Workspace).Render(slices.Collect(keys.Under("base/")), options)
		if err != nil {
			t.Fatal(err)
		}
		rendered := decodeLeaves(t, string(text), "")
		for key := range keys {
			_, name, _ := strings.Cut(key, "/")
			want := maps.Clone(rendered)
			maps.DeleteFunc(want, func(pointer string, _ any) bool { return !isWithin(pointer, "/"+name) })
			value := valueOf(t, keys.environment(layers...), Query{Name: name})
			got, stored := map[string]any{}, keys[value.Key]
			switch {
			case value.Merged != "":
				got = decodeLeaves(t, value.Merged, "/"+name)
			case value.Deleted || value.Key == "":
			case stored.MediaType == "text/plain":
				got["/"+name] = string(stored.Value)
			default:
				got = decodeLeaves(t, string(stored.Value), "/"+name)
			}
			if !maps.Equal(got, want) {
				t.Fatalf("seed %d: %s in %v = %+v, which shows %v, want %v", seed, name, keys, value, got, want)
			}
		}
	}
}
