package document_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/document"
)

const (
	draft4    = `"$schema":"http://json-schema.org/draft-04/schema#"`
	draft6    = `"$schema":"http://json-schema.org/draft-06/schema"`
	draft7    = `"$schema":"https://json-schema.org/draft-07/schema#"`
	draft2019 = `"$schema":"https://json-schema.org/draft/2019-09/schema"`
)

func TestEachDraftKeepsItsMeaning(t *testing.T) {
	for _, c := range []struct{ keywords, good, bad, want string }{
		{draft4 + `,"maximum":5,"exclusiveMaximum":true`, `4`, `5`, "is not less than 5"},
		{draft4 + `,"enum":[1],"const":2`, `1`, `2`, "/enum"},
		{draft6 + `,"dependencies":{"a":["b"]}`, `{"a":1,"b":1}`, `{"a":1}`, `/dependencies/a lacks "b"`},
		{draft7 + `,"items":[{}],"additionalItems":false`, `[1]`, `[1,2,3]`, "2 more items"},
		{draft7 + `,"definitions":{"n":{"minimum":1}},"$ref":"#/definitions/n","const":7`,
			`1`, `0`, "/definitions/n/minimum"},
		{draft7 + `,"type":"string","format":"regex"`, `"("`, `1`, "must be string"},
		{draft2019 + `,"$recursiveAnchor":true,"type":"array","items":{"$recursiveRef":"#"}`, `[[]]`, `[[1]]`, "/0/0 /type"},
		{`"items":{"$id":"urn:x",` + draft7 + `,"items":[false]}`, `[[]]`, `[[1]]`, "/0/0"},
	} {
		s := compile(t, "{"+c.keywords+"}")
		good, bad := s.Validate([]byte(c.good), typeJSON), describeViolations(t, s.Validate([]byte(c.bad), typeJSON))
		if good != nil || !strings.Contains(bad, c.want) {
			t.Errorf("%s: good value: %v; bad value: %q", c.keywords, good, bad)
		}
	}
}

func TestEveryDraftIsCheckedAndLimited(t *testing.T) {
	for _, draft := range []string{draft4, draft6, draft7, draft2019, `"title":"2020-12"`} {
		for _, bad := range []string{
			`"properties":{"a":{"type":"strin"}}`,
			`"$ref":"#/definitions/a","definitions":{"a":{"multipleOf":0}}`,
			`"$ref":"other.json"`,
			`"patternProperties":{"(?=x)":{}}`,
		} {
			if _, err := document.CompileSchema([]byte("{" + draft + "," + bad + "}")); !errors.Is(err, document.ErrInvalid) {
				t.Errorf("%s with %s: %v", draft, bad, err)
			}
		}
		s := compile(t, "{"+draft+`,"properties":{"a":{"dependencies":{"a":{"allOf":[{"$ref":"#"},{"$ref":"#"}]}}}},`+
			`"dependencies":{`+manyDependencies()+`}}`)
		value := strings.Repeat(`{"a":`, 60) + "1" + strings.Repeat("}", 60)
		if got := describeViolations(t, s.Validate([]byte(value), typeJSON)); !strings.Contains(got, "too many steps") {
			t.Errorf("%s: exponential work gives %q", draft, got)
		}
	}
}

// manyDependencies uses up steps quickly.
func manyDependencies() string {
	var all []string
	for i := range 500 {
		all = append(all, fmt.Sprintf(`"d%d":["x"]`, i))
	}
	return strings.Join(all, ",")
}
