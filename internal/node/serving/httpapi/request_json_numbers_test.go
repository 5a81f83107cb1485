package httpapi_test

import (
	"strings"
	"testing"
)

// JSON Schema counts 2.0 as an integer, so a client that follows openapi.json may send it.
func TestANumberThatIsNotWrittenAsAWholeOneGetsARemedy(t *testing.T) {
	base := newAPI(t, nil).serve()
	for _, number := range []string{"2.0", "2e0", "-2", "99999999999999999999"} {
		got := send(t, base, jsonPost("/v1/revert/pay", `{"revision":`+number+`}`))
		got.wantProblem(t, 400, "malformed")
		if detail := got.problem(t).Detail; !strings.Contains(detail, `"/revision"`) ||
			!strings.Contains(detail, "write a whole number") {
			t.Errorf(`revision %s: detail = %s, want "/revision" and "write a whole number" in it`, number, detail)
		}
	}
}
