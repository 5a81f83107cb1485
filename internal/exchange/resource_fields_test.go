package exchange

import (
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"
)

type crdSchema struct {
	Properties map[string]crdSchema
	Items      *crdSchema
}

func (s crdSchema) collectFields(path string, fields map[string][]string) {
	if s.Items != nil {
		s = *s.Items
	}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		fields[path] = append(fields[path], name)
		s.Properties[name].collectFields(path+"."+name, fields)
	}
}

func TestResourceFieldsMatchCRDs(t *testing.T) {
	for kind, got := range resourceFields {
		text, err := os.ReadFile("../../config/crd/conclave.dev_" + strings.ToLower(kind) + "s.yaml")
		if err != nil {
			t.Fatal(err)
		}
		var crd struct {
			Spec struct {
				Versions []struct{ Schema map[string]crdSchema }
			}
		}
		if err := yaml.Unmarshal(text, &crd); err != nil {
			t.Fatal(err)
		}
		want := map[string][]string{}
		crd.Spec.Versions[0].Schema["openAPIV3Schema"].Properties["spec"].collectFields("spec", want)
		if !reflect.DeepEqual(got, want) {
			t.Errorf("resourceFields[%q]:\ngot  %q\nwant %q", kind, got, want)
		}
	}
}
