package exchange

import (
	"fmt"
	"strings"
	"testing"
)

func TestKeysFromSecretsAreCheckedByNameOnly(t *testing.T) {
	for spec, want := range map[string]string{
		"data: {a: b}, secretData: {p.json: {name: db, key: p}}, mediaTypes: {p.json: text/plain}, message: main@1": "[a] <nil>",
		"secretData: {p: {name: db, key: p}}":               "[] <nil>",
		"data: {p: b}, secretData: {p: {name: db, key: p}}": "in both the spec and spec.secretData",
		"secretData: {p: {secretName: db, key: p}}":         "takes exactly the name",
		"secretData: {../p: {name: db, key: p}}":            "../p",
	} {
		found, err := ReadResources([]byte("{apiVersion: conclave.dev/v1, kind: ConfigSet, metadata: {name: db}, spec: {prefix: db/, "+
			spec+"}}"), "input")
		if err != nil || len(found.Sets) != 1 {
			t.Fatal(found, err)
		}
		var keys []string
		for _, item := range found.Sets[0].Items {
			keys = append(keys, item.Key)
		}
		if got := fmt.Sprint(keys, " ", found.Sets[0].Err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", spec, got, want)
		}
	}
}
