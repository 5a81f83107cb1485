package replica_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

const (
	// forkedMember is the position of the member that startForkedCluster gives another history.
	forkedMember = 2
	// lostWrite is a command that only that history has.
	lostWrite = "lost write"
)

// startForkedCluster starts three members, of which forkedMember has the disk of an earlier cluster. That member is
// partitioned, so it doesn't know of its fork yet. adjust changes only its options.
func startForkedCluster(t *testing.T, adjust func(*replica.Options)) *hashingCluster {
	t.Helper()
	earlier := startCluster(t, 3, nil)
	_, _, err := earlier.replicas[forkedMember].Propose(t.Context(), []byte(lostWrite))
	must(t, err)
	must(t, errors.Join(earlier.close()...))

	const id = raft.MemberID(forkedMember + 1)
	c := startHashingCluster(t, 3, func(o *replica.Options) {
		if o.Core.ID == id {
			restartFrom(t, earlier.disks[forkedMember], o)
		}
		o.Core.Chain = o.Storage.(raft.ChainReader)
		if o.Core.ID == id {
			adjust(o)
		}
	})
	c.network.setLose(func(m *raft.Message) bool { return m.From == id || m.To == id })
	c.write(c.leader())
	return c
}

func TestForkIsRepairedOnlyAfterBackupSucceeds(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var attempts atomic.Int64
		c := startForkedCluster(t, func(o *replica.Options) {
			o.SaveFork = func() error {
				if attempts.Add(1) <= 2 {
					return errors.New("no space for the backup")
				}
				return nil
			}
		})
		defer c.close()
		c.network.setLose(nil)
		c.await(forkedMember, raft.ParkForked)
		// The attempts are 10 s apart.
		for i, wait := range []time.Duration{5 * time.Second, 10 * time.Second} {
			time.Sleep(wait)
			if got, want := attempts.Load(), int64(i+1); got != want {
				t.Fatalf("SaveFork was called %d times, want %d", got, want)
			}
			cause, state := c.replicas[forkedMember].Parked(), c.machines[forkedMember].all()
			if cause != raft.ParkForked || !slices.Contains(state, lostWrite) {
				t.Fatalf("after a failed backup Parked() = %q with the state %q, want %q with %q",
					cause, state, raft.ParkForked, lostWrite)
			}
		}
		c.await(forkedMember, raft.ParkNone)
		c.wantSameState(forkedMember, c.leader())
		if got := attempts.Load(); got != 3 {
			t.Errorf("SaveFork was called %d times, want 3", got)
		}
	})
}

func TestForkBackupWaitsForRunningSnapshot(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var saved atomic.Bool
		storage := &stuckSnapshots{release: make(chan error)}
		c := startForkedCluster(t, func(o *replica.Options) {
			storage.Storage, o.Storage = o.Storage, storage
			o.SaveFork = func() error {
				saved.Store(true)
				return nil
			}
		})
		defer c.close()
		defer close(storage.release)
		go c.replicas[forkedMember].TakeSnapshot(t.Context())
		synctest.Wait()
		c.network.setLose(nil)
		c.await(forkedMember, raft.ParkForked)
		time.Sleep(time.Second)
		if saved.Load() {
			t.Error("SaveFork was called while a snapshot was being written, want it afterwards")
		}
		storage.release <- replica.ErrParked
		c.await(forkedMember, raft.ParkNone)
		if !saved.Load() {
			t.Error("the member was repaired without a call of SaveFork, want one")
		}
	})
}
