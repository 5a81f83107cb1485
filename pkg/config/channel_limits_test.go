package config_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

// A log of level 6 may hold a refused 33rd channel or 101st release, so that level keeps its limits.
func TestTheLimitsOfANamespaceFollowTheLevel(t *testing.T) {
	for level, limit := range map[uint64]struct{ channels, releases int }{
		6: {32, 100}, 7: {256, 1500}, feature.MinLevel: {config.MaxChannels, config.MaxReleases},
	} {
		store, fake := newStoreAt(t, level, config.StoreOptions{})
		fake.Apply(put("a/k", "1"))
		fill := func(limit int, add func(name string) (config.Result, error)) {
			for i := range limit {
				fails(t, nil)(add(fmt.Sprint("n", i)))
			}
			_, err := add("more")
			namesLimit := strings.Contains(fmt.Sprint(err), fmt.Sprint("limit of ", limit))
			if !errors.Is(err, config.ErrTooMany) || (level >= feature.MinLevel && !namesLimit) {
				t.Errorf("at level %d, one more than %d gave %v", level, limit, err)
			}
		}
		fill(limit.releases, func(name string) (config.Result, error) {
			return store.MakeRelease(t.Context(), config.MakeRelease{Namespace: "pay", Name: name, Prefix: "a/"})
		})
		fill(limit.channels, func(name string) (config.Result, error) {
			change := rollingChannel(store.Current())
			change.Name = name
			return store.SetChannel(t.Context(), *change)
		})
		restored := config.NewState()
		statetest.RestoreInto(t, restored, fake.State)
		if view := restored.View(); len(view.Channels("pay")) != limit.channels ||
			len(view.Releases("pay")) != limit.releases {
			t.Errorf("a snapshot of level %d lost channels or releases", level)
		}
	}
}
