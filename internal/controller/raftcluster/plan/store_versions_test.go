package plan

import (
	"testing"

	v1 "github.com/conclave-dev/conclave/api/v1"
	"github.com/conclave-dev/conclave/internal/contract/admin"
)

func TestNextStoreChangeSetsVersions(t *testing.T) {
	versions := func(n int64) v1.StoreSpec { return v1.StoreSpec{History: v1.HistorySpec{Versions: &n}} }
	withAge := versions(3)
	withAge.History.AgeSeconds = new(int64(60))
	byDefault := admin.Store{FeatureLevel: 9, HistoryVersions: 3}
	for name, c := range map[string]struct {
		spec  v1.StoreSpec
		store admin.Store
		want  string
	}{
		"omitted":            {v1.StoreSpec{}, byDefault, ""},
		"zero":               {versions(0), byDefault, "history.versions to 0"},
		"zero, in effect":    {versions(0), admin.Store{FeatureLevel: 9, HistoryVersionsSet: true}, ""},
		"equals the default": {versions(3), byDefault, "history.versions to 3"},
		"with a shorter age": {withAge, byDefault, "history.ageSeconds to 60, history.versions to 3"},
		"after the level":    {versions(3), admin.Store{FeatureLevel: 8}, "featureLevel to 9"},
	} {
		if got := describeStoreChange(nextStoreChange(c.spec, &c.store)); got != c.want {
			t.Errorf("%s: nextStoreChange sets %q, want %q", name, got, c.want)
		}
	}
}
