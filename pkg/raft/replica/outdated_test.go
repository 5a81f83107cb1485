package replica_test

import (
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func TestOutdatedProposalGetsNoFurtherAttempt(t *testing.T) {
	for _, test := range []struct {
		name string
		// wasLeader makes the first attempt enter the log of a leader that is cut off.
		wasLeader, becomesOutdated bool
		want                       error
	}{
		{name: "waits for a leader", becomesOutdated: true, want: replica.ErrOverloaded},
		{name: "is overwritten", wasLeader: true, becomesOutdated: true, want: replica.ErrOverloaded},
		{name: "stays current", wasLeader: true},
	} {
		bubble.Test(t, func(t *testing.T) {
			c := startCluster(t, 3, nil)
			cutOff := c.leader()
			if !test.wasLeader {
				cutOff = (cutOff + 1) % 3
			}
			id := raft.MemberID(cutOff + 1)
			c.network.setLose(func(m *raft.Message) bool { return m.From == id || m.To == id })
			if !test.wasLeader {
				time.Sleep(5 * time.Second)
			}
			var isOutdated atomic.Bool
			time.AfterFunc(5*time.Second, func() {
				isOutdated.Store(test.becomesOutdated)
				c.network.setLose(func(*raft.Message) bool { return false })
			})
			proposal := replica.Proposed{Data: []byte("old"), IsOutdated: isOutdated.Load}
			if _, _, err := c.replicas[cutOff].ProposeWith(t.Context(), proposal); !errors.Is(err, test.want) {
				t.Errorf("%s: ProposeWith = %v, want %v", test.name, err, test.want)
			}
			c.close()
		})
	}
}
