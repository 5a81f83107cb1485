package httpapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// walkDocument calls visit for each JSON object in /openapi.json.
func walkDocument(t *testing.T, visit func(at string, fields map[string]any)) {
	var walk func(at string, value any)
	walk = func(at string, value any) {
		switch value := value.(type) {
		case []any:
			for i, item := range value {
				walk(fmt.Sprint(at, "/", i), item)
			}
		case map[string]any:
			visit(at, value)
			for name, field := range value {
				walk(at+"/"+name, field)
			}
		}
	}
	var document any
	err := json.Unmarshal([]byte(newAPI(t, nil).do(request{method: "GET", target: "/openapi.json"}).body), &document)
	if err != nil {
		t.Fatal(err)
	}
	walk("#", document)
}

// Generators such as openapi-typescript make an empty type of an object without properties. They also
// merge the forms of a reply, so one form without a schema hides the fields of the others.
func TestTheDocumentGivesGeneratorsNoEmptyType(t *testing.T) {
	walkDocument(t, func(at string, fields map[string]any) {
		types, _ := fields["type"].([]any)
		if (fields["type"] == "object" || slices.Contains(types, any("object"))) &&
			fields["properties"] == nil && fields["additionalProperties"] == nil {
			t.Errorf("%s: an object needs properties or additionalProperties", at)
		}
		forms, _ := fields["content"].(map[string]any)
		for mediaType, form := range forms {
			// */* is a user's value
			if described, _ := form.(map[string]any); described["schema"] == nil && len(forms) > 1 && forms["*/*"] == nil {
				t.Errorf("%s: %s needs a schema", at, mediaType)
			}
		}
	})
}

// openapi-generator gives an integer 32 bits by default, but a restored store's revisions need 51.
func TestTheDocumentSizesEachInteger(t *testing.T) {
	mayBeLarge := regexp.MustCompile(`(?i)(revision|version|bytes|millis|index|term|next|floor|rollout)$|/parameters/`)
	walkDocument(t, func(at string, fields map[string]any) {
		if fields["type"] != "integer" || fields["format"] == "int64" {
			return
		}
		maximum, hasMaximum := fields["maximum"].(float64)
		if maximum > math.MaxInt32 || (!hasMaximum && mayBeLarge.MatchString(at)) {
			t.Errorf("%s: got the format %v, want int64", at, fields["format"])
		} else if fields["format"] != "int32" {
			t.Errorf("%s: got no format, want int32 or int64", at)
		}
	})
}

// openapi-python-client omits an operation with a constant in a header, or whose body has no schema. For a constant
// that is not a string, it writes code that doesn't compile.
func TestTheDocumentSuitsThePythonGenerator(t *testing.T) {
	walkDocument(t, func(at string, fields map[string]any) {
		schema, _ := fields["schema"].(map[string]any)
		if fields["in"] == "header" && schema["const"] != nil {
			t.Errorf("%s: got a constant in a header, want a pattern", at)
		}
		if _, isBoolean := fields["const"].(bool); isBoolean {
			t.Errorf("%s: got a boolean constant, want an enum", at)
		}
		// The client sends each default, which would convert a file or contradict another parameter.
		isContextual := fields["name"] == "format" || fields["name"] == "consistency"
		if isContextual && schema["default"] != nil {
			t.Errorf("%s: got the default %v, want none", at, schema["default"])
		}
		if !strings.HasSuffix(at, "/requestBody") {
			return
		}
		forms, _ := fields["content"].(map[string]any)
		hasSchema := func(form any) bool { return form.(map[string]any)["schema"] != nil }
		if !slices.ContainsFunc(slices.Collect(maps.Values(forms)), hasSchema) {
			t.Errorf("%s: got %v, want a form with a schema", at, forms)
		}
	})
}

// openapi-generator makes a union of each oneOf, and drops the properties beside it. A oneOf that only constrains
// an object therefore stands under "if": {} and "then", which validators apply and generators skip.
func TestTheDocumentUsesOneOfOnlyForTypes(t *testing.T) {
	alternative := regexp.MustCompile(`(\w+)/oneOf/\d+$`)
	walkDocument(t, func(at string, fields map[string]any) {
		match := alternative.FindStringSubmatch(at)
		isUnionMember := match != nil && match[1] != "then"
		if isUnionMember && fields["type"] == nil && fields["$ref"] == nil {
			t.Errorf("%s: got %v, want a type or a reference", at, fields)
		}
	})
}
