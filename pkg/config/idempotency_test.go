package config_test

import (
	"context"
	"crypto/rand"
	"errors"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

func TestAnIdempotencyKeyBelongsToOneWriteOfANamespace(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	if _, err := store.Put(t.Context(), *keyed("k", "a", "1")); err != nil {
		t.Fatal(err)
	}
	condition := keyed("k", "a", "1")
	condition.If = config.IfExists()
	mediaType := keyed("k", "a", "1")
	mediaType.MediaType = "text/html"
	for name, other := range map[string]*config.Put{
		"another value": keyed("k", "a", "2"), "another key": keyed("k", "b", "1"),
		"a condition": condition, "another type": mediaType,
	} {
		if _, err := store.Put(t.Context(), *other); !errors.Is(err, config.ErrIdempotencyReused) {
			t.Errorf("%s: %v, want ErrIdempotencyReused", name, err)
		}
	}
	if _, err := store.Delete(t.Context(), config.Delete{Namespace: "pay", Key: "a", Idempotency: "k"}); !errors.Is(err,
		config.ErrIdempotencyReused) {
		t.Errorf("another kind: %v", err)
	}
	elsewhere := keyed("k", "a", "2")
	elsewhere.Namespace = "other"
	for _, p := range []*config.Put{elsewhere, keyed("K", "a", "2"), keyed("k", "a", "1")} {
		if _, err := store.Put(t.Context(), *p); err != nil {
			t.Errorf("%+v: %v", p, err)
		}
	}
	if v := fake.State.View(); v.Revision != 3 || v.KeptResults != 3 || string(v.Get("pay", "a").Value) != "2" {
		t.Errorf("revision %d, %d results, %+v", v.Revision, v.KeptResults, v.Get("pay", "a"))
	}
}

// countingReplicator counts the bytes that a store proposes.
type countingReplicator struct {
	config.Replicator
	bytes int
}

func (r *countingReplicator) Propose(ctx context.Context, command []byte, freesSpace bool) (config.Result, error) {
	r.bytes += len(command)
	return r.Replicator.Propose(ctx, command, freesSpace)
}

func TestRetryOfLargeWriteStaysOutOfTheLog(t *testing.T) {
	_, fake := newStore(t, config.StoreOptions{})
	proposed := &countingReplicator{Replicator: fake}
	store, err := config.NewStore(fake.State, proposed, config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	write := config.Put{Namespace: "pay", Key: "a", Value: make([]byte, 1<<20), Idempotency: "k"}
	rand.Read(write.Value)
	for attempt := range 3 {
		if result, err := store.Put(t.Context(), write); err != nil || result.Revision != 1 || result.Changes != 1 {
			t.Fatalf("attempt %d: Put = %+v, %v, want one change at revision 1", attempt, result, err)
		}
	}
	write.Key = "b"
	if _, err := store.Put(t.Context(), write); !errors.Is(err, config.ErrIdempotencyReused) {
		t.Errorf("Put of another key = %v, want ErrIdempotencyReused", err)
	}
	if limit := len(write.Value) + 1000; proposed.bytes > limit {
		t.Errorf("the store proposed %d bytes, want at most %d", proposed.bytes, limit)
	}
}
