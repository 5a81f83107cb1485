package config_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

// logFailures are the errors of a log that doesn't take a retry.
var logFailures = []error{
	config.ErrDiskFull, config.ErrMemberDiskFull, config.ErrMemoryFull, config.ErrOverloaded, config.ErrNoLeader,
	config.ErrStopping, config.ErrOutcomeUnknown,
}

func TestRetryGetsFirstResultWithoutTheLog(t *testing.T) {
	for _, failure := range logFailures {
		store, fake := newStore(t, config.StoreOptions{})
		applied := keyed("applied", "a", "1")
		conflicting := keyed("conflicting", "missing", "1")
		conflicting.If = config.IfExists()
		if _, err := store.Put(t.Context(), *applied); err != nil {
			t.Fatal(err)
		}
		if _, err := store.Put(t.Context(), *conflicting); !errors.Is(err, config.ErrConflict) {
			t.Fatalf("Put = %v, want %v", err, config.ErrConflict)
		}
		fake.Apply(put("a", "newer"))

		fake.refusal = failure
		if result, err := store.Put(t.Context(), *applied); err != nil || result.Revision != 1 {
			t.Errorf("%v: the retry = %+v, %v; want revision 1", failure, result, err)
		}
		if _, err := store.Put(t.Context(), *conflicting); !errors.Is(err, config.ErrConflict) {
			t.Errorf("%v: the retry of a conflict = %v, want %v", failure, err, config.ErrConflict)
		}
		for _, other := range []*config.Put{keyed("new", "a", "1"), keyed("applied", "a", "2"), put("a", "1")} {
			if _, err := store.Put(t.Context(), *other); !errors.Is(err, failure) {
				t.Errorf("Put(%+v) = %v, want %v", other, err, failure)
			}
		}
	}
}

func TestRetryGetsFirstResultAtMemoryLimit(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{Memory: config.MemoryOptions{MaxStateBytes: 1}})
	fake.Apply(keyed("applied", "a", "1"))
	if result, err := store.Put(t.Context(), *keyed("applied", "a", "1")); err != nil || result.Revision != 1 {
		t.Errorf("the retry = %+v, %v; want revision 1", result, err)
	}
	if _, err := store.Put(t.Context(), *keyed("new", "a", "1")); !errors.Is(err, config.ErrMemoryFull) {
		t.Errorf("a new write = %v, want %v", err, config.ErrMemoryFull)
	}
}

func TestLaggingMemberCatchesUpBeforeFinalRejection(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	write := keyed("applied", "a", "1")
	fake.refusal = config.ErrDiskFull
	// The first attempt is applied here, but isn't published yet.
	fake.State.Apply(1, config.Stamp{}, config.Origin{}, encode(t, write))

	fake.barrier = func(context.Context) error { return config.ErrNotCaughtUp }
	if _, err := store.Put(t.Context(), *write); !errors.Is(err, config.ErrOverloaded) {
		t.Errorf("the retry without a barrier = %v, want the retryable %v", err, config.ErrOverloaded)
	}
	fake.barrier = func(context.Context) error {
		fake.State.Publish()
		return nil
	}
	if result, err := store.Put(t.Context(), *write); err != nil || result.Revision != 1 {
		t.Errorf("the retry = %+v, %v; want revision 1", result, err)
	}
}

func TestFullFollowerRefusesWithoutBarrier(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	fake.refusal = config.ErrMemberDiskFull
	fake.barrier = func(context.Context) error { return config.ErrNotCaughtUp }
	if _, err := store.Put(t.Context(), *keyed("new", "a", "1")); !errors.Is(err, config.ErrMemberDiskFull) {
		t.Errorf("Put = %v, want %v", err, config.ErrMemberDiskFull)
	}
}

func TestStoredResultNeedsAuthorAndPermission(t *testing.T) {
	store, fake := preparedStore(t, config.FeatureLevel)
	write := keyed("applied", "a", "2")
	as := func(author string, decision error) context.Context {
		allow := func(*config.View) error { return decision }
		return config.WithAuthority(t.Context(), config.Authority{Author: author, Allow: allow})
	}
	if _, err := store.Put(as("user:a", nil), *write); err != nil {
		t.Fatal(err)
	}
	fake.refusal = config.ErrDiskFull
	for _, c := range []struct {
		author         string
		decision, want error
	}{
		{"user:a", nil, nil},
		{"user:b", nil, config.ErrDiskFull},
		{"user:a", errForbidden, errForbidden},
	} {
		if _, err := store.Put(as(c.author, c.decision), *write); !errors.Is(err, c.want) {
			t.Errorf("the retry of %s, with the decision %v = %v, want %v", c.author, c.decision, err, c.want)
		}
	}
}

func TestStoredResultFollowsRestoreAndExpiry(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	write := keyed("applied", "a", "1")
	fake.Apply(write)
	saved := snapshot(t, fake.State)
	fake.refusal = config.ErrDiskFull
	expectRetry := func(when string, want error) {
		t.Helper()
		if _, err := store.Put(t.Context(), *write); !errors.Is(err, want) {
			t.Errorf("the retry %s = %v, want %v", when, err, want)
		}
	}
	fake.State.Discard()
	expectRetry("after Discard", config.ErrParked)
	if err := fake.State.Restore(bytes.NewReader(saved)); err != nil {
		t.Fatal(err)
	}
	expectRetry("after Restore", nil)
	fake.Idle(60, config.Stamp{ElapsedMillis: uint64(time.Minute.Milliseconds())})
	fake.State.Publish()
	expectRetry("after the window", config.ErrDiskFull)
}

// The race detector checks the lookups, and without it the runtime checks the map.
func TestRetryRunsBesideApply(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	write := keyed("applied", "a", "1")
	fake.Apply(write)
	fake.refusal = config.ErrOverloaded
	var applying sync.WaitGroup
	defer applying.Wait()
	applying.Go(func() {
		for i := range 1000 {
			fake.Apply(keyed(fmt.Sprint(i), "b", "1"))
		}
	})
	for range 1000 {
		if result, err := store.Put(t.Context(), *write); err != nil || result.Revision != 1 {
			t.Fatalf("the retry = %+v, %v; want revision 1", result, err)
		}
	}
}
