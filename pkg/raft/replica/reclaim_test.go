package replica_test

import (
	"errors"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// trimmingStorage is a Trimmer whose snapshots take a second.
type trimmingStorage struct {
	gaugedStorage
	// frees makes a trim restore the space, fails makes snapshots fail.
	frees, fails        atomic.Bool
	snapshots, headroom atomic.Int64
}

func (s *trimmingStorage) Headroom() (int64, bool) { return s.headroom.Load(), false }

func (s *trimmingStorage) Trim() (raft.Index, error) {
	if s.frees.Load() {
		s.set(raft.SpacePlenty)
	}
	return 0, nil
}

func (s *trimmingStorage) SaveSnapshot(meta raft.SnapshotMeta, write func(io.Writer) error) (raft.Index, error) {
	s.snapshots.Add(1)
	time.Sleep(time.Second)
	if s.fails.Load() {
		return 0, errors.New("no room")
	}
	return s.gaugedStorage.SaveSnapshot(meta, write)
}

// startTrimming returns a follower of a new cluster, and the leader's storage.
func startTrimming(t *testing.T) (*testCluster, *replica.Replica, *trimmingStorage) {
	t.Helper()
	var disks []*trimmingStorage
	c := startCluster(t, 2, func(o *replica.Options) {
		s := &trimmingStorage{gaugedStorage: gaugedStorage{Storage: o.Storage}}
		disks, o.Storage = append(disks, s), s
	})
	leader := c.leader()
	time.Sleep(soon)
	return c, c.replicas[1-leader], disks[leader]
}

func TestWritesWaitWhileSpaceIsFreed(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c, r, disk := startTrimming(t)
		defer c.close()
		disk.frees.Store(true)
		for i, space := range []raft.Space{raft.SpaceLow, raft.SpaceFull, raft.SpaceLow} {
			disk.set(space)
			time.Sleep(soon)
			_, _, err := r.Propose(t.Context(), []byte("x"))
			if n := disk.snapshots.Load(); err != nil || n != int64(i+1) || disk.Space() != raft.SpacePlenty {
				t.Errorf("round %d: error %v after %d snapshots, space %s", i, err, n, disk.Space())
			}
		}
	})
}

func TestAUselessSnapshotIsRepeatedOnlyAfterAChange(t *testing.T) {
	for _, tc := range []struct{ fails, deletes bool }{{false, true}, {true, true}, {true, false}} {
		bubble.Test(t, func(t *testing.T) {
			c, r, disk := startTrimming(t)
			defer c.close()
			disk.fails.Store(tc.fails)
			disk.set(raft.SpaceLow)
			time.Sleep(time.Minute)
			if _, _, err := r.Propose(t.Context(), []byte("x")); !errors.Is(err, replica.ErrDiskFull) ||
				disk.snapshots.Load() != 1 {
				t.Errorf("%+v: %v after %d snapshots, want ErrDiskFull after 1", tc, err, disk.snapshots.Load())
			}
			disk.fails.Store(false)
			disk.frees.Store(true)
			if tc.deletes {
				_, _, err := proposeFreeing(t.Context(), r, "less")
				must(t, err)
			} else {
				disk.headroom.Add(32 << 20)
			}
			time.Sleep(2 * time.Second)
			if _, _, err := r.Propose(t.Context(), []byte("x")); err != nil {
				t.Errorf("%+v: after the change: %v", tc, err)
			}
		})
	}
}

func TestReceivedMessagesAreBoundedInBytes(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		var options replica.Options
		c := startCluster(t, 1, func(o *replica.Options) { o.MaxReceivedBytes = 2500; options = *o })
		large := raft.Message{Kind: raft.KindPropose, Proposals: []raft.Proposal{{Data: make([]byte, 1000)}}}
		for range 10 {
			c.replicas[0].Receive(large)
			synctest.Wait()
		}
		c.close()
		idle, err := replica.New(options)
		must(t, err)
		for range 10 {
			idle.Receive(large)
			idle.Receive(raft.Message{Kind: raft.KindHeartbeat})
		}
		if c.replicas[0].Dropped() != 0 || idle.Dropped() != 8 {
			t.Errorf("a running replica dropped %d messages and an idle one %d, want 0 and 8",
				c.replicas[0].Dropped(), idle.Dropped())
		}
	})
}
