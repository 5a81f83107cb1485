package frameworks

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/internal/document/filepatch"
	"github.com/conclave-dev/conclave/internal/exchange"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

const (
	snakeYAML = "2.4"
	pyYAML    = "6.0.3"
)

// trickyFields returns an object with numbers, and with strings that resemble other types, each as name and as value.
func trickyFields() map[string]any {
	fields := map[string]any{}
	const characters = "018_.:-+eExbo"
	for _, a := range characters {
		for _, b := range characters + " " {
			for _, c := range characters + " " {
				text := strings.ReplaceAll(string([]rune{a, b, c}), " ", "")
				fields[text] = text
			}
		}
	}
	for text := range strings.SplitSeq("|~|null|NULL|y|No|on|OFF|True|=|<<|.inf|-.Inf|.NaN|inf|22:22|1:30.5|"+
		"190:20:30|1_000|0755|08080|1.10|1e-05|1.5e3|0o17|0x1F|30s|1d|2024-01-31|2024-1-3 1:02:03 -5|"+
		"2024-01-31T10:00:00Z|a: b|a #b|- a|"+
		"*a|!a|@a|%a|`a|{a}|? a|a\nb\n|a\tb| a|é😀|\x7f|\u0085|\u00a0|\u2028|\ufeff|---", "|") {
		fields[text] = text
	}
	for number := range strings.FieldsSeq("0 -1 1.10 0.5 1e3 1E3 1e-05 -1.5e3 1.0e+3 1e+21 9007199254740993") {
		fields["number "+number] = json.Number(number)
	}
	return fields
}

// writeYAML returns an object as each writer of YAML writes it.
func writeYAML(t *testing.T, fields map[string]any) map[string][]byte {
	text, err := json.Marshal(fields)
	check(t, err)
	w, source := new(document.Workspace), document.Part{Key: "a", MediaType: "application/json", Value: text}
	rendered, err := w.RenderFile([]document.Part{source}, document.FileOptions{Format: document.YAML})
	check(t, err)
	// An overlay makes a render of keys write the base's YAML again.
	merged, _, err := w.MergeWithWarnings([]document.Layer{
		{Parts: []document.Part{{Key: "a", MediaType: "application/yaml", Value: []byte("{}")}}},
		{Parts: []document.Part{source}},
	})
	check(t, err)
	// Spring Boot's files take any dotted name.
	patched, err := filepatch.Apply(document.Part{Key: "application.yaml"}, text)
	check(t, err)
	exported, err := exchange.JSONToYAML(text)
	check(t, err)
	return map[string][]byte{
		"file": rendered.Bytes, "keys": merged[0].Value, "patch": patched.Value, "export": exported,
	}
}

// describeScalar returns a name or a value as testdata/snakeyaml/Read.java prints it.
func describeScalar(value any) string {
	switch value.(type) {
	case string:
		return fmt.Sprintf("s%x", value)
	case json.Number, int, float64:
		return fmt.Sprint("n", value)
	}
	return fmt.Sprintf("?%T", value)
}

// checkYAMLReader checks that a reader gets the same fields from each writer. read returns a line for each field.
func checkYAMLReader(t *testing.T, read func(text []byte) string) {
	fields := trickyFields()
	for writer, text := range writeYAML(t, fields) {
		got := map[string]string{}
		for line := range strings.Lines(read(text)) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			got[name] = value
		}
		for name, value := range fields {
			if got, want := got[describeScalar(name)], describeScalar(value); !isSameScalar(got, want) {
				t.Errorf("%s: the field %q is read as %q, want %q", writer, name, got, want)
			}
		}
		t.Logf("EVIDENCE %s: %d fields from the writer %s", t.Name(), len(got), writer)
	}
}

// isSameScalar compares two results of describeScalar. Each language prints a number in its own way.
func isSameScalar(a, b string) bool {
	if !strings.HasPrefix(a, "n") || !strings.HasPrefix(b, "n") {
		return a == b
	}
	x, errX := strconv.ParseFloat(a[1:], 64)
	y, errY := strconv.ParseFloat(b[1:], 64)
	return errX == nil && errY == nil && x == y
}

func TestGoReadsEveryWritersYAML(t *testing.T) {
	checkYAMLReader(t, func(text []byte) string {
		var fields map[any]any
		check(t, yaml.Unmarshal(text, &fields))
		var lines strings.Builder
		for name, value := range fields {
			fmt.Fprintln(&lines, describeScalar(name), describeScalar(value))
		}
		return lines.String()
	})
}

func TestPythonAndJavaReadEveryWritersYAML(t *testing.T) {
	tier.Release(t)
	dir := t.TempDir()
	name := filepath.Join(dir, "a.yaml")
	for reader, command := range map[string][]string{
		"PyYAML": {"python3", absolute(t, "testdata", "snakeyaml", "read.py"), name, pipInstall(t, "PyYAML", pyYAML)},
		"SnakeYAML": {
			"java", "-XX:TieredStopAtLevel=1", "-cp", classPath(t, "snakeyaml", snakeYAML),
			absolute(t, "testdata", "snakeyaml", "Read.java"), name,
		},
	} {
		t.Run(reader, func(t *testing.T) {
			checkYAMLReader(t, func(text []byte) string {
				writeFiles(t, dir, file{"a.yaml", string(text)})
				return output(t, dir, command...)
			})
		})
	}
}
