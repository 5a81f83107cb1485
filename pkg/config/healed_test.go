package config_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// TestFollowerOfHealedStateMissesNothing heals a member whose state had more
// revisions than the one that takes its place, while nobody follows it.
func TestFollowerOfHealedStateMissesNothing(t *testing.T) {
	for name, heal := range map[string]func(*config.State, []byte) error{
		"it was wrong": func(s *config.State, right []byte) error { return s.Correct(bytes.NewReader(right)) },
		"it was ahead": func(s *config.State, right []byte) error { return s.Restore(bytes.NewReader(right)) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				store, fake := newStore(t, config.StoreOptions{})
				run(t, store)
				before, _, err := store.FollowInPlace("pay", "", 0)
				if err != nil {
					t.Fatal(err)
				}
				fake.Apply(put("a", "1"))
				fake.Apply(put("a", "2"))
				fake.Apply(put("a", "3"))
				synctest.Wait()
				before.Close()
				right := newLog(t)
				right.Apply(put("a", "1"))
				if err := heal(fake.State, snapshot(t, right.State)); err != nil {
					t.Fatal(err)
				}
				fake.Index = right.Index
				after := follow(t, store, "pay", "", 1)
				for range 2 { // once to its end, and once for a bookmark
					if received := drain(t, after); received != nil || after.Cursor() != 1 {
						t.Errorf("at revision 1 the follower returned %q and has come to %d", received, after.Cursor())
					}
				}
				fake.Apply(put("a", "right"))
				synctest.Wait()
				if received := drain(t, after); !slices.Equal(received, []string{"2: a=right"}) {
					t.Errorf("the follower returned %q", received)
				}
			})
		})
	}
}

func TestSchemasOfAWrongStateAreForgotten(t *testing.T) {
	store, fake := newStore(t, config.StoreOptions{})
	if _, err := store.AttachSchema(t.Context(), *attach("", `{"type":"object"}`)); err != nil {
		t.Fatal(err)
	}
	if _, err := store.Put(t.Context(), *putJSON("a", `{}`)); err != nil {
		t.Fatal(err)
	}
	right := newLog(t)
	if got := right.Apply(attach("", `{"type":"array"}`)); got.Err() != nil {
		t.Fatal(got.Err())
	}
	if err := fake.State.Correct(bytes.NewReader(snapshot(t, right.State))); err != nil {
		t.Fatal(err)
	}
	fake.Index = right.Index
	if _, err := store.Put(t.Context(), *putJSON("a", `{}`)); !errors.Is(err, config.ErrSchema) {
		t.Errorf("what only the wrong schema takes: %v", err)
	}
	if _, err := store.Put(t.Context(), *putJSON("a", `[]`)); err != nil {
		t.Errorf("what the right schema takes: %v", err)
	}
}

// stuck is a member whose state can't follow the log from just before a proposal on.
type stuck struct{ *fakeReplicator }

func (s stuck) Propose(ctx context.Context, command []byte, freesSpace bool) (config.Result, error) {
	s.Index++
	s.State.Apply(s.Index, config.Stamp{}, config.Origin{}, []byte{99, 1, 0x90})
	return s.fakeReplicator.Propose(ctx, command, freesSpace)
}

func TestAWriteThatOnlyOthersCanApplyHasAnUnknownOutcome(t *testing.T) {
	fake := &fakeReplicator{log: *newLog(t)}
	store, err := config.NewStore(fake.State, stuck{fake}, config.StoreOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := store.Put(t.Context(), *put("a", "1")); !errors.Is(err, config.ErrOutcomeUnknown) ||
		errors.Is(err, config.ErrParked) {
		t.Errorf("it is in the log, and the caller is told %v", err)
	}
}

func TestAPageWaitsNoLongerThanAReadMay(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		ahead, aheadLog := newStore(t, config.StoreOptions{})
		behind, _ := newStore(t, config.StoreOptions{})
		aheadLog.Apply(put("a", "1"), put("b", "1"))
		o := config.ReadOptions{Level: config.Local, Timeout: time.Second}
		first, _, err := ahead.List(t.Context(), "pay", config.ListOptions{Limit: 1}, o)
		if err != nil {
			t.Fatal(err)
		}
		began := time.Now()
		_, _, err = behind.List(t.Context(), "pay", config.ListOptions{Limit: 1, Cursor: first.Next}, o)
		if waited := time.Since(began); !errors.Is(err, config.ErrNotCaughtUp) || waited != time.Second {
			t.Errorf("after %v: %v", waited, err)
		}
	})
}

// ErrParked promises that the write is never applied, so the command must stay out of the log.
func TestWriteIsNotProposedAfterFault(t *testing.T) {
	for _, kind := range writeKinds {
		store, fake := preparedStore(t, config.FeatureLevel)
		// The state stops after the write has taken its view.
		ctx := writer(t, "user:a", func(int) { fake.Apply(unknownCommand{}) })
		err := writeOfKind(ctx, store, kind)
		if !errors.Is(err, config.ErrParked) || errors.Is(err, config.ErrOutcomeUnknown) || fake.proposed != nil {
			t.Errorf("%s = %v and proposed %x, want ErrParked and no proposal", kind, err, fake.proposed)
		}
	}
}

func TestWaitingPageFailsWhenMemberParks(t *testing.T) {
	ahead, aheadLog := newStore(t, config.StoreOptions{})
	aheadLog.Apply(put("a", "1"), put("b", "1"))
	first, _, err := ahead.List(t.Context(), "pay", config.ListOptions{Limit: 1}, config.ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	var parked error
	for name, park := range map[string]func(*fakeReplicator){
		"diverged": func(*fakeReplicator) { parked = config.ErrParked },
		"faulted":  func(f *fakeReplicator) { f.Apply(unknownCommand{}) },
		// A discarded state keeps its revision but has no keys, so its page would end the listing early.
		"discarded": func(f *fakeReplicator) { f.State.Discard() },
	} {
		parked = nil
		var fake *fakeReplicator
		var behind *config.Store
		behind, fake = newStore(t, config.StoreOptions{
			Parked: func() error { return parked },
			// Ready is the last check before the wait. So the member reaches the revision and parks during the wait.
			Ready: func() error { fake.Apply(put("b", "1")); park(fake); return nil },
		})
		fake.Apply(put("a", "1"))
		page, _, err := behind.List(t.Context(), "pay", config.ListOptions{Cursor: first.Next}, config.ReadOptions{})
		if !errors.Is(err, config.ErrParked) || behind.Revision() != ahead.Revision() {
			t.Errorf("%s: List = %+v, %v at revision %d, want ErrParked at revision %d",
				name, page, err, behind.Revision(), ahead.Revision())
		}
	}
}
