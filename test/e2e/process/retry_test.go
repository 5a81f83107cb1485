//go:build linux

package process

import (
	"context"
	"fmt"
	"testing"

	"github.com/conclave-dev/conclave/test/harness/tier"
)

// retriesPerRound is the number of retries between two injected faults.
const retriesPerRound = 25

func TestRetriesPastKilledLeadersAreDoneOnce(t *testing.T) {
	tier.Long(t)
	wanted := tier.Size(500, 5000)
	// Frequent snapshots make members restore idempotency records from snapshots too.
	c := startCluster(t, 3, append(tokenFile(t), "--snapshot-entries", "200")...)
	l := startKeyedLoad(t, c)
	var d faultCycle
	for l.repetitions() < wanted {
		d.next(c, func() { l.awaitRepetitions(retriesPerRound) })
	}
	l.finish(t)
	t.Logf("EVIDENCE retries with an idempotency key, %v: %s", d, l.summary())
}

// A faultCycle injects and counts four faults in turn: it kills the leader, transfers the leadership, kills a
// random member, and kills all members.
type faultCycle struct{ leaders, transfers, others, everyone int }

// next injects the next fault. It calls meanwhile before the fault, and again while a single killed member is
// down.
func (d *faultCycle) next(c *cluster, meanwhile func()) {
	c.t.Helper()
	meanwhile()
	switch (d.leaders + d.transfers + d.others + d.everyone) % 4 {
	case 0:
		d.leaders++
		c.killAndRestart(c.awaitLeader(c.nodes), meanwhile)
	case 1:
		d.transfers++
		c.transfer()
	case 2:
		d.others++
		c.killAndRestart(c.random(), meanwhile)
	default:
		d.everyone++
		each(c.nodes, (*node).kill)
		c.start()
		c.awaitReady()
	}
}

func (d faultCycle) String() string {
	return fmt.Sprintf("%d times the leader, %d times any member and %d times all killed with -9, %d leaderships transferred",
		d.leaders, d.others, d.everyone, d.transfers)
}

// killAndRestart kills a member, calls meanwhile, restarts the member and waits until it is ready.
func (c *cluster) killAndRestart(victim *node, meanwhile func()) {
	c.t.Helper()
	victim.kill()
	meanwhile()
	victim.start()
	victim.awaitReady()
}

// transfer transfers the leadership to any other member.
func (c *cluster) transfer() {
	c.t.Helper()
	await(c.t, "the leadership is transferred", func() error {
		leader, err := c.leaderOf(c.nodes)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		_, err = leader.admin().TransferLeadership(ctx, "")
		return err
	})
}
