package configchannel

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
)

func TestOnlyWritesOfConfigSetsAreACommit(t *testing.T) {
	const quiet = 10 * time.Second
	for _, row := range []struct {
		name string
		edit func(known, now *keySummary)
		want bool
	}{
		{"a ConfigSet writes beside a person's old key", func(_, _ *keySummary) {}, true},
		{"a person writes too", func(_, now *keySummary) { now.newestByOthers = 11 }, false},
		{"a key is deleted", func(_, now *keySummary) { now.Newest = 9 }, false},
		{"a person has just written", func(known, now *keySummary) { known.Changed = now.Changed }, false},
		{"a ConfigSet has just written", func(known, now *keySummary) {
			known.Changed, known.FromConfigSets = now.Changed, true
		}, true},
		{"the store was restored", func(_, now *keySummary) { now.clusterID = "2" }, false},
		{"the operator has started", func(known, now *keySummary) { *known, now.newestByOthers = keySummary{}, 0 }, false},
	} {
		known := keySummary{Keys: decision.Keys{Revision: 10, Changed: time.Unix(1e9, 0)}, clusterID: "1"}
		now := keySummary{
			Keys:           decision.Keys{Newest: 12, Changed: known.Changed.Add(quiet)},
			clusterID:      "1",
			newestByOthers: 5,
		}
		row.edit(&known, &now)
		if got := now.onlyConfigSetsWrote(&known, quiet); got != row.want {
			t.Errorf("%s: got %v, want %v", row.name, got, row.want)
		}
	}
}
