package config_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

const keptRoom = 64 << 10

var littleKeptRoom = config.StoreOptions{Memory: config.MemoryOptions{MaxKeptBytes: keptRoom}}

func keyedIn(namespace string, i int) config.Put {
	return config.Put{Namespace: namespace, Key: "a", Value: []byte("1"), Idempotency: fmt.Sprint(i)}
}

// fillShare writes until the namespace is refused, and returns the bytes that it added.
func fillShare(t *testing.T, store *config.Store, namespace string) int64 {
	t.Helper()
	before := store.Current().KeptBytes
	for i := range 1000 {
		if _, err := store.Put(t.Context(), keyedIn(namespace, i)); err != nil {
			if !errors.Is(err, config.ErrIdempotencyFull) ||
				!strings.Contains(err.Error(), "namespace "+namespace+" has used its share") {
				t.Fatal(err)
			}
			return store.Current().KeptBytes - before
		}
	}
	t.Fatalf("%s was never refused", namespace)
	return 0
}

func TestIdempotencyShareLeavesMemoryForOthers(t *testing.T) {
	store, fake := newStore(t, littleKeptRoom)
	fillAll := func(when string) {
		for _, namespace := range []string{"noisy", "pay", "shop"} {
			want := (keptRoom - store.Current().KeptBytes) * 3 / 4
			if got := fillShare(t, store, namespace); got < want || got > want+400 {
				t.Errorf("%s: %s got %d bytes, want %d and at most one more answer", when, namespace, got, want)
			}
		}
	}
	fillAll("at first")
	if result, err := store.Put(t.Context(), keyedIn("noisy", 0)); err != nil || result.Revision != 1 {
		t.Errorf("a retry of the oldest write got %+v, %v", result, err)
	}
	if err := fake.State.Restore(bytes.NewReader(snapshot(t, fake.State))); err != nil {
		t.Fatal(err)
	}
	if got := fillShare(t, store, "noisy"); got != 0 {
		t.Errorf("after a restore, noisy got %d more bytes", got)
	}
	fake.Index++
	fake.State.Apply(fake.Index, config.Stamp{ElapsedMillis: statetest.IdempotencyWindow + 1}, config.Origin{}, nil)
	if fake.State.Publish(); store.Current().KeptBytes != 0 {
		t.Fatal("the answers didn't expire")
	}
	fillAll("after expiry")
}

// heldProposals delays every proposal until open is closed.
type heldProposals struct {
	config.Replicator
	open chan struct{}
	// one serializes proposals, which the fake doesn't.
	one *sync.Mutex
}

func (h heldProposals) Propose(ctx context.Context, command []byte, freesSpace bool) (config.Result, error) {
	<-h.open
	h.one.Lock()
	defer h.one.Unlock()
	return h.Replicator.Propose(ctx, command, freesSpace)
}

func TestABurstOfKeyedWritesStaysWithinItsShare(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		_, fake := newStore(t, config.StoreOptions{})
		held := heldProposals{fake, make(chan struct{}), new(sync.Mutex)}
		store, err := config.NewStore(fake.State, held, littleKeptRoom)
		if err != nil {
			t.Fatal(err)
		}
		var burst sync.WaitGroup
		for i := range 500 {
			burst.Go(func() {
				if _, err := store.Put(t.Context(), keyedIn("noisy", i)); err != nil && !errors.Is(err, config.ErrIdempotencyFull) {
					t.Error(err)
				}
			})
		}
		synctest.Wait()
		close(held.open)
		burst.Wait()
		if got, want := store.Current().KeptBytes, int64(keptRoom*3/4); got < want || got > want+400 {
			t.Errorf("the burst took %d bytes, want %d and at most one more answer", got, want)
		}
		if _, err := store.Put(t.Context(), keyedIn("pay", 0)); err != nil {
			t.Error(err)
		}
	})
}
