package document

import (
	"errors"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config/document/internal/plain"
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
