//go:build linux

package process

import (
	"fmt"
	"net/http"
	"os"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	compat "github.com/conclave-dev/conclave/test/compat/release"
	"github.com/conclave-dev/conclave/test/harness/oldstore"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// formAt writes the data directories of a cluster that exists, and has an unused store of a feature level.
func (c *cluster) formAt(level uint64) {
	c.t.Helper()
	var members []oldstore.Member
	for _, n := range c.nodes {
		members = append(members, oldstore.Member{Name: n.name, Address: n.peer, Dir: n.dir})
	}
	oldstore.Write(c.t, members, level)
}

// releaseAt returns the latest release that serves a store of a feature level without raising it.
func releaseAt(level uint64) compat.Release {
	if level < feature.MinLevel {
		return compat.LastWithoutRaise()
	}
	return compat.UpgradeBase()
}

// startReleasedAt starts releaseAt(level) on all nodes, with a store of that level.
func (c *cluster) startReleasedAt(t *testing.T, level uint64) {
	t.Helper()
	for _, n := range c.nodes {
		n.program = releaseAt(level).Program(t, "node")
	}
	if level < feature.MinLevel {
		c.formAt(level)
	}
	c.start()
	c.awaitReady()
	c.awaitPut(c.nodes[0], "kept", "value")
	c.awaitAgreement()
	c.nodes[0].expectLevel(level)
}

// level returns the feature level of the node's state.
func (n *node) level() (uint64, error) {
	status, err := n.status()
	if err != nil {
		return 0, err
	}
	return status.Store.FeatureLevel, nil
}

func (n *node) expectLevel(want uint64) {
	n.t.Helper()
	if got, err := n.level(); got != want {
		n.t.Fatalf("node %s is at level %d (error %v), want %d", n.name, got, err, want)
	}
}

// restartAs stops the node, and waits until it is ready with another program.
func (n *node) restartAs(program string) {
	n.t.Helper()
	n.stop()
	n.program = program
	n.start()
	n.awaitReady()
}

func TestRaiseByMemberThatJoinsReleasedCluster(t *testing.T) {
	tier.CI(t)
	c := newCluster(t, 3, tokenFile(t)...)
	c.startReleasedAt(t, feature.ChannelLevel)
	late := c.nodes[2]
	late.program = nodeBinary(t)
	late.joinAsExisting(c)
	c.replaceDisk(late)
	late.expectLevel(feature.MinLevel)
	c.awaitPut(late, "after", "value")
	c.expectSameStateHash()
}

// replaceDisk wipes a node's data, and lets it return as a new member. Its flags stay the same.
func (c *cluster) replaceDisk(n *node) {
	c.t.Helper()
	n.kill()
	n.wipe()
	cli := backupCLI{t: c.t, cluster: subCluster(c, c.without(n.name))}
	cli.cluster.awaitLeader(cli.cluster.nodes)
	cli.expect(0, "", "members", "remove", n.name, "--yes", "--timeout", "1m")
	cli.add(n)
}

// joinAsExisting gives a node the flags with which it waits to be added to a cluster.
func (n *node) joinAsExisting(c *cluster) {
	n.t.Helper()
	status, err := c.nodes[0].status()
	mustSucceed(n.t, err)
	n.args = append(n.args, "--initial-state", "existing", "--cluster-id", status.ClusterID, "--address", n.peer)
}

// add starts a node with an empty data directory, and makes it a voter.
func (b backupCLI) add(n *node) {
	b.t.Helper()
	n.start()
	await(b.t, "node "+n.name+" answers", func() error { _, err := n.status(); return err })
	b.expect(0, "", "members", "add", "--node", "http://"+n.ops, "--promote", "--timeout", "1m")
	n.awaitReady()
}

// Two members return to volume snapshots from before the raise. The third starts with a raised store, finds that its
// log has forked, and loads the leader's older store.
func TestRaiseRepeatsAfterForkToOlderStore(t *testing.T) {
	tier.Long(t)
	c := newCluster(t, 3, append(tokenFile(t), slowElections...)...)
	c.startReleasedAt(t, feature.ChannelLevel)
	upgraded, restored := c.nodes[0], c.nodes[1:]
	each(c.nodes, (*node).stop)
	for _, n := range restored {
		mustSucceed(t, os.CopyFS(n.dir+".copy", os.DirFS(n.dir)))
	}
	upgraded.program = nodeBinary(t)
	c.start()
	c.awaitReady()
	c.awaitPut(upgraded, "kept", "lost")
	_, err := upgraded.admin().Snapshot(t.Context())
	mustSucceed(t, err)
	each(c.nodes, (*node).stop)

	for _, n := range restored {
		n.wipe()
		mustSucceed(t, os.Rename(n.dir+".copy", n.dir))
		n.start()
	}
	for i := range 10 {
		c.awaitPut(restored[0], "other", fmt.Sprint(i))
	}
	restored[0].expectLevel(feature.ChannelLevel)
	upgraded.start()
	await(t, "the repaired member raises the store again", func() error {
		if level, err := restored[0].level(); level != feature.MinLevel {
			return fmt.Errorf("it is at level %d (error %v)", level, err)
		}
		return nil
	})
	c.awaitPut(upgraded, "after", "value")
	if got := c.localRead(upgraded, "kept"); got.value != "value" {
		t.Errorf("a read after the repair = %v, want the majority's value", got)
	}
	c.expectSameStateHash()
}

func TestRaiseWaitsForDiskSpaceWhileReadsWork(t *testing.T) {
	tier.Long(t)
	if !insideOwnMounts(t, map[string]string{"mount": "mount", "umount": "mount"}) {
		return
	}
	c := newCluster(t, 1, tokenFile(t)...)
	n, disk := c.nodes[0], newSmallDisk(t)
	n.moveDataTo(disk.dir)
	t.Cleanup(n.discard) // Kill the node before its disk is unmounted.
	c.startReleasedAt(t, feature.ChannelLevel)
	deletion := request{method: http.MethodDelete, key: "absent"}
	for c.do(n, deletion).status != http.StatusInsufficientStorage {
		if !disk.fill() {
			t.Fatal("the node takes a delete on a full disk")
		}
		time.Sleep(fillDelay)
	}

	n.restartAs(nodeBinary(t))
	n.expectLevel(feature.ChannelLevel)
	if got := c.localRead(n, "kept"); got.value != "value" {
		t.Errorf("a read on a full disk = %v, want the stored value", got)
	}
	if got := c.do(n, request{method: http.MethodPut, key: "new"}); got.problem == nil || got.problem.Code != "disk_full" {
		t.Errorf("a write on a full disk = %v, want disk_full", got)
	}
	disk.empty()
	c.awaitPut(n, "new", "value")
	n.expectLevel(feature.MinLevel)
}
