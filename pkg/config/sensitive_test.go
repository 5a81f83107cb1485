package config_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

func markSensitive(prefixes ...string) *config.SetAccess {
	return &config.SetAccess{Namespace: "pay", Document: &access.Document{Sensitive: prefixes}}
}

func TestSensitivePrefixesNeedTheirLevel(t *testing.T) {
	store, _ := newStoreAt(t, feature.SensitiveLevel-1, config.StoreOptions{})
	_, tried := store.TrySetAccess(t.Context(), *markSensitive("secrets/"))
	_, set := store.SetAccess(t.Context(), *markSensitive("secrets/"))
	if !errors.Is(tried, config.ErrFeatureLevel) || !errors.Is(set, config.ErrFeatureLevel) {
		t.Errorf("dry run: %v; write: %v", tried, set)
	}
	if _, err := store.SetAccess(t.Context(), *markSensitive([]string{}...)); err != nil {
		t.Errorf("an empty list: %v", err)
	}
}

func TestSensitivePrefixesSurviveASnapshotAndChangeTheHash(t *testing.T) {
	stateOf := func(prefixes ...string) *config.State {
		l := newLog(t)
		l.Apply(&config.FirstLevel{Level: feature.SensitiveLevel}, markSensitive(prefixes...))
		return l.State
	}
	want, restored := []string{"secrets/", ""}, config.NewState()
	statetest.RestoreInto(t, restored, stateOf(want...))
	if d, _ := restored.View().AccessDocument("pay"); d == nil || !slices.Equal(d.Sensitive, want) {
		t.Errorf("got %+v, want %q", d, want)
	}
	if restored.View().Hash != stateOf(want...).View().Hash || restored.View().Hash == stateOf("secrets/").View().Hash {
		t.Error("the hash doesn't follow the prefixes")
	}
}
