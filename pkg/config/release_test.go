package config_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/pkg/config"
)

func makeRelease(name, prefix string, revision uint64) *config.MakeRelease {
	return &config.MakeRelease{Namespace: "pay", Name: name, Prefix: prefix, Revision: revision}
}

func deleteRelease(name string) *config.DeleteRelease {
	return &config.DeleteRelease{Namespace: "pay", Name: name}
}

// releaseStore has a/k at revision 1, and its release v1 of a/.
func releaseStore(t testing.TB, o config.StoreOptions) (*config.Store, *fakeReplicator) {
	store, fake := newStore(t, o)
	fake.apply(&config.FirstLevel{Level: config.ReleaseLevel}, put("a/k", "1"), makeRelease("v1", "a/", 0))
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

// putMany writes a multiple of 1,000 keys under a prefix.
func (l *log) putMany(prefix string, keys int) {
	for i := 0; i < keys; i += 1000 {
		l.apply(largeTxn(fmt.Sprint(prefix, i, "/"), 1000))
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

func TestAFullStoreRefusesReleasesAndDeletesThem(t *testing.T) {
	store, fake := releaseStore(t, config.StoreOptions{Memory: config.MemoryOptions{MaxStateBytes: 1}})
	before := store.Current()
	fails(t, config.ErrMemoryFull)(store.MakeRelease(t.Context(), *makeRelease("v2", "a/", 0)))
	for _, c := range []struct {
		room int64
		want error
	}{{-1, config.ErrQuota}, {0, nil}} {
		got := fake.apply(quota("pay", before.LiveBytes+before.Releases("pay")[0].Bytes()+c.room), makeRelease("v2", "a/", 0))
		fails(t, c.want)(got, got.Err())
	}
	if got := fake.apply(put("a/k", "12")); got.Outcome != config.OutcomeNamespaceQuota {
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
		fails(t, want)(store.MakeRelease(t.Context(), *makeRelease(fmt.Sprint("r", fake.index), prefix, revision)))
	}
	fake.putMany("keys/", config.MaxRevisionChanges)
	try(nil, "keys/", 0)
	fake.apply(put("keys/more", ""))
	try(config.ErrTooLarge, "keys/", 0)
	for i := range 4 {
		fake.apply(put(fmt.Sprint("bytes/", i), strings.Repeat("v", config.MaxValueBytes)))
	}
	try(nil, "bytes/", store.Revision()-1)
	try(config.ErrTooLarge, "bytes/", 0)
	first := store.Revision() + 1
	for range 66 {
		fake.putMany("steps/", 1000)
	}
	try(nil, "steps/", first+1)
	try(config.ErrTooLarge, "steps/", first)
	for range config.MaxReleases - 4 {
		try(nil, "a/", 0)
	}
	try(config.ErrTooMany, "a/", 0)
	restoreInto(t, config.NewState(), fake.state)
}

func TestARollbackToAReleaseIsCheckedLikeAnyWrite(t *testing.T) {
	store, fake := releaseStore(t, config.StoreOptions{})
	back := config.Rollback{Namespace: "pay", Prefix: "a/", ToRelease: "v1"}
	fake.apply(del("a/k"))
	fails(t, nil)(store.AttachSchema(t.Context(), *attach("a/", "false")))
	fails(t, config.ErrSchema)(store.Rollback(t.Context(), back))
	fake.apply(detach("a/"))
	back.From = 1
	fails(t, config.ErrConflict)(store.Rollback(t.Context(), back))
	back.From = 0
	replaced := writer(t, "user:a", func(decisions int) {
		if decisions == 2 {
			fake.apply(deleteRelease("v1"), makeRelease("v1", "a/", 1))
		}
	})
	fails(t, config.ErrNoRelease)(store.Rollback(replaced, back))
	back.Idempotency = "i"
	fails(t, nil)(store.Rollback(t.Context(), back))
	fake.apply(deleteRelease("v1"))
	fails(t, nil)(store.Rollback(t.Context(), back))
}

func TestReleasesTakeNoMoreMemoryThanTheyCount(t *testing.T) {
	for _, prefix := range []string{"a/0/999", "a/0/1", "a/"} {
		_, fake := releaseStore(t, config.StoreOptions{})
		fake.putMany("a/", 1000)
		restored := func() (heap, counted int64) {
			state, heap := heapOf(t, func(l *log) { restoreInto(t, l.state, fake.state) })
			return heap, state.View().StateBytes()
		}
		baseHeap, baseCounted := restored()
		for i := range config.MaxReleases - 1 {
			fake.apply(makeRelease(fmt.Sprint(i), prefix, 0))
		}
		heap, counted := restored()
		t.Logf("prefix %s: heap %d, counted %d", prefix, heap-baseHeap, counted-baseCounted)
		if heap-baseHeap > counted-baseCounted || counted != fake.state.View().StateBytes() {
			t.Error("the restored releases take more than they counted")
		}
	}
}

func TestRestoreRejectsCorruptLevel4Snapshot(t *testing.T) {
	_, fake := releaseStore(t, config.StoreOptions{})
	fake.apply(put("a/k", "2"), authored{"user:a", put("a/l", "2")})
	fake.apply(authored{"user:b", makeRelease("v2", "", 0)}, del("a/k"), del("a/l"), &config.Recover{TimeMicros: 1})
	data := snapshot(t, fake.state)
	if kinds := kindsOf(payloads(data)); kinds != "HGXXUXLELEENZ" {
		t.Fatalf("the frames are %s", kinds)
	}
	checkRejectsCorruption(t, data)
	if err := config.NewStateUpTo(3).Restore(bytes.NewReader(data)); !errors.Is(err, config.ErrBadSnapshot) {
		t.Errorf("level 3 restores level 4: %v", err)
	}
}

func TestScrubDetectsCorruptRelease(t *testing.T) {
	_, fake := releaseStore(t, config.StoreOptions{})
	fake.putMany("a/", 3000)
	fake.apply(makeRelease("v2", "", 0), makeRelease("v3", "", 0), &config.Recover{TimeMicros: 1})
	fake.runScrubSlices(1) // The cursor is now within v2.
	hashAfter := func(damage func(*config.View)) config.Hash {
		other := &log{t: t, state: config.NewState(), index: fake.index}
		restoreInto(t, other.state, fake.state)
		damage(other.state.View())
		other.runScrubSlices(4)
		return other.state.View().Hash
	}
	whole := hashAfter(func(*config.View) {})
	for i, name := range []string{"v1", "v2", "v3"} {
		value := hashAfter(func(v *config.View) {
			pinned, _ := v.AtRelease("pay", name)
			pinned.Get("pay", "a/k").Value[0] ^= 1
		})
		if value == whole || hashAfter(func(v *config.View) { v.Releases("pay")[i].TimeMillis++ }) == whole {
			t.Errorf("damage in %s leaves the hash as it was", name)
		}
	}
	if fake.runScrubSlices(4); fake.state.View().Hash != whole {
		t.Error("a restored member has another hash")
	}
}

func TestAReplayingMemberServesNoOldRulesToSessions(t *testing.T) {
	store, fake := accessStore(t, config.StoreOptions{Ready: func() error { return config.ErrNotReady }})
	session := config.ReadOptions{Level: config.Session}
	fake.barrier = func(context.Context) error { return config.ErrNoLeader }
	if _, _, err := store.View(t.Context(), session); !errors.Is(err, config.ErrNotReady) {
		t.Errorf("without a barrier: %v", err)
	}
	fake.barrier = func(context.Context) error { return fake.apply(grant("pay", "user:a")).Err() }
	if view, _, err := store.View(t.Context(), session); err != nil || view.AccessRevision != 1 {
		t.Errorf("with a barrier: %+v, %v", view, err)
	}
}

// BenchmarkLargestRelease makes and deletes a release near the limits of keys and steps.
func BenchmarkLargestRelease(b *testing.B) {
	_, fake := releaseStore(b, config.StoreOptions{})
	for range 6 {
		fake.putMany("b/", config.MaxRevisionChanges)
	}
	for b.Loop() {
		if err := fake.apply(makeRelease("v2", "b/", 12), deleteRelease("v2")).Err(); err != nil {
			b.Fatal(err)
		}
	}
}
