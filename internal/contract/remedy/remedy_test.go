package remedy_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/access"
)

func TestAuthorsAreThoseOfAnAssertion(t *testing.T) {
	for kind, prefix := range map[string]string{
		access.ConfigSets: remedy.ConfigSetAuthor, access.ConfigChannels: remedy.ConfigChannelAuthor,
	} {
		got := access.Assertion{Kind: kind, Namespace: "pay", Name: "db"}.Caller().Resource
		if want := prefix + "pay/db"; got != want {
			t.Errorf("the author of %s is %q, want %q", kind, got, want)
		}
	}
}

func TestHasTooLittleReadsViolations(t *testing.T) {
	const draft7 = `"$schema":"http://json-schema.org/draft-07/schema#",`
	for _, c := range []struct {
		keywords, value string
		want            bool
	}{
		{`"required":["a"]`, `{}`, true},
		{`"dependentRequired":{"a":["b"]}`, `{"a":1}`, true},
		{draft7 + `"dependencies":{"a":["b"]}`, `{"a":1}`, true},
		{`"minProperties":1`, `{}`, true},
		{`"minItems":1`, `[]`, true},
		{`"contains":{},"minContains":2`, `[1]`, true},
		{`"minLength":1`, `""`, true},
		{`"maxProperties":0`, `{"a":1}`, false},
		{`"additionalProperties":false`, `{"a":1}`, false},
		{`"minimum":1`, `0`, false},
	} {
		schema, err := document.CompileSchema([]byte("{" + c.keywords + "}"))
		if err != nil {
			t.Fatal(err)
		}
		failure, ok := errors.AsType[*document.SchemaError](schema.Validate([]byte(c.value), "application/json"))
		if !ok {
			t.Fatalf("%s doesn't violate %s", c.value, c.keywords)
		}
		message := failure.Violations[0].Message
		if got := remedy.HasTooLittle(message); got != c.want {
			t.Errorf("HasTooLittle(%q) = %t, want %t", message, got, c.want)
		}
	}
}

// renderWarning returns the only warning for overlays with a null that deletes nothing, at line 2.
func renderWarning(t *testing.T, overlayKeys ...string) string {
	t.Helper()
	sources := []document.Part{{Key: "base/a.yaml", Value: []byte("a: 1\n")}}
	for i, key := range overlayKeys {
		sources = append(sources, document.Part{Key: key, Value: fmt.Appendf(nil, "a: 2\nb%d: null\n", i)})
	}
	rendered, err := new(document.Workspace).RenderFile(sources, document.FileOptions{})
	if err != nil || len(rendered.Warnings) != 1 {
		t.Fatalf("RenderFile returned the warnings %q and %v, want one warning", rendered.Warnings, err)
	}
	return rendered.Warnings[0]
}

func TestParseLineWarningReadsARendersWarning(t *testing.T) {
	for _, want := range []string{"prod/a.yaml", `prod/é" line 9: \.yaml`} {
		warning := renderWarning(t, want)
		key, cause, ok := remedy.ParseLineWarning(warning)
		if !ok || key != want || !strings.HasPrefix(cause, "line 2: this null") {
			t.Errorf("ParseLineWarning(%q) = %q, %q, %t; want %q and line 2", warning, key, cause, ok, want)
		}
		if remedy.IsLayersWarning(warning) {
			t.Errorf("IsLayersWarning(%q) = true, want false", warning)
		}
	}
	ofTwoKeys := renderWarning(t, "eu/a.yaml", "prod/a.yaml")
	if _, _, ok := remedy.ParseLineWarning(ofTwoKeys); ok {
		t.Errorf("ParseLineWarning(%q) succeeded, want no single key", ofTwoKeys)
	}
}
