package config_test

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

func TestTheFirstLevelTakesNoRevisionAndOnlyAppliesToANewStore(t *testing.T) {
	l := &log{t: t, state: config.NewStateUpTo(4)}
	if got := l.apply(&config.FirstLevel{Level: 3}, &config.FirstLevel{Level: 2}, put("a", "1")); got.Revision != 1 {
		t.Errorf("the first write is revision %d", got.Revision)
	}
	if got := l.apply(&config.FirstLevel{Level: 4}); got.Outcome != config.OutcomeConflict {
		t.Errorf("after a write: %+v", got)
	}
	data, restored := snapshot(t, l.state), config.NewStateUpTo(3)
	if err := restored.Restore(bytes.NewReader(data)); err != nil || restored.View().Settings.FeatureLevel != 3 {
		t.Errorf("restored %+v: %v", restored.View().Settings, err)
	}
	for _, older := range []uint64{1, 2} {
		l := &log{t: t, state: config.NewStateUpTo(older)}
		if err := l.state.Restore(bytes.NewReader(data)); !errors.Is(err, config.ErrBadSnapshot) {
			t.Errorf("level %d restores level 3: %v", older, err)
		}
		if l.apply(&config.FirstLevel{Level: 3}); !errors.Is(l.state.Fault(), config.ErrUnknownCommand) {
			t.Errorf("level %d applies level 3: %v", older, l.state.Fault())
		}
	}
}

func TestOlderDraftsNeedLevelTwo(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	attach := config.AttachSchema{
		Namespace: "pay", Document: []byte(`{"$schema":"http://json-schema.org/draft-07/schema#"}`),
	}
	if _, err := store.AttachSchema(t.Context(), attach); !errors.Is(err, config.ErrFeatureLevel) ||
		store.Revision() != 0 {
		t.Fatalf("at level 1: %v, revision %d", err, store.Revision())
	}
	fake.barrier = func(context.Context) error { // This member lags behind the raise.
		fake.apply(&config.PutSettings{Settings: config.Settings{FeatureLevel: 2}})
		return nil
	}
	if _, err := store.AttachSchema(t.Context(), attach); err != nil {
		t.Errorf("at level 2: %v", err)
	}
}
