package document_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func TestCheckFile(t *testing.T) {
	for _, c := range [][3]string{
		{"a.yaml", "a: 1\n---\n- b\n", "<nil>"},
		{"a.json", "{/* c */ \"a\": 1,}", "<nil>"},
		{"a.conf", "{", "<nil>"},
		{"a.yaml", "a: 1\na: 2\n", "line 2"},
		{"a.json", "{\n\"a\" 1}", "line 2"},
		{"a.toml", "a = 1\r\nb =\r\n", "line 2"},
		{".env", "A=1\nB='x\n", "line 2"},
	} {
		if err := new(document.Workspace).CheckFile(files(c[0], c[1])[0]); !strings.Contains(fmt.Sprint(err), c[2]) {
			t.Errorf("%q: got %v", c, err)
		}
	}
}

// Helm charts often have a production file that repeats the defaults, with their empty values.
func TestOverlayThatRepeatsTheBaseChangesNothing(t *testing.T) {
	const values = "backend:\ntls:\n  secretName:\n  port: 443\n"
	for format, want := range map[document.Format]string{
		document.YAML: values, document.Properties: "backend=\ntls.secretName=\ntls.port=443\n",
	} {
		got, err := renderFile(files("values.yaml", values, "values-prod.yaml", values), fileOptions{Format: format})
		if err != nil || string(got.Bytes) != want {
			t.Errorf("%s: got %q, %v; want %q", format, got.Bytes, err, want)
		}
	}
}

// .NET looks up a variable by the exact names of its levels.
func TestExactVariableNamesWarnOfChangedCharacters(t *testing.T) {
	exact := fileOptions{Format: document.Env, KeepCase: true, Separator: "__"}
	for _, c := range []struct {
		text     string
		options  fileOptions
		warnings int
	}{
		{`{"LogLevel": {"Microsoft.AspNetCore": "Warning"}}`, exact, 1},
		{`{"LogLevel": {"Default": "Warning"}, "Hosts": ["a"], "max_idle": 1}`, exact, 0},
		{`{"max-idle": 2}`, fileOptions{Format: document.Env}, 0},
	} {
		if got, err := renderFile(files("appsettings.json", c.text), c.options); err != nil ||
			len(got.Warnings) != c.warnings {
			t.Errorf("%s: got %q, %v; want %d warnings", c.text, got.Warnings, err, c.warnings)
		}
	}
}
