package config_test

import (
	"errors"
	"reflect"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

func TestTheTransactionLimitFollowsTheLevel(t *testing.T) {
	for level, limit := range map[uint64]int{1: 128, 2: 128, 3: 128, 4: 1000, feature.MinLevel: 1000} {
		store, fake := preparedStore(t, level)
		largest := *statetest.LargeTxn("k", limit)
		if result, _, err := store.Txn(t.Context(), largest); err != nil || int(result.Changes) != limit {
			t.Errorf("level %d: %+v, %v", level, result, err)
		}
		_, _, err := store.Txn(t.Context(), *statetest.LargeTxn("k", limit+1))
		want := config.ErrInvalid
		if level < feature.ReleaseLevel {
			want = config.ErrFeatureLevel
		}
		if !errors.Is(err, want) {
			t.Errorf("level %d, over the limit: %v", level, err)
		}
		oldLayout := encode(t, statetest.LargeTxn("k", 129))
		oldLayout[1] = 1
		if got := fake.State.Apply(fake.Index+1, config.Stamp{}, config.Origin{},
			oldLayout); got.Outcome != config.OutcomeMalformed {
			t.Errorf("level %d, 129 operations in layout 1: %+v", level, got)
		}
	}
}

func TestLargeResultsOutliveASnapshot(t *testing.T) {
	for _, failed := range []int{127, 128, 255, 256, 999} {
		_, fake := releaseStore(t, config.StoreOptions{})
		txn := statetest.LargeTxn("k", 1000)
		txn.Then, txn.Else, txn.Idempotency = nil, txn.Then, "i"
		for range failed {
			txn.If = append(txn.If, config.Condition{Key: "a/k", Is: config.IfExists()})
		}
		txn.If = append(txn.If, config.Condition{Key: "a/k", Is: config.IfAbsent()})
		session, restored := config.Origin{Member: 1, Boot: 1, Sequence: 1}, config.NewState()
		want := fake.State.Apply(fake.Index+1, config.Stamp{}, session, encode(t, txn))
		statetest.RestoreInto(t, restored, fake.State)
		for i, from := range []config.Origin{session, {}} {
			got := restored.Apply(fake.Index+2+uint64(i), config.Stamp{}, from, encode(t, txn))
			if !reflect.DeepEqual(got, want) || got.Txn.Failed != failed || len(got.Txn.Operations) != 1000 {
				t.Errorf("condition %d from %+v: %+v", failed, from, got)
			}
		}
	}
}
