package configexport

import (
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestSyncedNamesEmptyOverlays(t *testing.T) {
	export := new(v1.ConfigExport)
	export.Name, export.Spec.Source.Overlays = "app", []string{"prod/", "eu/"}
	for want, keys := range map[string][]int{
		`ConfigMap app is current.`:                                      {1, 1, 1},
		`ConfigMap app is current. The overlays ["prod/"] have no keys.`: {1, 0, 1},
	} {
		d := decide(&observed{export: export, content: content{files: files{"a": "b"}, keys: keys}})
		if d.why.Reason != v1.ReasonSynced || d.why.Message != want {
			t.Errorf("keys %v: got %#v, want Synced with %q", keys, d.why, want)
		}
	}
}
