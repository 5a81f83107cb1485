package document_test

import (
	"errors"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

func TestViolationHasTooLittle(t *testing.T) {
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
		v := failure.Violations[0]
		if got := v.HasTooLittle(); got != c.want {
			t.Errorf("HasTooLittle(%+v) = %t, want %t", v, got, c.want)
		}
	}
}
