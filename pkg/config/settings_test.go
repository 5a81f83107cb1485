package config_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// Other namespaces and the store's quota must be unaffected.
func TestANamespaceOverItsQuotaIsRefusedNewBytes(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	full := func(namespace, key string, bytes int) error {
		_, err := store.Put(t.Context(), config.Put{
			Namespace: namespace, Key: key, Value: make([]byte, bytes), MediaType: "a/b",
		})
		return err
	}
	// A namespace counts 1024, a key 128 and its bytes.
	const charge = 1024 + 128 + 1 + 3 + 1000
	if _, err := store.PutNamespaceSettings(t.Context(), *quota("pay", charge)); err != nil {
		t.Fatal(err)
	}
	if err := full("pay", "a", 1001); !errors.Is(err, config.ErrQuota) ||
		!strings.Contains(err.Error(), "for the namespace") {
		t.Errorf("one byte too many: %v", err)
	}
	for _, err := range []error{
		full("pay", "a", 1000), full("pay", "a", 1000), full("other", "a", 5000), full("pay", "a", 999),
	} {
		if err != nil {
			t.Error(err)
		}
	}
	if err := full("pay", "b", 0); !errors.Is(err, config.ErrQuota) {
		t.Errorf("a key more: %v", err)
	}
	// Far over a quota that was lowered, it may still shrink and delete.
	if _, err := store.PutNamespaceSettings(t.Context(), *quota("pay", 1024)); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(full("pay", "a", 998), full("other", "b", 10)); err != nil {
		t.Error(err)
	}
	if err := full("pay", "a", 999); !errors.Is(err, config.ErrQuota) {
		t.Errorf("growing over the quota: %v", err)
	}
	if _, err := store.Delete(t.Context(), config.Delete{Namespace: "pay", Key: "a"}); err != nil {
		t.Error(err)
	}
	if got := fake.State.View().Namespace("pay"); got.Bytes != 0 || got.Keys != 0 || got.Settings.QuotaBytes != 1024 {
		t.Errorf("the empty namespace is %+v", got)
	}
	if _, err := store.PutSettings(t.Context(),
		config.PutSettings{Settings: config.Settings{QuotaBytes: 1 << 20}}); err != nil {
		t.Fatal(err)
	}
	if err := full("other", "c", 1<<20); !errors.Is(err, config.ErrQuota) ||
		!strings.Contains(err.Error(), "for the whole store") {
		t.Errorf("over the store's quota: %v", err)
	}
}

func TestACommandOfAHigherFeatureLevelIsNotProposed(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	if _, err := store.Put(t.Context(), *put("a", "1")); err != nil {
		t.Fatal(err)
	}
	config.DemandLevel(t, config.FeatureLevel+1)
	if _, err := store.Put(t.Context(), *put("a", "2")); !errors.Is(err, config.ErrFeatureLevel) {
		t.Errorf("%v, want ErrFeatureLevel", err)
	}
	if fake.Index != 1 {
		t.Error("it was proposed")
	}
	if _, err := store.Delete(t.Context(), *del("a")); err != nil {
		t.Errorf("another command: %v", err)
	}
}

func TestAReadWaitsForTheRevisionOfSettings(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, fake := newStore(t, config.StoreOptions{})
		run(t, store)
		done := make(chan error)
		go func() {
			_, _, err := store.Get(t.Context(), "pay", "a", config.ReadOptions{Level: config.Session, MinRevision: 1})
			done <- err
		}()
		synctest.Wait()
		fake.Apply(&config.PutSettings{})
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}
