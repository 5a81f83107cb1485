package replica_test

import (
	"testing"
	"testing/synctest"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/rafttest"
)

// takesHashes reports whether ReportHashes asks for the hashes, once all members are idle or blocked.
func takesHashes(t *testing.T, r *replica.Replica) (taken bool) {
	t.Helper()
	synctest.Wait()
	r.ReportHashes(t.Context(), func() []raft.StateHash {
		taken = true
		return nil
	})
	return taken
}

func TestReportHashesParksIdleMinority(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 3, nil)
		defer c.close()
		bad := (c.leader() + 1) % 3
		index, err := c.replicas[bad].ReadBarrier(t.Context())
		must(t, err)
		for i, r := range c.replicas {
			hash := raft.StateHash{Index: index, Sum: [32]byte{1}}
			if i == bad {
				hash.Sum[0] = 9
			}
			r.ReportHashes(t.Context(), func() []raft.StateHash { return []raft.StateHash{hash} })
		}
		synctest.Wait()
		for i, r := range c.replicas {
			want := raft.ParkNone
			if i == bad {
				want = raft.ParkDiffers
			}
			if got := r.Parked(); got != want {
				t.Errorf("member %d: Parked() = %q, want %q", i, got, want)
			}
		}
	})
}

func TestReportHashesTakesNothingDuringRestore(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		// Each Write, and the restore, waits for one value from proceed.
		proceed := make(chan struct{})
		c, storage := startPartitioned(t, func(*openedSnapshot) { <-proceed })
		defer c.close()
		defer close(proceed)
		c.disks[0].SetFaults(rafttest.StorageFaults{BeforeSave: func(*raft.Write) error {
			<-proceed
			return nil
		}})
		r := c.replicas[0]
		r.Receive(raft.Message{Kind: raft.KindHeartbeat, From: 2, To: 1, Term: 1})
		if !takesHashes(t, r) {
			t.Error("ReportHashes took no hashes while the new term was being saved, want them taken")
		}
		receiveSnapshot(t, r, storage)
		for _, stage := range []string{"waits for the disk", "is being installed", "is being restored"} {
			if takesHashes(t, r) {
				t.Errorf("ReportHashes took hashes while a snapshot %s, want none taken", stage)
			}
			proceed <- struct{}{}
		}
		if taken := takesHashes(t, r); !taken || r.Applied() != receivedIndex {
			t.Errorf("after the restore: taken = %t, Applied() = %d; want true and %d", taken, r.Applied(), receivedIndex)
		}
	})
}

func TestReportHashesReturnsAfterStop(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		c := startCluster(t, 1, nil)
		c.close()
		if takesHashes(t, c.replicas[0]) {
			t.Error("ReportHashes took hashes from a stopped replica, want none taken")
		}
	})
}
