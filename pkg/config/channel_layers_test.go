package config_test

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

func layeredRelease(layers ...string) config.MakeRelease {
	return config.MakeRelease{Namespace: "pay", Name: "v1", Layers: config.JoinLayers(layers)}
}

func layersStore(t *testing.T, level uint64) (*config.Store, *fakeReplicator) {
	store, fake := newStoreAt(t, level, config.StoreOptions{})
	fake.Apply(put("base/k", "1"), put("prod/k", "2"), put("staging/k", "3"))
	return store, fake
}

func TestLayersNeedLevel8(t *testing.T) {
	store, fake := layersStore(t, feature.LayersLevel-1)
	change := statetest.LayeredChannel("base/")
	fails(t, config.ErrFeatureLevel)(store.SetChannel(t.Context(), change))
	fails(t, config.ErrFeatureLevel)(store.MakeRelease(t.Context(), layeredRelease("base/")))

	olderVersion := encode(t, &change)
	olderVersion[1] = 3
	fake.State.Apply(store.Current().Index+1, config.Stamp{}, config.Origin{}, olderVersion)
	if got := store.Current().Channel("pay", "live"); got != nil {
		t.Errorf("layers in a command of level 7: got %+v, want no channel", got)
	}
}

func TestLayeredReleaseHoldsOnlyLayers(t *testing.T) {
	store, fake := layersStore(t, feature.LayersLevel)
	fails(t, config.ErrNotFound)(store.MakeRelease(t.Context(), layeredRelease("empty/")))
	fails(t, nil)(store.MakeRelease(t.Context(), layeredRelease("staging/", "empty/", "base/")))
	release := store.Current().Releases("pay")[0]
	if got := release.Keys(); got != 2 {
		t.Errorf("got %d keys, want 2", got)
	}
	fake.Apply(put("staging/k", "4"))
	for prefix, want := range map[string]error{
		"": config.ErrInvalid, "prod/": config.ErrInvalid, "staging": config.ErrInvalid, "staging/": nil, "empty/x/": nil,
	} {
		fails(t, want)(store.Rollback(t.Context(), config.Rollback{Namespace: "pay", Prefix: prefix, ToRelease: "v1"}))
	}
	for key, want := range map[string]string{"prod/k": "2", "staging/k": "3"} {
		if got := store.Current().Get("pay", key); got == nil || string(got.Value) != want {
			t.Errorf("%s after the rollbacks: got %+v, want %s", key, got, want)
		}
	}
	for _, change := range []config.SetChannel{statetest.LayeredChannel(), statetest.LayeredChannel("base/", "prod/")} {
		change.Channel.Stable = release.Ref()
		fails(t, config.ErrNoRelease)(store.SetChannel(t.Context(), change))
	}
}

func TestLayersSurviveSnapshotAtLimit(t *testing.T) {
	store, fake := layersStore(t, feature.LayersLevel)
	layers := []string{"staging/", "base/"}
	for len(layers) < config.MaxLayers {
		layers = append(layers, fmt.Sprintf("%0*d/", config.MaxKeyBytes-1, len(layers)))
	}
	fails(t, nil)(store.MakeRelease(t.Context(), layeredRelease(layers...)))
	change := statetest.LayeredChannel(layers...)
	change.Channel.Stable = store.Current().Releases("pay")[0].Ref()
	fails(t, nil)(store.SetChannel(t.Context(), change))

	restored := config.NewState()
	if err := restored.Restore(bytes.NewReader(snapshot(t, fake.State))); err != nil {
		t.Fatal(err)
	}
	view := restored.View()
	if got, want := view.Channel("pay", "live"), store.Current().Channel("pay", "live"); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	if got := view.Releases("pay")[0].Layers.List(); !slices.Equal(got, layers) {
		t.Errorf("the release's layers: got %q, want %q", got, layers)
	}
	page, err := view.Activity(config.ActivityOptions{
		Namespace: "pay", Kinds: []string{"policy"}, Visible: func(string, config.Event) bool { return true },
	})
	if err != nil || len(page.Revisions) != 1 || !slices.Equal(page.Revisions[0].Event.Layers, layers) {
		t.Errorf("got %+v, %v; want one event with the layers", page.Revisions, err)
	}
}
