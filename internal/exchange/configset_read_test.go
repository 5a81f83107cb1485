package exchange

import (
	"strings"
	"testing"
)

func TestReadResourcesDiagnosesSyntaxErrors(t *testing.T) {
	const head = "kind: ConfigSet\nspec:\n  data:\n    a: b\n"
	for tail, want := range map[string]string{
		"    password: *hunter2\n":    "input, line 5: invalid YAML: an alias without an anchor",
		"    c: d\n   e: f\n":         "input, line 6: invalid YAML: did not find expected key",
		"<<<<<<< HEAD\n    c: d\n":    "input, line 5: invalid YAML: a marker of a merge conflict",
		"---\nkind: *hunter2\nx: 1\n": "input, line 6: invalid YAML: an alias without an anchor",
	} {
		_, err := ReadResources([]byte(head+tail), "input")
		if err == nil || !strings.HasPrefix(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("ReadResources(%q) = %v, want %s and no value", head+tail, err, want)
		}
	}
}
