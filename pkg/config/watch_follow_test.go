package config_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// follow returns a follower that the test closes at its end.
func follow(t testing.TB, store *config.Store, namespace, prefix string, from uint64) *config.Follower {
	t.Helper()
	f, place, err := store.FollowInPlace(namespace, prefix, from)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(place.Release)
	t.Cleanup(f.Close)
	return f
}

// formatRevision formats a revision and its changes, as in "7: a=1 b-".
func formatRevision(r *config.Revision) string {
	return formatChanges(r.Number, statetest.ChangesOf(r))
}

func formatChanges(number uint64, received []config.Change) string {
	var changes []string
	for _, c := range received {
		if c.Entry.Deleted() {
			changes = append(changes, c.Entry.Key+"-")
		} else {
			changes = append(changes, fmt.Sprintf("%s=%s", c.Entry.Key, c.Entry.Value))
		}
	}
	return fmt.Sprintf("%d: %s", number, strings.Join(changes, " "))
}

// drain returns the formatted revisions that a follower has ready.
func drain(t testing.TB, f *config.Follower) (received []string) {
	t.Helper()
	for {
		r, _, err := f.Next()
		if err != nil {
			t.Fatal(err)
		}
		if r == nil {
			return received
		}
		if f.Cursor() != r.Number {
			t.Fatalf("the cursor is %d after revision %d", f.Cursor(), r.Number)
		}
		received = append(received, formatRevision(r))
	}
}

// randomCommand changes some of a few keys of two namespaces, often several at
// once.
func randomCommand(random *rand.Rand) statetest.Command {
	namespace := []string{"pay", "shop"}[random.IntN(2)]
	key := func() string { return []string{"a", "a/b", "a/c", "ab", "b/a", "b/b", "c"}[random.IntN(7)] }
	switch random.IntN(4) {
	case 0:
		return &config.Delete{Namespace: namespace, Key: key()}
	case 1:
		return &config.Put{Namespace: namespace, Key: key(), Value: []byte(fmt.Sprint(random.IntN(100)))}
	default:
		txn := &config.Txn{Namespace: namespace}
		for range 1 + random.IntN(5) {
			o := config.Operation{Kind: config.OperationPut, Key: key(), Value: []byte(fmt.Sprint(random.IntN(100)))}
			if random.IntN(3) == 0 {
				o = config.Operation{Kind: config.OperationDelete, Key: o.Key}
			}
			if !slices.ContainsFunc(txn.Then, func(other config.Operation) bool { return other.Key == o.Key }) {
				txn.Then = append(txn.Then, o)
			}
		}
		return txn
	}
}

// scope is what a follower of a test follows, and from where.
type scope struct {
	namespace, prefix string
	from              uint64
}

// expected reads from the journal the revisions that a follower of the scope must return.
func (s scope) expected(t testing.TB, view *config.View) (received []string) {
	t.Helper()
	revisions, err := view.Revisions(s.from)
	if err != nil {
		t.Fatal(err)
	}
	for r := range revisions {
		inScope := slices.DeleteFunc(statetest.ChangesOf(r), func(c config.Change) bool {
			return c.Namespace != s.namespace || !strings.HasPrefix(c.Entry.Key, s.prefix)
		})
		if len(inScope) > 0 {
			received = append(received, formatChanges(r.Number, inScope))
		}
	}
	return received
}

// This test interleaves followers of random scopes with random commands. Followers stop at random, and new ones
// resume from their cursors.
func TestAFollowerTellsEachRevisionInScopeOnceInOrderAndWhole(t *testing.T) {
	for seed := range tier.ShortSize[uint64](8, 40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				store, fake := newStore(t, config.StoreOptions{})
				run(t, store)
				type reader struct {
					scope
					follower *config.Follower
					told     []string
				}
				var readers []*reader
				for range 300 {
					switch random.IntN(6) {
					case 0:
						s := scope{
							[]string{"pay", "shop", "none"}[random.IntN(3)], []string{"", "a", "a/", "b/", "c", "x"}[random.IntN(6)],
							random.Uint64N(store.Revision() + 3),
						}
						readers = append(readers, &reader{scope: s, follower: follow(t, store, s.namespace, s.prefix, s.from)})
					case 1, 2:
						fake.Apply(randomCommand(random))
					case 3:
						fake.Apply(randomCommand(random), randomCommand(random), randomCommand(random))
					case 4:
						synctest.Wait() // all that was published is delivered
					default:
						if len(readers) == 0 {
							continue
						}
						r := readers[random.IntN(len(readers))]
						if random.IntN(3) == 0 {
							r.follower = follow(t, store, r.namespace, r.prefix, r.follower.Cursor())
						}
						for range random.IntN(4) {
							if next, _, err := r.follower.Next(); err != nil {
								t.Fatal(err)
							} else if next != nil {
								r.told = append(r.told, formatRevision(next))
							}
						}
					}
				}
				for _, r := range readers {
					r.told = append(r.told, drain(t, r.follower)...)
					if want := r.expected(t, fake.State.View()); !slices.Equal(r.told, want) {
						t.Errorf("%+v tells\n%q, want\n%q", r.scope, r.told, want)
					}
				}
			})
		})
	}
}

func TestARevisionIsWholeWhenTheNamespaceSeesNoMoreOfIt(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	fake.Apply(&config.Txn{Namespace: "pay", Then: []config.Operation{
		{Kind: config.OperationPut, Key: "a/1"}, {Kind: config.OperationPut, Key: "a/2"},
		{Kind: config.OperationPut, Key: "b"},
	}})
	for prefix, want := range map[string]struct {
		changes int
		whole   bool
	}{"": {3, true}, "a/": {2, false}, "b": {1, false}} {
		r, whole, err := follow(t, store, "pay", prefix, 0).Next()
		if err != nil || r == nil || len(statetest.ChangesOf(r)) != want.changes || whole != want.whole {
			t.Errorf("prefix %q: %+v, whole %v, %v", prefix, r, whole, err)
		}
		if journalled := statetest.ChangesOf(fake.State.View().RevisionAt(1)); len(journalled) != 3 {
			t.Errorf("prefix %q: the journal's revision was changed: %+v", prefix, journalled)
		}
	}
}

func TestAFollowerSleepsUntilItsScopeChanges(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, fake := newStore(t, config.StoreOptions{})
		run(t, store)
		f := follow(t, store, "pay", "a/", 0)
		awake := func() bool {
			synctest.Wait()
			select {
			case <-f.Changed():
				return true
			default:
				return false
			}
		}
		if !awake() {
			t.Error("it sleeps before it was asked for anything")
		}
		drain(t, f)
		fake.Apply(put("b", "1"))
		if awake() {
			t.Error("a change elsewhere woke it")
		}
		if drain(t, f); f.Cursor() != 1 {
			t.Errorf("the cursor is %d after a change elsewhere, want 1", f.Cursor())
		}
		fake.Apply(put("a/b", "1"))
		if !awake() {
			t.Error("a change in scope didn't wake it")
		}
		if received := drain(t, f); !slices.Equal(received, []string{"2: a/b=1"}) {
			t.Errorf("the follower returned %q", received)
		}
		if awake() {
			t.Error("Changed is closed without a new revision")
		}
	})
}

// newForgetfulStore returns a store that runs and remembers ten revisions.
func newForgetfulStore(t *testing.T) (*config.Store, *fakeReplicator) {
	t.Helper()
	limits := statetest.Limits{Quota: 1 << 30, AgeMillis: 0, Revisions: 10, Bytes: 1 << 30}
	fake := &fakeReplicator{log: *limits.NewLog(t)}
	store, err := config.NewStore(fake.State, fake, config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	run(t, store)
	return store, fake
}

// TestAnIdleFollowerOutlivesThePruningOfWhatItDoesNotFollow asks now and then, as
// a watch does for its bookmarks.
func TestAnIdleFollowerOutlivesThePruningOfWhatItDoesNotFollow(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, fake := newForgetfulStore(t)
		idle, lost := follow(t, store, "pay", "a/", 0), follow(t, store, "pay", "", 0)
		for range 20 {
			drain(t, idle)
			for i := range 8 {
				fake.ApplyAt(config.Stamp{ElapsedMillis: 1000}, put(fmt.Sprint("b", i), "v"))
			}
			synctest.Wait()
		}
		drain(t, idle)
		fake.Apply(put("a/b", "1"))
		if received := drain(t, idle); !slices.Equal(received, []string{"161: a/b=1"}) {
			t.Errorf("the idle one tells %q", received)
		}
		_, _, err := lost.Next()
		if pruned := (*config.PrunedError)(nil); !errors.As(err, &pruned) || pruned.Oldest != fake.State.View().Oldest() {
			t.Errorf("one whose revisions are gone: %v, want the oldest, %d", err, fake.State.View().Oldest())
		}
	})
}

func TestIdleFollowerGetsChangeAfterPruning(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, fake := newForgetfulStore(t)
		f := follow(t, store, "pay", "a/", 0)
		drain(t, f)
		for i := range 100 {
			fake.ApplyAt(config.Stamp{ElapsedMillis: 1000}, put(fmt.Sprint("b", i%8), "v"))
			synctest.Wait()
		}
		fake.Apply(put("a/b", "1"))
		<-f.Changed()
		if received := drain(t, f); !slices.Equal(received, []string{"101: a/b=1"}) {
			t.Errorf("the follower returned %q", received)
		}
	})
}

func TestACursorThatIsNotReachedYetWaits(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, fake := newStore(t, config.StoreOptions{})
		run(t, store)
		f := follow(t, store, "pay", "", 2)
		for i := range 4 {
			if received := drain(t, f); i < 3 && received != nil {
				t.Errorf("the follower returned %q, which is not after its cursor", received)
			} else if i == 3 && !slices.Equal(received, []string{"3: a=2"}) {
				t.Errorf("the follower returned %q", received)
			}
			if i < 3 && f.Cursor() != 2 {
				t.Errorf("the cursor fell back or went ahead to %d", f.Cursor())
			}
			fake.Apply(put("a", fmt.Sprint(i)))
			synctest.Wait()
		}
	})
}

func TestACursorFromBeforeARecoveryIsPruned(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, fake := newStore(t, config.StoreOptions{})
		run(t, store)
		fake.Apply(put("a", "1"))
		old, ahead := follow(t, store, "pay", "", 1), follow(t, store, "pay", "", 7)
		drain(t, old)
		drain(t, ahead)
		fake.Apply(&config.Recover{TimeMicros: 1})
		synctest.Wait()
		for _, f := range []*config.Follower{old, ahead} {
			select {
			case <-f.Changed():
			default:
				t.Error("the recovery doesn't wake a follower")
			}
			if r, _, err := f.Next(); !errors.Is(err, config.ErrPruned) || r != nil {
				t.Errorf("after the recovery: %+v, %v", r, err)
			}
		}
		now := follow(t, store, "pay", "", store.Revision())
		fake.Apply(put("a", "2"))
		if received := drain(t, now); len(received) != 1 {
			t.Errorf("from the recovery on the follower returned %q", received)
		}
	})
}

func TestAFollowerComesBackFromALongWayBehind(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, fake := newStore(t, config.StoreOptions{})
		run(t, store)
		for i := range config.FollowSteps + 10 {
			fake.Apply(put(fmt.Sprint("b", i%7), "v"))
		}
		fake.Apply(put("a", "1"))
		f := follow(t, store, "pay", "a", 0)
		if received := drain(t, f); received != nil || f.Cursor() != config.FollowSteps {
			t.Errorf("the first look tells %q and ends at %d, want nothing and %d", received, f.Cursor(), config.FollowSteps)
		}
		<-f.Changed()
		if received := drain(t, f); len(received) != 1 {
			t.Errorf("the second look tells %q", received)
		}
	})
}

func TestFollowersAreCheckedAndLimited(t *testing.T) {
	store, _ := newStore(t, config.StoreOptions{MaxWatches: 1})
	for name, s := range map[string]scope{
		"namespace": {"Pay", "", 0}, "prefix": {"pay", "/", 0}, "revision": {"pay", "", 1 << 60},
	} {
		_, _, err := store.FollowInPlace(s.namespace, s.prefix, s.from)
		if invalid := (*config.InvalidError)(nil); !errors.As(err, &invalid) || invalid.What != name {
			t.Errorf("%+v: %v, want an invalid %s", s, err, name)
		}
	}
	for range 2 { // Release must free the slot.
		f, place, err := store.FollowInPlace("pay", "", 0)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := f.Next(); err != nil {
			t.Fatal(err)
		}
		if _, _, err := store.FollowInPlace("pay", "", 0); !errors.Is(err, config.ErrTooManyWatches) {
			t.Errorf("one too many: %v", err)
		}
		f.Close()
		place.Release()
		if n := store.Topics(); n != 0 {
			t.Errorf("%d topics are left", n)
		}
	}
}

// TestFollowersMissNoConcurrentWrite is the property with real goroutines.
func TestFollowersMissNoConcurrentWrite(t *testing.T) {
	const writes, readers = 3000, 8
	store, fake := newStore(t, config.StoreOptions{})
	run(t, store)
	var following sync.WaitGroup
	for i := range readers {
		f := follow(t, store, "pay", []string{"", "a", "a/b"}[i%3], 0)
		following.Go(func() {
			for next := uint64(1); next <= writes; {
				r, _, err := f.Next()
				switch {
				case err != nil:
					t.Error(err)
					return
				case r == nil:
					<-f.Changed() // a missed change would wait here for ever
				case r.Number != next:
					t.Errorf("revision %d is told, want %d", r.Number, next)
					return
				default:
					next++
				}
			}
		})
	}
	for i := range writes {
		fake.Apply(put("a/b", fmt.Sprint(i)))
	}
	following.Wait()
}

func TestDeliverWorksWithoutRun(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	inside, _, err := store.FollowInPlace("pay", "a", 0)
	if err != nil {
		t.Fatal(err)
	}
	defer inside.Close()
	outside, _, err := store.FollowInPlace("pay", "b", 0)
	if err != nil {
		t.Fatal(err)
	}
	defer outside.Close()
	woken := func(f *config.Follower) bool {
		select {
		case <-f.Changed():
			return true
		default:
			return false
		}
	}
	for _, f := range []*config.Follower{inside, outside} {
		if received, _, err := f.Next(); received != nil || err != nil || woken(f) {
			t.Fatalf("before any change: %v, %v", received, err)
		}
	}
	fake.Apply(put("a", "1"))
	if woken(inside) {
		t.Error("woken before delivery")
	}
	store.Deliver()
	if !woken(inside) || woken(outside) {
		t.Errorf("after delivery the one whose prefix changed is woken: %t, the other: %t", woken(inside), woken(outside))
	}
	if received, whole, err := inside.Next(); err != nil || received == nil || received.Number != 1 || !whole {
		t.Errorf("it is told %+v, %t, %v", received, whole, err)
	}
}

// TestFollowerOfDivergedStateMustRestart replaces the state, once because this member
// was behind and once because it was wrong.
func TestFollowerOfDivergedStateMustRestart(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	run(t, store)
	fake.Apply(put("a", "1"))
	f := follow(t, store, "pay", "", 0)
	if received := drain(t, f); len(received) != 1 {
		t.Fatalf("told %q", received)
	}
	ahead := newLog(t)
	ahead.Apply(put("a", "1"), put("a", "2"))
	right := snapshot(t, ahead.State)
	if err := fake.State.Restore(bytes.NewReader(right)); err != nil {
		t.Fatal(err)
	}
	<-f.Changed()
	if received := drain(t, f); !slices.Equal(received, []string{"2: a=2"}) {
		t.Errorf("after it caught up it told %q", received)
	}
	before := fake.State.View()
	if err := fake.State.Correct(bytes.NewReader(right)); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if r, _, err := f.Next(); !errors.Is(err, config.ErrPruned) {
			t.Errorf("after a wrong state was replaced the follower returned %v, %v", r, err)
		}
	}
	again := follow(t, store, "pay", "", 1)
	if received := drain(t, again); !slices.Equal(received, []string{"2: a=2"}) {
		t.Errorf("a new one tells %q", received)
	}
	if again.Continues(before) || !again.Continues(fake.State.View()) {
		t.Error("it takes the wrong state for what it goes on from")
	}
}
