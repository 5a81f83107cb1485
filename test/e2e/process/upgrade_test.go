//go:build linux

package process

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/client"
	compat "github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

func TestRollingUpgradeAndDowngradeLoseNothing(t *testing.T) {
	tier.CI(t)
	for _, level := range []uint64{feature.ChannelLevel, compat.UpgradeBase().Level} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			c := newCluster(t, 3, append(tokenFile(t), "--snapshot-entries", "200")...)
			c.startReleasedAt(t, level)
			c.upgradeAndDowngrade(t, releaseAt(level))
		})
	}
}

// upgradeAndDowngrade takes a cluster of a release to this version and back, member by member and under load.
func (c *cluster) upgradeAndDowngrade(t *testing.T, from compat.Release) {
	released, current := from.Program(t, "node"), nodeBinary(t)
	l := startLoad(t, c, requestTimeout)
	var served int64
	for _, program := range []string{current, released} {
		for _, n := range c.nodes {
			app := startSteadyClient(t, c)
			l.keyGeneration.Add(1)
			l.awaitWrites(100)
			n.stop()
			l.awaitWrites(20)
			n.program = program
			n.start()
			n.awaitReady()
			status, err := n.status()
			if err != nil || (status.Version == from.Version) != (program == released) {
				t.Fatalf("node %s should run %s: status %+v, error %v", n.name, program, status, err)
			}
			n.expectLevel(feature.MinLevel)
			c.makeLeader(n) // Each version leads the other, as a minority and as a majority.
			l.awaitWrites(100)
			served += app.finish()
			l.end()
			c.expectSameStateHash()
			l = l.restart()
		}
	}
	l.awaitWrites(20)
	l.finish(t)
	t.Logf("EVIDENCE upgrade and back: the Go client made %d writes and as many reads", served)
}

// A steadyClient writes a key and reads it back, without credentials. Unlike a load, it retries at another member as an
// application does, and any error that remains fails the test.
type steadyClient struct {
	loopGroup
	cluster *cluster
	store   *client.Client
	rounds  atomic.Int64
}

func startSteadyClient(t *testing.T, c *cluster) *steadyClient {
	var endpoints []string
	for _, n := range c.nodes {
		endpoints = append(endpoints, "http://"+n.http)
	}
	store, err := client.New(client.Options{Endpoints: endpoints})
	mustSucceed(t, err)
	s := &steadyClient{cluster: c, store: store}
	t.Cleanup(func() { s.stop(); store.Close() })
	s.repeat(func(context.Context) bool {
		// The end of the loop must not cancel a request.
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		value := fmt.Sprint(s.rounds.Add(1))
		// A stopping member may close a connection just as the write arrives. Only a key lets the client repeat it.
		options := client.PutOptions{IdempotencyKey: client.NewIdempotencyKey()}
		if _, err := store.Put(ctx, namespace, "steady", []byte(value), options); err != nil {
			t.Errorf("Put(%s): %v", value, err)
			return false
		}
		entry, err := store.Get(ctx, namespace, "steady", client.ReadOptions{})
		if err != nil || string(entry.Value) != value {
			t.Errorf("Get = %+v, %v, want %s", entry, err, value)
			return false
		}
		return true
	})
	return s
}

// finish waits for further rounds, stops the client and returns the number of its rounds.
func (s *steadyClient) finish() int64 {
	s.cluster.awaitCount("the Go client is served", s.rounds.Load, int(s.rounds.Load())+2)
	s.stop()
	return s.rounds.Load()
}

func TestMixedVersionsFormAClusterAndExchangeSnapshots(t *testing.T) {
	tier.Long(t)
	released, current := releasedNode(t), nodeBinary(t)
	for name, programs := range map[string][]string{
		"to the release":   {released, current, current},
		"from the release": {current, released, released},
	} {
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

// releasedNode returns the path of the latest release's node program.
func releasedNode(t *testing.T) string {
	t.Helper()
	return compat.UpgradeBase().Program(t, "node")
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
