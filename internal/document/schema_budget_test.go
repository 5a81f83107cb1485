package document

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document/internal/plain"
)

func TestSmallValueGetsFewStepsToLocateViolations(t *testing.T) {
	const branch = `{"type":"object","properties":{"a":{"$ref":"#"}},"required":["NAME"]}`
	b, c := strings.Replace(branch, "NAME", "b", 1), strings.Replace(branch, "NAME", "c", 1)
	s, err := CompileSchema([]byte(`{"anyOf":[` + b + "," + c + "]}"))
	if err != nil {
		t.Fatal(err)
	}
	for depth, isLocated := range map[int]bool{5: true, 50: false} {
		value, err := plain.DecodeJSON([]byte(strings.Repeat(`{"a":`, depth) + "1" + strings.Repeat("}", depth)))
		if err != nil {
			t.Fatal(err)
		}
		var spent int
		refusal, ok := errors.AsType[*SchemaError](new(Workspace).validateDecoded(s, value, &spent))
		if !ok || (refusal.Violations[0].SchemaPointer != "") != isLocated || spent > maxViolationSteps/4 {
			t.Errorf("depth %d: got %v after %d steps, want a refusal within %d; located: %t",
				depth, refusal, spent, maxViolationSteps/4, isLocated)
		}
	}
}

// The first pass stops at the missing field, so its steps say nothing about those of the second pass.
func TestSmallValueIsLocatedUnderLargeSchema(t *testing.T) {
	list := func(count int, format string) string {
		items := make([]string, count)
		for i := range items {
			items[i] = fmt.Sprintf(format, i)
		}
		return "[" + strings.Join(items, ",") + "]"
	}
	for name, c := range map[string]struct{ schema, value string }{
		"enum": {`{"items":{"enum":` + list(600, `"zone-%d"`) + `}}`, list(20, `"zone-%d"`)},
		"oneOf": {
			`{"items":{"oneOf":` + list(200, `{"properties":{"kind":{"const":%d}}}`) + `}}`, list(40, `{"kind":%d}`),
		},
		"pattern": {`{"pattern":"^[a-z]{1,40}.*$"}`, `"` + strings.Repeat("a", 100_000) + `"`},
	} {
		s, err := CompileSchema([]byte(`{"required":["owner"],"properties":{"a":` + c.schema + `}}`))
		if err != nil {
			t.Fatal(err)
		}
		err = s.Validate([]byte(`{"a":`+c.value+`}`), JSON.MediaType())
		refusal, ok := errors.AsType[*SchemaError](err)
		if !ok || refusal.Violations[0].SchemaPointer != "/required" {
			t.Errorf("%s: got %v, want the missing field", name, err)
		}
	}
}
