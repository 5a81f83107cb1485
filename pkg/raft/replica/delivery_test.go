package replica_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/test/harness/bubble"
	"github.com/conclave-dev/conclave/test/harness/rafttest"
)

func hasLargeEntry(m *raft.Message) bool {
	return slices.ContainsFunc(m.Entries, func(e raft.Entry) bool { return len(e.Data) > 1400 })
}

func TestALeaderStepsDownOnlyIfItsEntriesAreLost(t *testing.T) {
	type loss func(m *raft.Message, leader, follower raft.MemberID) bool
	for name, tc := range map[string]struct {
		lose               loss
		saveTime           time.Duration
		stepsDown, commits bool
	}{
		"lost to both followers": {
			lose:      func(m *raft.Message, leader, _ raft.MemberID) bool { return m.From == leader && hasLargeEntry(m) },
			stepsDown: true, commits: true,
		},
		"lost to one follower": {
			lose:    func(m *raft.Message, _, follower raft.MemberID) bool { return m.To == follower && hasLargeEntry(m) },
			commits: true,
		},
		"no majority without the leader": {
			lose: func(m *raft.Message, _, follower raft.MemberID) bool { return m.To == follower || hasLargeEntry(m) },
		},
		"slow follower disks": {saveTime: 12 * time.Second, commits: true},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Test(t, func(t *testing.T) {
				c := startCluster(t, 3, nil)
				defer c.close()
				was := c.leader()
				time.Sleep(soon)
				leader, follower := raft.MemberID(was+1), raft.MemberID((was+1)%3+1)
				c.network.setLose(func(m *raft.Message) bool { return tc.lose != nil && tc.lose(m, leader, follower) })
				for _, i := range []int{(was + 1) % 3, (was + 2) % 3} {
					c.disks[i].SetFaults(rafttest.StorageFaults{
						BeforeSave: func(*raft.Write) error { time.Sleep(tc.saveTime); return nil },
					})
				}
				before, err := c.replicas[was].Status(t.Context())
				must(t, err)
				ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
				defer cancel()
				if _, _, err := c.replicas[was].Propose(ctx, make([]byte, 2000)); (err == nil) != tc.commits {
					t.Errorf("Propose: %v, want a commit: %t", err, tc.commits)
				}
				<-ctx.Done()
				after, err := c.replicas[was].Status(t.Context())
				must(t, err)
				if got := after.Role != raft.Leader || after.Term != before.Term; got != tc.stepsDown {
					t.Errorf("stepped down: %t, want %t", got, tc.stepsDown)
				}
			})
		})
	}
}
