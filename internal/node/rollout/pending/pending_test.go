package pending

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness"
)

func TestCountAfterWritesEqualsAFreshCount(t *testing.T) {
	alone := harness.NewSolo()
	store, err := config.NewStore(alone.State, alone, config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	must := func(_ config.Result, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	settings := store.Current().Settings
	settings.FeatureLevel = config.FeatureLevel
	must(store.PutSettings(t.Context(), config.PutSettings{Settings: settings}))
	put := func(key int, value string) {
		must(store.Put(t.Context(), config.Put{Namespace: "shop", Key: fmt.Sprint("app/", key), Value: []byte(value)}))
	}
	const released = 100
	for key := range released {
		put(key, "0")
	}
	must(store.MakeRelease(t.Context(), config.MakeRelease{Namespace: "shop", Name: "v1", Prefix: "app/"}))
	channel := &config.Channel{Name: "live", Policy: config.ChannelPolicy{Prefix: "app/"}}
	channel.Stable.Name = "v1"

	var cache Cache
	random := rand.New(rand.NewPCG(1, 2))
	updates := 0
	for round := range 300 {
		for range 3 {
			key := random.IntN(released + 50)
			put(key, fmt.Sprint(random.IntN(2)))
			if random.IntN(4) == 0 {
				must(store.Delete(t.Context(), config.Delete{Namespace: "shop", Key: fmt.Sprint("app/", key)}))
			}
		}
		got, compared := cache.Count(store.Current(), "shop", channel)
		if want, _ := new(Cache).Count(store.Current(), "shop", channel); got != want {
			t.Fatalf("round %d: Count = %d, want %d", round, got, want)
		}
		if compared < released {
			updates++
		}
	}
	if updates < 100 {
		t.Errorf("Count compared only the changed keys in %d rounds, want at least 100", updates)
	}
}
