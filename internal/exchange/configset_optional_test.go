package exchange

import (
	"fmt"
	"testing"
)

func TestReadResourcesOptionalSource(t *testing.T) {
	const manifests = `{apiVersion: v1, kind: ConfigMap, metadata: {name: empty}}
---
apiVersion: conclave.dev/v1
kind: ConfigSet
metadata: {name: web}
spec: {prefix: web/, waitFor: web, stallChannel: true, data: {a: b}, dataFrom: [{configMapName: %s, optional: %t}]}`
	for _, name := range []string{"empty", "missing"} {
		for _, optional := range []bool{true, false} {
			found, err := ReadResources(fmt.Appendf(nil, manifests, name, optional), "input")
			if err != nil {
				t.Fatal(err)
			}
			if got := found.Sets[0].Err; (got == nil) != optional {
				t.Errorf("ConfigMap %s, optional %t: got the error %v, want one only if it is required", name, optional, got)
			}
		}
	}
}
