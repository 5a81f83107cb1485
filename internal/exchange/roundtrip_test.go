package exchange

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/conclave-dev/conclave/internal/document"
)

var allFormats = append(slices.Sorted(maps.Keys(parsers)), Directory)

func writeAll(t testing.TB, w Writer, all pairs) {
	t.Helper()
	for key, value := range all {
		if err := w.Add(Item{Key: key, Value: []byte(value), Type: GuessType(key, []byte(value))}); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
}

func toJSON(t testing.TB, value any) string {
	t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// encode writes keys as the format's usual producer does.
func encode(t testing.TB, format Format, all pairs) string {
	t.Helper()
	var out strings.Builder
	var records []map[string]any
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\r", `\r`, "$", `\$`)
	for key, value := range all {
		switch format {
		case Consul:
			records = append(records, map[string]any{"key": key, "flags": 0, "value": []byte(value)})
		case Etcd:
			records = append(records, map[string]any{"key": []byte("/" + key), "value": []byte(value)})
		case Dotenv:
			out.WriteString(key + `="` + quote.Replace(value) + "\"\n")
		case EnvFile:
			out.WriteString(key + "=" + value + "\n")
		case Properties:
			out.WriteString(key + "=" + javaEscape(value) + "\n")
		default:
		}
	}
	switch format {
	case Lines:
		writeAll(t, NewLinesWriter(&out, "pay"), all)
	case ConfigMap:
		writeAll(t, NewConfigMapWriter(&out, "all", len(all)%2 == 1), all)
	case Consul:
		return toJSON(t, records)
	case Etcd:
		return toJSON(t, map[string]any{"kvs": records})
	case Nested:
		return toJSON(t, all)
	default:
	}
	return out.String()
}

func javaEscape(value string) string {
	var out strings.Builder
	for _, unit := range utf16.Encode([]rune(value)) {
		switch r := rune(unit); {
		case r < ' ' || r > '~':
			fmt.Fprintf(&out, `\u%04X`, r)
		case strings.ContainsRune(`\ =:#!`, r):
			out.WriteString(`\` + string(r))
		default:
			out.WriteRune(r)
		}
	}
	return out.String()
}

// save writes keys to a temporary file or directory and returns its path.
func save(t testing.TB, format Format, all pairs) string {
	t.Helper()
	if format != Directory {
		return filepath.Join(tree(t, pairs{"f": encode(t, format, all)}), "f")
	}
	dir := t.TempDir()
	w, err := NewDirectoryWriter(dir)
	if err != nil {
		t.Fatal(err)
	}
	writeAll(t, w, all)
	return dir
}

func randomText(random *rand.Rand, extra ...string) string {
	parts := append(strings.Split("an \t#!=:'\"`\\$/{}é😀\u0085\u2028\ufeff\x7f", ""), "uD83D", "${a}")
	parts = append(parts, extra...)
	var text strings.Builder
	for range random.IntN(8) {
		text.WriteString(parts[random.IntN(len(parts))])
	}
	return text.String()
}

func TestEveryFormatRoundTrips(t *testing.T) {
	for _, format := range allFormats {
		extra := []string{"\n", "\r", "\x00", "\xff"}
		if carried, limited := map[Format]int{EnvFile: 0, Dotenv: 2, Properties: 3, Nested: 3}[format]; limited {
			extra = extra[:carried]
		}
		for seed := range uint64(10) {
			random, want := rand.New(rand.NewPCG(seed, 1)), pairs{}
			for n := range 100 + seed {
				want[fmt.Sprint("k", n)] = randomText(random, extra...)
			}
			s, err := ReadPath(save(t, format, want), format, "")
			if err != nil || len(s.Items) != len(want) {
				t.Fatalf("%s, seed %d: keys are missing: %v", format, seed, err)
			}
			read := s.pairs()
			if format == Nested { // it may store a string as JSON
				if err := json.Unmarshal([]byte(render(t, s, document.JSON)), &read); err != nil {
					t.Fatal(err)
				}
			}
			for key, got := range read {
				if got != want[key] {
					t.Errorf("%s, seed %d: got %q, want %q", format, seed, got, want[key])
				}
			}
		}
	}
}

func randomDocument(random *rand.Rand, depth int) any {
	if depth == 0 || random.IntN(3) == 0 {
		return []any{nil, true, random.Int64(), "1", randomText(random, "\n"), []any{1, "a"}}[random.IntN(6)]
	}
	object := map[string]any{}
	for range random.IntN(4) {
		object[[]string{"a", "b", "c.json", "d e", randomText(random)}[random.IntN(5)]] = randomDocument(random, depth-1)
	}
	return object
}

func render(t *testing.T, s *Source, format document.Format) string {
	t.Helper()
	var entries []document.Part
	for _, i := range s.Items {
		if i.Type == "" {
			i.Type = GuessType(i.Key, i.Value)
		}
		entries = append(entries, document.Part{Key: i.Key, Value: i.Value, MediaType: i.Type})
	}
	text, err := new(document.Workspace).Render(entries, document.RenderOptions{Format: format})
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestNestedRoundTripsThroughRender(t *testing.T) {
	for seed := range uint64(200) {
		want := toJSON(t, map[string]any{"top": randomDocument(rand.New(rand.NewPCG(seed, 2)), 4)}) + "\n"
		asYAML := render(t, mustRead(t, want, "f", Nested), document.YAML)
		if got := render(t, mustRead(t, asYAML, "f", Nested), document.JSON); got != want {
			t.Errorf("seed %d: got %s, want %s", seed, got, want)
		}
	}
}

// BenchmarkRead shows how time and memory grow with ten times the keys.
func BenchmarkRead(b *testing.B) {
	for _, format := range allFormats {
		for _, keys := range []int{4000, 40_000} {
			b.Run(fmt.Sprint(format, "/", keys), func(b *testing.B) {
				all := pairs{}
				for n := range keys {
					all[fmt.Sprintf("key%05d", n)] = "postgres://db/a"
				}
				path := save(b, format, all)
				b.ReportAllocs()
				for b.Loop() {
					if _, err := ReadPath(path, format, ""); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}
