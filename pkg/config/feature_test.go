package config_test

import (
	"context"
	"errors"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestWritesWaitBelowMinLevel(t *testing.T) {
	for level := uint64(feature.FirstLevel); level <= feature.NewestLevel; level++ {
		for _, kind := range writeKinds {
			var waits int
			var setUp func() error
			store, fake := newStoreAt(t, level, config.StoreOptions{BeforeFirstWrite: func(context.Context) error {
				waits++
				return setUp()
			}})
			fake.Apply(put("a", "1"), attach("s/", "true"))
			if level < feature.MinLevel {
				setUp = func() error { return errBroken }
				if err := writeOfKind(t.Context(), store, kind); !errors.Is(err, errBroken) || fake.proposed != nil {
					t.Errorf("level %d, %s: got %v and the proposal %x, want only the error of the wait",
						level, kind, err, fake.proposed)
				}
			}
			waits = 0
			setUp = func() error { return fake.Apply(raise(feature.MinLevel)).Err() }
			err := writeOfKind(t.Context(), store, kind)
			if err != nil || (waits > 0) != (level < feature.MinLevel) {
				t.Errorf("level %d, %s: got %v after %d waits, want success, and a wait only below level %d",
					level, kind, err, waits, feature.MinLevel)
			}
		}
	}
}
