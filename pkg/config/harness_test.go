package config_test

import (
	"context"
	"errors"
	"testing"

	"go.uber.org/goleak"

	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/config/internal/statetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// These are short names for the fixtures that most tests use.
var (
	put         = statetest.Put
	del         = statetest.Del
	putOp       = statetest.PutOp
	delOp       = statetest.DelOp
	getOp       = statetest.GetOp
	putJSON     = statetest.PutJSON
	keyed       = statetest.Keyed
	quota       = statetest.Quota
	attach      = statetest.Attach
	detach      = statetest.Detach
	grant       = statetest.Grant
	makeRelease = statetest.MakeRelease
	authored    = statetest.Authored
	encode      = statetest.Encode
	newLog      = statetest.NewLog
	snapshot    = statetest.Snapshot
)

type log = statetest.Log

// fakeReplicator applies what is proposed at once, unless it was told to fail.
type fakeReplicator struct {
	log
	refusal error
	// full refuses what adds bytes, as a cluster whose disks run low does.
	full       bool
	barrier    func(context.Context) error
	leaderless bool
	// asked is called by Leader, which every read calls.
	asked func()
	// proposed is the last applied proposal.
	proposed []byte
}

func (f *fakeReplicator) Propose(_ context.Context, command []byte, freesSpace bool) (config.Result, error) {
	if f.refusal != nil {
		return config.Result{}, f.refusal
	}
	if f.full && !freesSpace {
		return config.Result{}, config.ErrDiskFull
	}
	f.Index++
	f.proposed = command
	result := f.State.Apply(f.Index, config.Stamp{}, config.Origin{}, command)
	f.State.Publish()
	return result, nil
}

func (f *fakeReplicator) ReadBarrier(ctx context.Context) error {
	if f.barrier == nil {
		return nil
	}
	return f.barrier(ctx)
}

func (f *fakeReplicator) Leader() (string, bool) {
	if f.asked != nil {
		f.asked()
	}
	return "node-1", !f.leaderless
}

// newStore returns a store over a fake replicator, at the newest feature level.
func newStore(t testing.TB, o config.StoreOptions) (*config.Store, *fakeReplicator) {
	t.Helper()
	return newStoreAt(t, config.FeatureLevel, o)
}

// newStoreAt is newStore at a feature level, for the rules by which old logs replay.
func newStoreAt(t testing.TB, level uint64, o config.StoreOptions) (*config.Store, *fakeReplicator) {
	t.Helper()
	fake := &fakeReplicator{log: log{T: t, State: statetest.NewStateAtLevel(level)}}
	store, err := config.NewStore(fake.State, fake, o)
	if err != nil {
		t.Fatal(err)
	}
	return store, fake
}

// run delivers changes until the test ends.
func run(t testing.TB, store *config.Store) {
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- store.Run(ctx) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

const typeJSON = "application/json"

var errBroken = errors.New("broken for the test")
