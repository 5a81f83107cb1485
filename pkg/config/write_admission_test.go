package config_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"weak"

	"github.com/conclave-dev/conclave/internal/document"
	"github.com/conclave-dev/conclave/pkg/config"
)

func TestAFullMemberRefusesWritesBeforeProposing(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{Memory: config.MemoryOptions{MaxStateBytes: 4 << 20}})
	large := put("a", strings.Repeat("v", 1<<20))
	fake.Apply(large, large, large)
	_, putErr := store.Put(t.Context(), *large)
	_, tryErr := store.TryPut(t.Context(), *large)
	_, rollbackErr := store.Rollback(t.Context(), config.Rollback{Namespace: "pay", To: 1})
	for _, err := range []error{putErr, tryErr, rollbackErr} {
		if !errors.Is(err, config.ErrMemoryFull) ||
			!strings.Contains(err.Error(), "allows 4 MiB; deleted values") || fake.Index != 3 {
			t.Errorf("at index %d: %v", fake.Index, err)
		}
	}
	if _, err := store.Delete(t.Context(), *del("a")); err != nil {
		t.Errorf("delete: %v", err)
	}
	if _, err := store.PutSettings(t.Context(),
		config.PutSettings{Settings: config.Settings{HistoryBytes: 1 << 20}}); err != nil {
		t.Errorf("settings: %v", err)
	}
	for range 10 {
		if _, err := store.Put(t.Context(), *large); err != nil {
			t.Fatalf("with less history: %v", err)
		}
	}
}

func TestRetryGetsResultAtIdempotencyLimit(t *testing.T) {
	store, _ := newStore(t, config.StoreOptions{Memory: config.MemoryOptions{MaxKeptBytes: 1}})
	for _, c := range []struct {
		key      string
		revision uint64
		err      error
	}{{"first", 1, nil}, {"second", 0, config.ErrIdempotencyFull}, {"", 2, nil}, {"first", 1, nil}} {
		write := put("a", "v")
		write.Idempotency = c.key
		if result, err := store.Put(t.Context(), *write); result.Revision != c.revision || !errors.Is(err, c.err) {
			t.Errorf("key %q: revision %d, %v, want %d, %v", c.key, result.Revision, err, c.revision, c.err)
		}
	}
}

func TestADiscardedStateServesNothingUntilItIsRestored(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	fake.Apply(put("a", "1"), put("a", "2"))
	saved := snapshot(t, fake.State)
	fake.State.Discard()
	_, _, getErr := store.Get(t.Context(), "pay", "a", config.ReadOptions{Level: config.Local})
	_, putErr := store.Put(t.Context(), *put("a", "3"))
	if !errors.Is(getErr, config.ErrParked) || !errors.Is(putErr, config.ErrParked) ||
		fake.State.View().StateBytes() != 0 {
		t.Errorf("get: %v; put: %v; %d bytes", getErr, putErr, fake.State.View().StateBytes())
	}
	if err := fake.State.Restore(bytes.NewReader(saved)); err != nil || !bytes.Equal(snapshot(t, fake.State), saved) {
		t.Errorf("the restored state differs: %v", err)
	}
}

func TestLargeDocumentsNeedAReservation(t *testing.T) {
	refuse := func(int64) (func(), error) { return nil, config.ErrMemoryFull }
	for items, want := range map[int]error{100: nil, 50_000: config.ErrMemoryFull} {
		store, fake := newStore(t, config.StoreOptions{Memory: config.MemoryOptions{Reserve: refuse}})
		value := fmt.Appendf(nil, "[%s1]", strings.Repeat("1,", items))
		write := config.Put{Namespace: "pay", Key: "a", Value: value, MediaType: "application/json"}
		schema := config.AttachSchema{Namespace: "pay", Document: []byte(`{"type":"array"}`)}
		fake.Apply(&write)
		errs := map[string]error{}
		_, errs["attach"] = store.AttachSchema(t.Context(), schema)
		schema.Namespace, write.Namespace = "checked", "checked"
		fake.Apply(&schema)
		_, errs["put"] = store.Put(t.Context(), write)
		_, errs["patch"] = store.MergePatch(value, write.MediaType, []byte("[]"))
		_, errs["render"] = store.Workspace().Render([]document.Part{{Key: "a", Value: value, MediaType: typeJSON}},
			document.RenderOptions{Prefix: "", Format: document.YAML})
		for what, err := range errs {
			if !errors.Is(err, want) {
				t.Errorf("%s of %d items: got %v, want %v", what, items, err, want)
			}
		}
	}
}

func TestAliasesCannotExpandBeyondTheRenderLimit(t *testing.T) {
	store, _ := newStore(t, config.StoreOptions{Memory: config.MemoryOptions{Reserve: func(bytes int64) (func(), error) {
		if bytes > 128<<20 {
			t.Fatalf("the render wants %d MiB", bytes>>20)
		}
		return func() {}, nil
	}}})
	value := "- &a " + strings.Repeat("x", 500_000) + "\n" + strings.Repeat("- *a\n", 1000)
	_, err := store.Workspace().Render([]document.Part{{Key: "a", Value: []byte(value), MediaType: "application/yaml"}},
		document.RenderOptions{Prefix: "", Format: document.JSON})
	if !errors.Is(err, config.ErrTooLarge) {
		t.Errorf("got %v, want ErrTooLarge", err)
	}
}

func TestAWaitingReadDoesNotKeepTheOldStateInMemory(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	fake.Apply(put("a", strings.Repeat("v", 1<<20)))
	value := weak.Make(&fake.State.View().Get("pay", "a").Value[0])
	fake.barrier = func(context.Context) error {
		fake.State.Discard()
		if runtime.GC(); value.Value() != nil {
			t.Error("a value of the discarded state is still in memory")
		}
		return nil
	}
	if _, _, err := store.Get(t.Context(), "pay", "a", config.ReadOptions{}); !errors.Is(err, config.ErrParked) {
		t.Errorf("got %v, want ErrParked", err)
	}
}
