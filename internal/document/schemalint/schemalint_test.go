package schemalint

import (
	"fmt"
	"strings"
	"testing"
)

func TestWarningsSuggestTheKeyword(t *testing.T) {
	for _, c := range []struct{ schema, want string }{
		{`{"properties":{"a/b":{"min":1}}}`, `"min" at "/properties/a~1b" is unknown, so it checks nothing; did you mean "minimum"?`},
		{`{"type":"string","max":1}`, `"maxLength"?`},
		{`{"anyOf":[{"require":["a"]},{"require":["b"]}]}`, `"required"?`},
		{`{"items":{"tpye":"string"}}`, `"type"?`},
		{`{"$defs":{"a":{"additional_properties":false}}}`, `"additionalProperties"?`},
		{`{"propertys":{"a":{}}}`, `"properties"?`},
		{`{"size":{"minimum":1}}`, `put it under "properties"`},
		{`{"size":{"$ref":"#/$defs/size"},"$defs":{"size":{}}}`, `put it under "properties"`},
		{`{"minimum:1":null}`, "a space after the colon"},
		{`{"$ref":"#/parts/all/a","parts":{"all":{"a":{"regex":"x"}}}}`, `"pattern"?`},
		{`{"$schema":"http://json-schema.org/draft-04/schema#","not":{"const":1}}`, "a newer draft"},
		{`{"é\n":1e999}`, `"\u00e9\n"`},
	} {
		if got := Warnings([]byte(c.schema)); len(got) != 1 || !strings.Contains(got[0], c.want) {
			t.Errorf("Warnings(%s) = %q, want one with %s", c.schema, got, c.want)
		}
	}
}

func TestWarningsSkipDataAndExtensions(t *testing.T) {
	for _, schema := range []string{
		`true`,
		`{"properties":{"min":true,"properties":{}},"dependencies":{"min":["max"]}}`,
		`{"default":{"min":1},"enum":[{"min":1}],"const":{"min":1},"examples":[{"min":1}]}`,
		`{"x-order":{"min":1},"markdownDescription":"","form":true}`,
		`{"$ref":"#/$defs/group/a","$defs":{"group":{"a":{"type":"string"}}}}`,
	} {
		if got := Warnings([]byte(schema)); got != nil {
			t.Errorf("Warnings(%s) = %q, want none", schema, got)
		}
	}
}

func TestWarningsAreLimited(t *testing.T) {
	schema := `{"type":"object"`
	for i := range warningsMax + 5 {
		schema += fmt.Sprintf(`,"field%d":1`, i)
	}
	got := Warnings([]byte(schema + "}"))
	if len(got) != warningsMax+1 || !strings.HasSuffix(got[warningsMax], "(5)") {
		t.Errorf("Warnings = %q, want %d and a count of 5 more", got, warningsMax)
	}
}
