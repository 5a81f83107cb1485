package httpapi_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"testing"
)

// Generators such as openapi-typescript make an empty type of an object without properties. They also
// merge the forms of a reply, so one form without a schema hides the fields of the others.
func TestTheDocumentGivesGeneratorsNoEmptyType(t *testing.T) {
	var walk func(at string, value any)
	walk = func(at string, value any) {
		list, _ := value.([]any)
		for i, item := range list {
			walk(fmt.Sprint(at, "/", i), item)
		}
		fields, _ := value.(map[string]any)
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
		for name, field := range fields {
			walk(at+"/"+name, field)
		}
	}
	var document any
	if err := json.Unmarshal([]byte(newAPI(t, nil).do(request{method: "GET", target: "/openapi.json"}).body),
		&document); err != nil {
		t.Fatal(err)
	}
	walk("#", document)
}
