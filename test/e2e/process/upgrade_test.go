//go:build linux

package process

import (
	"fmt"
	"slices"
	"testing"

	"github.com/conclave-dev/conclave/internal/admin"
	compat "github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/tier"
)

func TestRollingUpgradeAndDowngradeLoseNothing(t *testing.T) {
	tier.CI(t)
	upgradeAndDowngrade(t, compat.Last())
}

func TestRollingUpgradeFromOlderReleasesLosesNothing(t *testing.T) {
	tier.Long(t)
	for _, r := range compat.Older() {
		t.Run(r.Version, func(t *testing.T) { upgradeAndDowngrade(t, r) })
	}
}

func upgradeAndDowngrade(t *testing.T, r compat.Release) {
	released, current := releasedNode(t, r), nodeBinary(t)
	c := newCluster(t, 3, append(tokenFile(t), "--snapshot-entries", "200")...)
	for _, n := range c.nodes {
		n.program = released
	}
	c.start()
	c.awaitReady()
	l := startLoad(t, c, requestTimeout)
	for _, program := range []string{current, released} {
		for _, n := range c.nodes {
			l.keyGeneration.Add(1)
			l.awaitWrites(100)
			n.stop()
			l.awaitWrites(20)
			n.program = program
			n.start()
			n.awaitReady()
			if status, err := n.status(); err != nil || (status.Version == r.Version) != (program == released) {
				t.Fatalf("node %s should run %s: status %+v, error %v", n.name, program, status, err)
			}
			c.makeLeader(n) // Each version leads the other, as a minority and as a majority.
			l.awaitWrites(100)
			l.end()
			c.expectSameStateHash()
			l = l.restart()
		}
	}
	l.awaitWrites(20)
	l.finish(t)
}

func TestMixedVersionsFormAClusterAndExchangeSnapshots(t *testing.T) {
	tier.Long(t)
	current, mixes := nodeBinary(t), map[string][]string{}
	for _, r := range compat.All {
		released := releasedNode(t, r)
		mixes["to "+r.Version] = []string{released, current, current}
		mixes["from "+r.Version] = []string{current, released, released}
	}
	for name, programs := range mixes {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, 3, append(tokenFile(t), "--snapshot-entries", "100")...)
			for i, n := range c.nodes {
				n.program = programs[i]
			}
			c.start()
			c.awaitReady()
			l := startLoad(t, c, requestTimeout)
			l.awaitWrites(20)
			receiver, senders := c.nodes[0], c.nodes[1:]
			receiver.stop()
			l.awaitWrites(20)
			missed := c.awaitLeader(senders).metric(t, "conclave_raft_last_index")
			for _, n := range senders {
				await(t, "node "+n.name+" compacts its log", func() error {
					l.keyGeneration.Add(1)
					l.awaitWrites(100)
					if first := n.metric(t, "conclave_raft_first_index"); first <= missed {
						return fmt.Errorf("it starts at %v, want after %v", first, missed)
					}
					return nil
				})
			}
			receiver.start()
			receiver.awaitReady()
			l.finish(t)
			c.expectSameStateHash()
			if receiver.metric(t, "conclave_snapshots_received_total") == 0 {
				t.Error("the member caught up without a snapshot")
			}
		})
	}
}

// firstReleasedNode returns the path of the node of 0.1.0, which knows only feature level 1.
func firstReleasedNode(t *testing.T) string { return releasedNode(t, compat.V010) }

// releasedNode returns the path of a released node program.
func releasedNode(t *testing.T, r compat.Release) string {
	t.Helper()
	return r.Program(t, "node")
}

// makeLeader transfers the leadership to n.
func (c *cluster) makeLeader(n *node) {
	c.t.Helper()
	await(c.t, "node "+n.name+" leads", func() error {
		leader, err := c.leaderOf(c.nodes)
		if err != nil || leader == n {
			return err
		}
		_, err = leader.admin().TransferLeadership(c.t.Context(), n.name)
		return fmt.Errorf("node %s led; transfer: %v", leader.name, err)
	})
}

// expectSameStateHash waits until all members of an idle cluster report one hash.
func (c *cluster) expectSameStateHash() {
	c.t.Helper()
	await(c.t, "all members have the same state hash", func() error {
		var newest []admin.StateHash
		for _, n := range c.nodes {
			status, err := n.status()
			if err != nil {
				return err
			}
			if len(status.StateHashes) == 0 {
				return fmt.Errorf("node %s reports no hash", n.name)
			}
			newest = append(newest, status.StateHashes[len(status.StateHashes)-1])
		}
		if distinct := slices.Compact(newest); len(distinct) > 1 {
			return fmt.Errorf("they have %+v", distinct)
		}
		return nil
	})
}
