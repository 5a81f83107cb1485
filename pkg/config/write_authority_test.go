package config_test

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/access"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

var errForbidden = errors.New("forbidden")

// writer returns a context in which who needs the right to write in pay. After
// each decision, meanwhile gets the number of decisions so far.
func writer(t *testing.T, who string, meanwhile func(decisions int)) context.Context {
	decisions := 0
	return config.WithAuthority(t.Context(), config.Authority{Author: who, Allow: func(v *config.View) error {
		if decisions++; meanwhile != nil {
			meanwhile(decisions)
		}
		if !v.Access().Decide(who, access.Need{Right: access.Write, Namespace: "pay"}).Passes() {
			return errForbidden
		}
		return nil
	}})
}

var writeKinds = []string{
	"put", "keyed", "delete", "txn", "rollback", "attach", "detach", "quota", "settings", "access",
}

// writeOfKind makes a write that takes effect in a preparedStore.
func writeOfKind(ctx context.Context, s *config.Store, kind string) (err error) {
	switch kind {
	case "put":
		_, err = s.Put(ctx, *put("a", "2"))
	case "keyed":
		_, err = s.Put(ctx, *keyed("i", "a", "2"))
	case "delete":
		_, err = s.Delete(ctx, *del("a"))
	case "txn":
		_, _, err = s.Txn(ctx, config.Txn{Namespace: "pay", Then: []config.Operation{putOp("a", "2")}})
	case "rollback":
		_, err = s.Rollback(ctx, config.Rollback{Namespace: "pay"})
	case "attach":
		_, err = s.AttachSchema(ctx, *attach("t/", "true"))
	case "detach":
		_, err = s.DetachSchema(ctx, *detach("s/"))
	case "quota":
		_, err = s.PutNamespaceSettings(ctx, *quota("pay", 1<<20))
	case "settings":
		_, err = s.PutSettings(ctx, config.PutSettings{})
	case "access":
		_, err = s.SetAccess(ctx, *grant("pay", "user:a"))
	}
	return err
}

func raise(level uint64) *config.PutSettings {
	return &config.PutSettings{Settings: config.Settings{FeatureLevel: level}}
}

func preparedStore(t *testing.T, level uint64) (*config.Store, *fakeReplicator) {
	store, fake := newStoreAt(t, feature.FirstLevel, config.StoreOptions{})
	fake.Apply(raise(level), put("a", "1"), attach("s/", "true"))
	return store, fake
}

func TestNoWritePassesByReplacedRules(t *testing.T) {
	type commands = []statetest.Command
	for name, c := range map[string]struct {
		before, meanwhile commands
		// except is a kind that these rules don't decide.
		except string
	}{
		"level raised":             {nil, commands{raise(3), grant("pay", "user:b")}, "access"},
		"first store document":     {commands{raise(3)}, commands{grant("", "user:b")}, ""},
		"first namespace document": {commands{raise(3)}, commands{grant("pay", "user:b")}, ""},
		"store document replaced":  {commands{raise(3), grant("", "user:a")}, commands{grant("", "user:b")}, ""},
		"document replaced": {
			commands{raise(3), grant("pay", "user:a")},
			commands{grant("pay", "user:b")},
			"settings",
		},
		"older document removed": {
			commands{raise(3), grant("pay", "user:a"), grant("", "user:b")},
			commands{&config.SetAccess{Namespace: "pay"}},
			"settings",
		},
	} {
		for _, kind := range writeKinds {
			if kind == c.except {
				continue
			}
			store, fake := preparedStore(t, 1)
			fake.Apply(c.before...)
			err := writeOfKind(writer(t, "user:a", func(decisions int) {
				if decisions == 1 {
					fake.Apply(c.meanwhile...)
				}
			}), store, kind)
			if v := store.Current(); !errors.Is(err, errForbidden) || v.Revision != v.AccessRevision || v.KeptResults != 0 {
				t.Errorf("%s, %s: %v at revision %d, after rules of %d", name, kind, err, v.Revision, v.AccessRevision)
			}
		}
	}
}

func TestAnotherTenantDelaysNoWrite(t *testing.T) {
	for _, kind := range writeKinds {
		store, fake := preparedStore(t, config.FeatureLevel)
		fake.Apply(grant("pay", "user:a"))
		ctx := writer(t, "user:a", func(int) { fake.Apply(grant("other", "user:b")) })
		if err := writeOfKind(ctx, store, kind); err != nil ||
			store.Current().RevisionAt(store.Revision()).Author != "user:a" {
			t.Errorf("%s: %v, %+v", kind, err, store.Current().RevisionAt(store.Revision()))
		}
		if _, err := store.SetAccess(ctx, *grant("", "user:a")); err != nil {
			t.Error(err)
		}
	}
}

func TestWriteIsAuthorizedAtMostFiveTimes(t *testing.T) {
	for races, want := range map[int]error{4: nil, 5: config.ErrAccessRace} {
		store, fake := preparedStore(t, config.FeatureLevel)
		err := writeOfKind(writer(t, "user:a", func(decisions int) {
			if decisions <= races {
				fake.Apply(grant("pay", "user:a"))
			}
		}), store, "keyed")
		if !errors.Is(err, want) {
			t.Errorf("%d races: %v, want %v", races, err, want)
		}
	}
}

func TestARefusalIsCheckedAgainAfterABarrier(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		store, fake := preparedStore(t, config.FeatureLevel)
		fake.Apply(grant("pay", "user:b"))
		ctx, began := writer(t, "user:a", nil), time.Now()
		fake.barrier = func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }
		for _, fake.leaderless = range []bool{true, false} {
			if err := writeOfKind(ctx, store, "put"); !errors.Is(err, errForbidden) {
				t.Errorf("without a barrier: %v", err)
			}
		}
		if took := time.Since(began); took != time.Second {
			t.Errorf("both refusals took %v", took)
		}
		fake.barrier = func(context.Context) error { fake.Apply(grant("pay", "user:a")); return nil }
		if err := writeOfKind(ctx, store, "put"); err != nil {
			t.Errorf("after a grant elsewhere: %v", err)
		}
	})
}

func TestDryRunsAreAuthorized(t *testing.T) {
	store, fake := preparedStore(t, config.FeatureLevel)
	fake.Apply(grant("pay", "user:a"))
	for who, want := range map[string]error{"user:a": nil, "user:b": errForbidden} {
		ctx := writer(t, who, nil)
		_, putErr := store.TryPut(ctx, *put("a", "2"))
		_, _, _, rollbackErr := store.TryRollback(ctx, config.Rollback{Namespace: "pay"})
		_, accessErr := store.TrySetAccess(ctx, *grant("pay", who))
		if !errors.Is(putErr, want) || !errors.Is(rollbackErr, want) || !errors.Is(accessErr, want) {
			t.Errorf("%s: %v; %v; %v", who, putErr, rollbackErr, accessErr)
		}
	}
}

func TestInternalWritesNeedNoPermissions(t *testing.T) {
	for _, kind := range writeKinds {
		store, fake := preparedStore(t, config.FeatureLevel)
		fake.Apply(grant("", "user:a"))
		if err := writeOfKind(t.Context(), store, kind); err != nil {
			t.Errorf("%s: %v", kind, err)
		}
	}
	l := statetest.WithAccess(t)
	if got := l.Apply(config.Cleanup{}); got.Outcome != config.OutcomeConflict {
		t.Errorf("cleanup: %+v", got)
	}
	command, err := l.State.View().Exempt(encode(t, &config.PutSettings{}))
	if got := l.State.Apply(l.Index+1, config.Stamp{}, config.Origin{}, command); err != nil ||
		got.Outcome != config.OutcomeApplied {
		t.Errorf("exempt settings: %+v, %v", got, err)
	}
}

func TestAuthorsLeaveNoTraceBelowLevel3(t *testing.T) {
	for _, kind := range writeKinds {
		var states [2][]byte
		for i, ctx := range []context.Context{t.Context(), writer(t, "user:a", nil)} {
			store, fake := preparedStore(t, 2)
			if err := writeOfKind(ctx, store, kind); !errors.Is(err, map[string]error{"access": config.ErrFeatureLevel}[kind]) {
				t.Errorf("%s: %v", kind, err)
			}
			states[i] = snapshot(t, fake.State)
		}
		if !bytes.Equal(states[0], states[1]) {
			t.Errorf("%s: the author changed the snapshot or the hash", kind)
		}
	}
}

func TestIdempotencyRecordIsBoundToAuthor(t *testing.T) {
	store, _ := preparedStore(t, config.FeatureLevel)
	for _, who := range []string{"user:a", "user:b", "", "user:a"} {
		result, err := store.Put(writer(t, who, nil), *keyed("i", "a", "2"))
		if errors.Is(err, config.ErrIdempotencyReused) == (who == "user:a") || result.Revision != 4 {
			t.Errorf("%q: %+v, %v", who, result, err)
		}
	}
}

func TestARetryAcrossTheLevelRaiseGetsItsAnswer(t *testing.T) {
	request := keyed("i", "a", "2")
	store, fake := newStoreAt(t, feature.FirstLevel, config.StoreOptions{})
	fake.Apply(request, raise(feature.MinLevel))
	if result, err := store.Put(writer(t, "user:a", nil), *request); err != nil || result.Revision != 1 {
		t.Errorf("first sent before the raise: %+v, %v", result, err)
	}
}

func TestAnAuthorHasALimit(t *testing.T) {
	store, _ := preparedStore(t, config.FeatureLevel)
	for length, want := range map[int]error{512: nil, 513: config.ErrInvalid} {
		if err := writeOfKind(writer(t, strings.Repeat("a", length), nil), store, "put"); !errors.Is(err, want) {
			t.Errorf("%d bytes: %v", length, err)
		}
	}
}
