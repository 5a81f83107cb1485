package document_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func TestWithoutNamesKeepsTheLineOfARenderError(t *testing.T) {
	for _, test := range []struct {
		key, text string
		format    document.Format
		want      string
	}{
		{"a.json", `{"hunter\"2": 1, "hunter\"2": 2}`, document.YAML, `line 1: the field "*" appears twice`},
		{"a.yaml", "hunter-2: a\nhunter_2: b", document.Env, "line 2: this field and the one at line 1 get the same name"},
		{"a.yaml", `hunter2: "a\nb"`, document.EnvFile, "line 1: the format can't carry this field; change the field"},
		{"a.properties", "hunter2=a\nhunter2.x=b", document.JSON, `"*" is both a value and the parent`},
		{"b.properties", "hunter2[1]=b", document.JSON, `the items of "*" have a gap`},
	} {
		sources := []document.Part{{Key: test.key, Value: []byte(test.text)}}
		if test.key == "b.properties" {
			sources = append([]document.Part{{Key: "a.yaml", Value: []byte("hunter2: [a, b]")}}, sources...)
		}
		_, err := new(document.Workspace).RenderFile(sources, document.FileOptions{Format: test.format})
		wrong, ok := errors.AsType[*document.RenderError](err)
		if !ok || !strings.Contains(strings.ToLower(err.Error()), "hunter") {
			t.Errorf("%q: %v, want an error with the name", test.text, err)
		} else if got := wrong.WithoutNames().Error(); strings.Contains(strings.ToLower(got), "hunter") ||
			!strings.Contains(got, test.want) {
			t.Errorf("%q: %s, want %q", test.text, got, test.want)
		}
	}
}

func TestWithoutNamesStillSaysThatAnEqualsSignIsMissing(t *testing.T) {
	_, err := new(document.Workspace).RenderFile([]document.Part{{Key: "a.env", Value: []byte("hunter2")}},
		document.FileOptions{Format: document.JSON})
	wrong, ok := errors.AsType[*document.RenderError](err)
	if !ok {
		t.Fatal(err)
	}
	for _, hidden := range []string{
		wrong.WithoutNames().Reason, (&document.DecodeError{Reason: wrong.Reason}).WithoutNames().Reason,
	} {
		if !strings.Contains(hidden, "no equals sign") {
			t.Error(hidden)
		}
	}
}

func TestWithoutNamesKeepsTheNamesOfTheSchema(t *testing.T) {
	for _, test := range []struct{ schema, value, want string }{
		{`{"properties": {"db": {"additionalProperties": false}}}`, `{"db": {"hunter2": 1}}`, `at "/db/*": is not allowed`},
		{`{"additionalProperties": {"properties": {"port": {"type": "integer"}}}}`,
			`{"hunter2": {"port": "hunter2"}}`, `at "/*/port": is of type string`},
		{`{"propertyNames": {"maxLength": 2}}`, `{"hunter2": 1}`, `at "/*": has a name that`},
		{`{"type": "object"}`, `"hunter2"`, `at "": is of type string`},
	} {
		schema, err := document.CompileSchema([]byte(test.schema))
		if err != nil {
			t.Fatal(err)
		}
		wrong, ok := errors.AsType[*document.SchemaError](schema.Validate([]byte(test.value), "application/json"))
		if !ok || !strings.Contains(wrong.WithoutNames().Error(), test.want) {
			t.Errorf("%s: %v, want %q", test.schema, wrong, test.want)
		}
	}
}
