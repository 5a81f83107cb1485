package config_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

const smallHistoryBytes = 1 << 20

// newFloorStore returns a store at a level, with 1 MiB of history.
func newFloorStore(t *testing.T, level uint64) (*config.Store, *fakeReplicator) {
	store, fake := newStoreAt(t, level, config.StoreOptions{})
	fake.Apply(&config.PutSettings{
		Settings: config.Settings{HistoryBytes: smallHistoryBytes},
	})
	return store, fake
}

func TestAFloodEvictsOnlyItsOwnHistory(t *testing.T) {
	for _, size := range []int{0, 200_000} {
		for _, level := range []uint64{feature.FloorLevel - 1, feature.FloorLevel} {
			store, fake := newFloorStore(t, level)
			good := fake.Apply(put("db", "good")).Revision
			fake.Apply(put("db", "bad"))
			fake.Flood(3*smallHistoryBytes/(size+400), size)
			v := fake.State.View()
			if v.HistoryBytes > smallHistoryBytes || v.HistoryBytesOf("noisy") < smallHistoryBytes*3/4 ||
				v.Floor("noisy") != v.Oldest() {
				t.Errorf("level %d, size %d: noisy has %d of %d bytes and floor %d",
					level, size, v.HistoryBytesOf("noisy"), v.HistoryBytes, v.Floor("noisy"))
			}
			var want error
			if level < feature.FloorLevel {
				want = config.ErrPruned
			} else if received := drain(t, follow(t, store, "pay", "", good)); len(received) != 1 {
				t.Errorf("size %d: a watch from revision %d gets %q", size, good, received)
			}
			_, _, getErr := store.Get(t.Context(), "pay", "db", config.ReadOptions{At: good})
			_, _, listErr := store.List(t.Context(), "pay", config.ListOptions{}, config.ReadOptions{At: good})
			_, diffErr := v.Diff("pay", config.DiffOptions{From: good, To: v.Revision})
			_, releaseErr := store.MakeRelease(t.Context(), config.MakeRelease{Namespace: "pay", Name: "r", Revision: good})
			_, rollbackErr := store.Rollback(t.Context(), config.Rollback{Namespace: "pay", To: good})
			for i, err := range []error{getErr, listErr, diffErr, releaseErr, rollbackErr} {
				if !errors.Is(err, want) {
					t.Errorf("level %d, size %d, call %d: %v, want %v", level, size, i, err, want)
				}
			}
		}
	}
}

func TestALoneNamespaceKeepsAsMuchAsWithoutFloors(t *testing.T) {
	var logs [2]*log
	for i := range logs {
		logs[i] = statetest.Limits{Quota: 1 << 20, AgeMillis: statetest.Day, Revisions: 10, Bytes: 50_000}.NewLog(t)
		config.SetLevel(logs[i].State, feature.FloorLevel-uint64(i))
	}
	for i := range 1000 {
		for _, l := range logs {
			l.Apply(put(fmt.Sprint("k", i%9), strings.Repeat("v", i*i%3000)))
		}
		if a, b := logs[0].State.View(), logs[1].State.View(); a.Oldest() != b.Oldest() || a.HistoryBytes != b.HistoryBytes {
			t.Fatalf("write %d: history has %d bytes from %d, want %d from %d",
				i, a.HistoryBytes, a.Oldest(), b.HistoryBytes, b.Oldest())
		}
	}
}

func TestAPurgedValueIsInNoReply(t *testing.T) {
	store, fake := newFloorStore(t, feature.FloorLevel)
	ctx := t.Context()
	txn := config.Txn{
		Namespace:   "pay",
		Then:        []config.Operation{putOp("db", "hunter2"), putOp("gone", "hunter2")},
		Idempotency: "once",
	}
	leaked, _, err := store.Txn(ctx, txn)
	if err != nil {
		t.Fatal(err)
	}
	rollback := &config.Rollback{Namespace: "pay", Prefix: "gone", To: leaked.Revision - 1, Reason: "it held hunter2"}
	last := fake.Apply(put("db", "new"), rollback).Revision
	fake.Flood(2, 1)
	behind, current := follow(t, store, "pay", "", 0), follow(t, store, "pay", "", last)
	if result, err := store.Purge(ctx, config.Purge{Namespace: "pay"}); err != nil || result.Current != last {
		t.Fatalf("%+v, %v, want floor %d", result, err, last)
	}
	if _, entries, err := store.Txn(ctx, txn); err != nil || entries[0] != nil || entries[1] != nil {
		t.Errorf("the repeated transaction returns %+v, %v", entries, err)
	}
	_, _, getErr := store.Get(ctx, "pay", "db", config.ReadOptions{At: leaked.Revision})
	_, rollbackErr := store.Rollback(ctx, config.Rollback{Namespace: "pay", To: leaked.Revision})
	_, releaseErr := store.MakeRelease(ctx, config.MakeRelease{Namespace: "pay", Name: "r", Revision: leaked.Revision})
	_, _, watchErr := behind.Next()
	for i, err := range []error{getErr, rollbackErr, releaseErr, watchErr} {
		if pruned := (*config.PrunedError)(nil); !errors.As(err, &pruned) || pruned.Oldest != last {
			t.Errorf("call %d: %v, want history to start at %d", i, err, last)
		}
	}
	if data := snapshot(t, fake.State); bytes.Contains(data, []byte("hunter2")) || bytes.Contains(data, []byte("gone")) {
		t.Error("the snapshot has a purged value, reason or key")
	}
	next := fake.Apply(put("db", "newer")).Revision
	if received := drain(t, current); !slices.Equal(received, []string{fmt.Sprint(next, ": db=newer")}) {
		t.Errorf("a watch that was up to date gets %q", received)
	}
	if versions := slices.Collect(fake.State.View().History("noisy", "k", next)); len(versions) != 2 {
		t.Errorf("another namespace has %d of its 2 versions", len(versions))
	}
}

func TestOthersDoNotMoveANamespacesPurge(t *testing.T) {
	_, fake := newFloorStore(t, feature.FloorLevel)
	fake.Apply(put("db", "leaked"), put("db", "rotated"), &config.Put{Namespace: "shop", Key: "k"})
	purged := fake.Apply(&config.Purge{Namespace: "pay"}).Revision
	fake.Apply(put("db", "later"))
	fake.Flood(1, 1)
	last := fake.Apply(&config.Purge{Namespace: "noisy"}).Revision
	for namespace, want := range map[string]uint64{"pay": purged, "noisy": last, "shop": 0, "unused": 0} {
		if got := fake.State.View().PurgeOf(namespace); got != want {
			t.Errorf("the purge of %s is %d, want %d", namespace, got, want)
		}
	}
}

func TestAPurgeNeedsItsLevel(t *testing.T) {
	store, _ := newFloorStore(t, feature.FloorLevel-1)
	if _, err := store.Purge(t.Context(), config.Purge{Namespace: "pay"}); !errors.Is(err, config.ErrFeatureLevel) {
		t.Error(err)
	}
}

func TestALongPurgeHidesAtOnceAndDropsInSteps(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	for i := range 3 * config.PurgeSteps {
		fake.Apply(put(fmt.Sprint("k", i%5), "hunter2"), &config.Put{Namespace: "shop", Key: "k"})
	}
	fake.Apply(del("k0"), del("k1"), del("k2"), del("k3"), put("k4", "new"))
	kept := fake.State.View().HistoryBytesOf("shop")
	fake.Apply(&config.Purge{Namespace: "pay"})
	v := fake.State.View()
	if !v.Purged.Pending() || !v.NeedsCleanup(0) || len(slices.Collect(v.History("pay", "k4", v.Revision))) != 1 ||
		v.RevisionAt(v.Floor("pay")) != nil {
		t.Fatalf("after one step the purge is %+v, or its history is readable", v.Purged)
	}
	other := fake.Restored()
	if _, err := store.Purge(t.Context(), config.Purge{Namespace: "unused"}); err != nil {
		t.Fatal(err)
	}
	for other.Apply(&config.Purge{Namespace: "unused"}); other.Index < fake.Index; {
		other.Apply(config.Cleanup{})
	}
	v, data := fake.State.View(), snapshot(t, fake.State)
	if v.Purged.Index != v.Index || v.NeedsCleanup(0) || v.HistoryBytesOf("shop") != kept ||
		bytes.Contains(data, []byte("hunter2")) {
		t.Errorf("at index %d the purge is %+v, and shop has %d of %d bytes",
			v.Index, v.Purged, v.HistoryBytesOf("shop"), kept)
	}
	if !bytes.Equal(data, snapshot(t, other.State)) {
		t.Error("a state that was restored during the purge differs")
	}
}

func TestARestoredOrRecoveredStoreFinishesAPendingPurge(t *testing.T) {
	const now = 1_800_000_000_000_000
	_, fake := newStore(t, config.StoreOptions{})
	for range 3 * config.PurgeSteps {
		fake.Apply(put("db", "hunter2"))
	}
	fake.Apply(put("db", "new"))
	purged := fake.Apply(&config.Purge{Namespace: "pay"}).Revision
	restored, recovered := fake.Restored(), fake.Restored()
	if err := restored.State.Reopen(now); err != nil {
		t.Fatal(err)
	}
	restored.Index++
	recovered.Apply(&config.Recover{TimeMicros: now})
	for name, l := range map[string]*log{"restored": restored.Restored(), "recovered": recovered.Restored()} {
		if v := l.State.View(); !v.Purged.Pending() || v.PurgeOf("pay") != purged {
			t.Fatalf("the %s store has the purge %+v, and %d for pay", name, v.Purged, v.PurgeOf("pay"))
		}
		for i := 0; i < 10 && l.State.View().NeedsCleanup(0); i++ {
			l.Apply(config.Cleanup{})
		}
		if v := l.State.View(); v.Purged.Pending() || v.PurgeOf("pay") != purged ||
			bytes.Contains(snapshot(t, l.State), []byte("hunter2")) {
			t.Errorf("the %s store has the purge %+v, or still holds the value", name, v.Purged)
		}
	}
}

func TestTheFloorsAreBounded(t *testing.T) {
	l := newLog(t)
	l.Apply(&config.FirstLevel{Level: feature.FloorLevel}, put("a", "1"))
	for i := range config.MaxFloors + 1 {
		if floor := l.State.View().Floor("pay"); floor != 0 {
			t.Fatalf("%d purges raised another namespace's floor to %d", i, floor)
		}
		namespace := fmt.Sprint("n", i)
		l.Apply(&config.Put{Namespace: namespace, Key: "k"}, &config.Purge{Namespace: namespace})
	}
	l.Idle(1, config.Stamp{})
	kinds := statetest.KindsOf(statetest.Payloads(snapshot(t, l.State)))
	if floors := strings.Count(kinds, "F"); floors > config.MaxFloors ||
		l.Restored().State.View().Floor("pay") != 2 {
		t.Errorf("there are %d floors, and that of pay is %d", floors, l.State.View().Floor("pay"))
	}
}

// A restored store has two kinds of missing revisions. Only the skipped ones are pruned for everybody.
func TestEvictedRevisionsAreNotTakenForSkippedOnes(t *testing.T) {
	store, fake := newFloorStore(t, feature.FloorLevel)
	old := fake.Apply(put("db", "old")).Revision
	if err := fake.State.Reopen(1); err != nil {
		t.Fatal(err)
	}
	fake.Index++
	fake.Flood(1, 1)
	evicted := fake.State.View().Revision
	fake.Flood(10, 200_000)
	v := fake.Restored().State.View()
	if v.Floor("noisy") < evicted || v.CheckRevisionIn("pay", evicted) != nil || v.CheckRevisionIn("pay", old) != nil {
		t.Errorf("noisy has floor %d; pay at %d: %v", v.Floor("noisy"), evicted, v.CheckRevisionIn("pay", evicted))
	}
	if _, _, err := follow(t, store, "pay", "", old).Next(); !errors.Is(err, config.ErrPruned) ||
		!errors.Is(v.CheckRevisionIn("pay", old+1), config.ErrPruned) {
		t.Errorf("a watch across the restore: %v; a skipped revision: %v", err, v.CheckRevisionIn("pay", old+1))
	}
}

// Success would say that snapshots no longer hold the history, and ErrNoLeader that nothing was purged.
func TestInterruptedPurgeHasUnknownOutcome(t *testing.T) {
	for name, interrupt := range map[string]func(*racing){
		"no leader": func(r *racing) { r.refusal = config.ErrNoLeader },
		"fault":     func(r *racing) { r.Apply(unknownCommand{}) },
	} {
		store, fake := newRacingStore(t)
		fake.Apply(&config.FirstLevel{Level: config.FeatureLevel})
		for changes := 0; changes < 3*config.PurgeSteps; changes += 100 {
			fake.Apply(statetest.LargeTxn("k", 100))
		}
		proposals := 0
		fake.before = func() []statetest.Command {
			proposals++
			if proposals == 2 {
				interrupt(fake)
			}
			if proposals > 10 {
				t.Fatalf("%s: Purge made %d proposals, want it to stop", name, proposals)
			}
			return nil
		}
		_, err := store.Purge(t.Context(), config.Purge{Namespace: "pay"})
		if !errors.Is(err, config.ErrOutcomeUnknown) || errors.Is(err, config.ErrNoLeader) {
			t.Errorf("%s: Purge = %v, want only ErrOutcomeUnknown", name, err)
		}
	}
}
