package verdict

import (
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
)

func TestRecordSeedWithoutProvenContent(t *testing.T) {
	awaited := []v1.Workload{{Kind: "Deployment", Name: "web"}}
	for name, c := range map[string]struct {
		record   v1.ExportDelivery
		wantBake bool
	}{
		"a first install whose pods crash": {v1.ExportDelivery{Digest: "old", Awaited: awaited}, false},
		"a restored copy that pods run":    {v1.ExportDelivery{Digest: "old"}, true},
		"an unfinished bake":               {v1.ExportDelivery{Awaited: awaited, Bake: new(v1.ExportBake)}, true},
	} {
		RecordSeed(&c.record, Seed{Digest: "new"})
		got := c.record.Bake != nil && !c.record.Bake.UntilReady
		if got != c.wantBake {
			t.Errorf("after %s, RecordSeed begins a bake: %t, want %t", name, got, c.wantBake)
		}
	}
}
