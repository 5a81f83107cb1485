package config_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

func deleteRelease(name string) *config.DeleteRelease {
	return &config.DeleteRelease{Namespace: "pay", Name: name}
}

// releaseStore has a/k at revision 1, and its release v1 of a/.
func releaseStore(t testing.TB, o config.StoreOptions) (*config.Store, *fakeReplicator) {
	return releaseStoreAt(t, config.FeatureLevel, o)
}

func releaseStoreAt(t testing.TB, level uint64, o config.StoreOptions) (*config.Store, *fakeReplicator) {
	store, fake := newStoreAt(t, feature.FirstLevel, o)
	fake.Apply(&config.FirstLevel{Level: level}, put("a/k", "1"), makeRelease("v1", "a/", 0))
	return store, fake
}

// fails returns a check of a write's error.
func fails(t *testing.T, want error) func(config.Result, error) {
	return func(_ config.Result, err error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestReadsOutsideAReleaseAreErrors(t *testing.T) {
	store, _ := releaseStore(t, config.StoreOptions{})
	ctx, o := t.Context(), config.ReadOptions{Release: "v1"}
	pinned, err := store.Current().AtRelease("pay", "v1")
	if err != nil {
		t.Fatal(err)
	}
	var errs [8]error
	_, _, errs[0] = store.Get(ctx, "pay", "b", o)
	_, _, errs[1] = store.List(ctx, "pay", config.ListOptions{Prefix: "a"}, o)
	_, errs[2] = pinned.GetAt("shop", "a/k", 1)
	_, errs[3] = pinned.Scan("pay", "", 1)
	_, errs[4] = store.Current().Diff("pay", config.DiffOptions{ToRelease: "v1"})
	_, errs[5] = store.Rollback(ctx, config.Rollback{Namespace: "pay", ToRelease: "v1"})
	_, _, _, errs[6] = store.TryRollback(ctx, config.Rollback{Namespace: "pay", ToRelease: "v1"})
	_, _, errs[7] = store.Get(ctx, "pay", "a/k", config.ReadOptions{Release: "v1", At: 2})
	for i, err := range errs {
		if !errors.Is(err, config.ErrInvalid) {
			t.Errorf("read %d: %v", i, err)
		}
	}
}

// At this level each release counts as a full copy, which old logs rely on.
func TestAFullStoreRefusesReleasesAndDeletesThem(t *testing.T) {
	noMemory := config.StoreOptions{Memory: config.MemoryOptions{MaxStateBytes: 1}}
	store, fake := releaseStoreAt(t, feature.ReleaseLevel, noMemory)
	before := store.Current()
	fails(t, config.ErrMemoryFull)(store.MakeRelease(t.Context(), *makeRelease("v2", "a/", 0)))
	for _, c := range []struct {
		room int64
		want error
	}{{-1, config.ErrQuota}, {0, nil}} {
		got := fake.Apply(quota("pay", before.LiveBytes+before.Releases("pay")[0].Bytes()+c.room), makeRelease("v2", "a/", 0))
		fails(t, c.want)(got, got.Err())
	}
	if got := fake.Apply(put("a/k", "12")); got.Outcome != config.OutcomeNamespaceQuota {
		t.Errorf("a put beside the releases: %+v", got)
	}
	fake.full = true
	keyed := config.DeleteRelease{Namespace: "pay", Name: "v2", Idempotency: "i"}
	for range 2 {
		fails(t, nil)(store.DeleteRelease(t.Context(), keyed))
	}
	if got := store.Current().LiveBytes; got != before.LiveBytes {
		t.Errorf("%d bytes are left, want %d", got, before.LiveBytes)
	}
}

func TestReleasesStopAtTheirLimits(t *testing.T) {
	store, fake := releaseStore(t, config.StoreOptions{})
	try := func(want error, prefix string, revision uint64) {
		t.Helper()
		fails(t, want)(store.MakeRelease(t.Context(), *makeRelease(fmt.Sprint("r", fake.Index), prefix, revision)))
	}
	fake.PutMany("keys/", config.MaxRevisionChanges)
	try(nil, "keys/", 0)
	fake.Apply(put("keys/more", ""))
	try(config.ErrTooLarge, "keys/", 0)
	for i := range 4 {
		fake.Apply(put(fmt.Sprint("bytes/", i), strings.Repeat("v", config.MaxValueBytes)))
	}
	try(nil, "bytes/", store.Revision()-1)
	try(config.ErrTooLarge, "bytes/", 0)
	first := store.Revision() + 1
	for range 66 {
		fake.PutMany("steps/", 1000)
	}
	try(nil, "steps/", first+1)
	try(config.ErrTooLarge, "steps/", first)
	for range config.MaxReleases - 4 {
		try(nil, "a/", 0)
	}
	try(config.ErrTooMany, "a/", 0)
	statetest.RestoreInto(t, config.NewState(), fake.State)
}

func TestARollbackToAReleaseIsCheckedLikeAnyWrite(t *testing.T) {
	store, fake := releaseStore(t, config.StoreOptions{})
	back := config.Rollback{Namespace: "pay", Prefix: "a/", ToRelease: "v1"}
	fake.Apply(del("a/k"))
	fails(t, nil)(store.AttachSchema(t.Context(), *attach("a/", "false")))
	fails(t, config.ErrSchema)(store.Rollback(t.Context(), back))
	fake.Apply(detach("a/"))
	back.From = 1
	fails(t, config.ErrConflict)(store.Rollback(t.Context(), back))
	back.From = 0
	replaced := writer(t, "user:a", func(decisions int) {
		if decisions == 2 {
			fake.Apply(deleteRelease("v1"), makeRelease("v1", "a/", 1))
		}
	})
	fails(t, config.ErrNoRelease)(store.Rollback(replaced, back))
	back.Idempotency = "i"
	fails(t, nil)(store.Rollback(t.Context(), back))
	fake.Apply(deleteRelease("v1"))
	fails(t, nil)(store.Rollback(t.Context(), back))
}

func TestReleasesTakeNoMoreMemoryThanTheyCount(t *testing.T) {
	for _, prefix := range []string{"a/0/999", "a/0/1", "a/"} {
		_, fake := releaseStore(t, config.StoreOptions{})
		fake.PutMany("a/", 1000)
		restored := func() (heap, counted int64) {
			state, heap := statetest.HeapOf(t, func(l *log) { statetest.RestoreInto(t, l.State, fake.State) })
			return heap, state.View().StateBytes()
		}
		baseHeap, baseCounted := restored()
		for i := range 99 {
			fake.Apply(makeRelease(fmt.Sprint(i), prefix, 0))
		}
		heap, counted := restored()
		t.Logf("prefix %s: heap %d, counted %d", prefix, heap-baseHeap, counted-baseCounted)
		if heap-baseHeap > counted-baseCounted || counted != fake.State.View().StateBytes() {
			t.Error("the restored releases take more than they counted")
		}
	}
}

func TestAReplayingMemberServesNoOldRulesToSessions(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{Ready: func() error { return config.ErrNotReady }})
	session := config.ReadOptions{Level: config.Session}
	fake.barrier = func(context.Context) error { return config.ErrNoLeader }
	if _, _, err := store.View(t.Context(), session); !errors.Is(err, config.ErrNotReady) {
		t.Errorf("without a barrier: %v", err)
	}
	fake.barrier = func(context.Context) error { return fake.Apply(grant("pay", "user:a")).Err() }
	if view, _, err := store.View(t.Context(), session); err != nil || view.AccessRevision != 1 {
		t.Errorf("with a barrier: %+v, %v", view, err)
	}
}

// BenchmarkLargestRelease makes and deletes a release near the limits of keys and steps.
func BenchmarkLargestRelease(b *testing.B) {
	_, fake := releaseStore(b, config.StoreOptions{})
	for range 6 {
		fake.PutMany("b/", config.MaxRevisionChanges)
	}
	for b.Loop() {
		if err := fake.Apply(makeRelease("v2", "b/", 12), deleteRelease("v2")).Err(); err != nil {
			b.Fatal(err)
		}
	}
}
