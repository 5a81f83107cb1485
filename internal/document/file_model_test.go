package document_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// modelField is a scalar, list or null at a path. The model of a file is a list of them.
type modelField struct {
	path  []string
	items []string // nil for a null
	list  bool
	key   string
}

// randomFields returns fields in tree order. The depth follows from the names: x and y
// are objects, l is a list, and the others are scalars. So any format can hold them.
func randomFields(r *rand.Rand, path []string, key string, nulls bool) (fields []modelField) {
	for _, i := range r.Perm(6)[:1+r.IntN(4)] {
		name := "abclxy"[i : i+1]
		f := modelField{path: append(slices.Clone(path), name), key: key, list: name == "l"}
		switch {
		case name >= "x":
			if len(path) < 3 {
				fields = append(fields, randomFields(r, f.path, key, nulls)...)
			}
			continue
		case nulls && r.IntN(4) == 0:
		case f.list:
			for range 1 + r.IntN(3) {
				f.items = append(f.items, fmt.Sprint("v", r.IntN(1000)))
			}
		default:
			f.items = []string{fmt.Sprint("v", r.IntN(1000))}
		}
		fields = append(fields, f)
	}
	return fields
}

// modelJSON nests fields in the order of their first appearance.
func modelJSON(fields []modelField, depth int, nulls bool) string {
	var members, seen []string
	for _, f := range fields {
		name := f.path[depth]
		if slices.Contains(seen, name) || (f.items == nil && len(f.path) == depth+1 && !nulls) {
			continue
		}
		seen = append(seen, name)
		value := f.json()
		if len(f.path) > depth+1 {
			value = modelJSON(slices.DeleteFunc(slices.Clone(fields), func(o modelField) bool { return o.path[depth] != name }),
				depth+1, nulls)
		}
		members = append(members, fmt.Sprintf("%q:%s", name, value))
	}
	return "{" + strings.Join(members, ",") + "}"
}

func (f modelField) json() string {
	text, _ := json.Marshal(f.items)
	if f.list {
		return string(text)
	}
	return strings.Trim(string(text), "[]")
}

// lines returns the field's assignments as properties or variables.
func (f modelField) lines(variables bool) (lines []string) {
	for i, item := range f.items {
		name := strings.Join(f.path, ".")
		if f.list {
			name += fmt.Sprintf("[%d]", i)
		}
		if variables {
			name = strings.ToUpper(strings.NewReplacer(".", "_", "[", "_", "]", "").Replace(name))
		}
		lines = append(lines, name+"="+item)
	}
	return lines
}

// randomSources returns up to four files of mixed formats, and the model of their merge.
func randomSources(r *rand.Rand) (sources []document.Part, model []modelField) {
	for layer := range 2 + r.IntN(3) {
		extension := []string{"json", "yaml", "toml", "properties", "env"}[r.IntN(min(4+layer, 5))]
		key := fmt.Sprint(layer, "/app.", extension)
		fields := randomFields(r, nil, key, len(model) > 0 && (extension == "json" || extension == "yaml"))
		find := func(f modelField) int {
			return slices.IndexFunc(model, func(o modelField) bool { return slices.Equal(o.path, f.path) })
		}
		if extension == "env" { // Only a known field gives a variable its path.
			fields = slices.DeleteFunc(fields, func(f modelField) bool { return find(f) < 0 || model[find(f)].items == nil })
		}
		var lines []string
		for _, f := range fields {
			if extension == "toml" {
				lines = append(lines, strings.Join(f.path, ".")+" = "+f.json())
			} else {
				lines = append(lines, f.lines(extension == "env")...)
			}
			if at := find(f); at >= 0 {
				model[at] = f
			} else {
				model = append(model, f)
			}
		}
		if extension == "json" || extension == "yaml" {
			lines = []string{modelJSON(fields, 0, true)}
		}
		sources = append(sources, files(key, strings.Join(lines, "\n"))...)
	}
	return sources, model
}

func TestAMergedFileItsFlatFormsAndExplainAgreeWithAModel(t *testing.T) {
	for seed := range tier.ShortSize[uint64](100, 500) {
		sources, model := randomSources(rand.New(rand.NewPCG(seed, 0)))
		render := func(sources []document.Part, o fileOptions) string {
			got, err := renderFile(sources, o)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			return string(got.Bytes)
		}
		same := func(what string, got, want []string) {
			if slices.Sort(got); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
				t.Fatalf("seed %d, %s: got %q, want %q", seed, what, got, want)
			}
		}
		explained := func(format document.Format) (list []string) {
			for _, f := range parse[struct {
				Fields []struct {
					Field, Key string
					Deleted    bool
				}
			}](t, []byte(render(sources, fileOptions{Format: format, Explain: true}))).Fields {
				if !strings.ContainsAny(f.Field[len(f.Field)-1:], "xy") { // an object whose fields are all deleted
					list = append(list, fmt.Sprint(f.Field, " ", f.Key, " ", f.Deleted))
				}
			}
			return list
		}
		asJSON := fileOptions{Format: document.JSON}
		merged := render(sources, asJSON)
		var pointers, properties, variables, variableKeys []string
		for _, f := range model {
			pointers = append(pointers, fmt.Sprint("/", strings.Join(f.path, "/"), " ", f.key, " ", f.items == nil))
			properties, variables = append(properties, f.lines(false)...), append(variables, f.lines(true)...)
			for _, line := range f.lines(true) {
				variableKeys = append(variableKeys, line[:strings.Index(line, "=")]+" "+f.key+" false")
			}
		}
		// The model forgets the place of a deletion.
		if !slices.ContainsFunc(model, func(f modelField) bool { return f.items == nil }) {
			same("json", []string{strings.Join(strings.Fields(merged), "")}, []string{modelJSON(model, 0, false)})
		}
		same("json's fields", strings.Fields(render(files("m.json", merged), fileOptions{Format: document.Properties})),
			properties)
		same("yaml", []string{render(files("m.yaml", render(sources, fileOptions{Format: document.YAML})), asJSON)},
			[]string{merged})
		same("properties", strings.Fields(render(sources, fileOptions{Format: document.Properties})), properties)
		same("variables", strings.Fields(render(sources, fileOptions{Format: document.EnvFile})), variables)
		same("explain", explained(document.JSON), pointers)
		same("explain variables", slices.DeleteFunc(explained(document.EnvFile), func(s string) bool {
			return strings.HasSuffix(s, "true")
		}), variableKeys)
	}
}

// wideFiles returns a base and an overlay with that many fields each, in one object.
func wideFiles(format document.Format, fields int) []document.Part {
	line := map[document.Format]string{"json": "\"f%d\": %d,\n", "yaml": "f%d: %d # c\n"}[format]
	if line == "" {
		line = "f%d=%d\n"
	}
	var text strings.Builder
	for i := range fields {
		fmt.Fprintf(&text, line, i, i)
	}
	value, name := text.String(), "app."+strings.TrimPrefix(string(format), "dot")
	if format == document.JSON {
		value = "{" + value + "}"
	}
	return files("a/"+name, value, "b/"+name, value)
}

var fileFormats = []document.Format{document.JSON, document.YAML, document.TOML, document.Properties, document.Dotenv}

func TestAMergeReservesTheMemoryThatItKeeps(t *testing.T) {
	live := func() int64 {
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	for _, format := range fileFormats {
		steps := 0
		w := &document.Workspace{Reserve: func(size int64) (func(), error) {
			before := live()
			return func() {
				if steps++; live()-before > size+1<<20 {
					t.Errorf("%s: step %d reserved %d bytes and keeps %d", format, steps, size, live()-before)
				}
			}, nil
		}}
		if _, err := w.RenderFile(wideFiles(format, 10_000), fileOptions{}); err != nil || steps < 3 {
			t.Errorf("%s: %v after %d steps", format, err, steps)
		}
		refusal := errors.New("no memory")
		w = &document.Workspace{Reserve: func(int64) (func(), error) { return nil, refusal }}
		if _, err := w.RenderFile(wideFiles(format, 10_000), fileOptions{}); !errors.Is(err, refusal) {
			t.Errorf("%s: got %v without memory", format, err)
		}
	}
}

// BenchmarkMergeFiles shows how the time grows with the number of fields.
func BenchmarkMergeFiles(b *testing.B) {
	for _, format := range fileFormats {
		for _, fields := range []int{2_000, 20_000} {
			sources := wideFiles(format, fields)
			b.Run(fmt.Sprint(format, "/", fields), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if _, err := renderFile(sources, fileOptions{}); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
