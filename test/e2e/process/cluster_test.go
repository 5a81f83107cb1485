//go:build linux

package process

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness"
)

// A cluster is a set of nodes that are configured as each other's peers.
type cluster struct {
	t     testing.TB
	nodes []*node
	http  *http.Client
}

// newCluster configures nodes at a loopback address, and starts none of them. The nodes are named "a", "b" and
// so on. Their processes are killed when the test ends.
func newCluster(t testing.TB, size int, flags ...string) *cluster {
	t.Helper()
	return newClusterAt(t, slices.Repeat([]string{harness.RandomLoopback()}, size), flags...)
}

// newClusterAt configures one node at each of the hosts, and starts none.
func newClusterAt(t testing.TB, hosts []string, flags ...string) *cluster {
	t.Helper()
	c := &cluster{t: t, http: newHTTPClient()}
	// The harness only configures the members. A node of this package starts its own process, because tests edit
	// its arguments and wrap its command.
	for _, member := range harness.NewNodesOn(t, "", hosts) {
		c.nodes = append(c.nodes, &node{
			t: t, name: member.Name, dir: member.Dir, log: member.Log,
			http: member.HTTP, peer: member.Peer, ops: member.Ops,
			args: slices.Concat(member.Args(), encryptionFlags(t, filepath.Dir(member.Dir)), flags),
		})
	}
	t.Cleanup(c.tearDown)
	return c
}

// startCluster starts a cluster of this many nodes and waits until all are ready.
func startCluster(t testing.TB, size int, flags ...string) *cluster {
	t.Helper()
	c := newCluster(t, size, flags...)
	c.start()
	c.awaitReady()
	return c
}

func (c *cluster) start() {
	c.t.Helper()
	for _, n := range c.nodes {
		n.start()
	}
}

func (c *cluster) awaitReady() {
	c.t.Helper()
	for _, n := range c.nodes {
		n.awaitReady()
	}
}

// tearDown kills all nodes. If the test failed, it prints the ends of their logs.
func (c *cluster) tearDown() {
	for _, n := range c.nodes {
		n.discard()
	}
	c.http.CloseIdleConnections()
	if c.t.Failed() {
		for _, n := range c.nodes {
			if _, err := os.Stat(n.log); err == nil {
				c.t.Log(n.logTail())
			}
		}
	}
}

// without returns all nodes but those named.
func (c *cluster) without(names ...string) []*node {
	var others []*node
	for _, n := range c.nodes {
		if !slices.Contains(names, n.name) {
			others = append(others, n)
		}
	}
	return others
}

// random returns any node.
func (c *cluster) random() *node { return c.nodes[rand.N(len(c.nodes))] }

// errNoLeaderYet is the error of leaderOf. The caller should retry.
var errNoLeaderYet = errors.New("no leader that a majority knows")

// leaderOf asks the given nodes for their leader. It returns the leader if it is one of them, and if a majority
// of the whole cluster names it in the same term.
func (c *cluster) leaderOf(nodes []*node) (*node, error) {
	votes := map[string]int{}
	for _, n := range nodes {
		view, err := c.view(n)
		if err != nil || view.Leader == "" {
			continue
		}
		ballot := fmt.Sprint(view.Leader, " in term ", view.Term)
		votes[ballot]++
		leader := slices.IndexFunc(nodes, func(n *node) bool { return n.name == view.Leader })
		if leader >= 0 && 2*votes[ballot] > len(c.nodes) {
			return nodes[leader], nil
		}
	}
	return nil, errNoLeaderYet
}

// awaitLeader waits until these nodes have a leader.
func (c *cluster) awaitLeader(nodes []*node) *node {
	c.t.Helper()
	var leader *node
	await(c.t, "a leader comes up", func() (err error) {
		leader, err = c.leaderOf(nodes)
		return err
	})
	return leader
}

// awaitAgreement waits until every node has applied its committed entries, and all are at the same index and
// revision.
func (c *cluster) awaitAgreement() {
	c.t.Helper()
	await(c.t, "all members have applied the same", func() error {
		var first clusterView
		for i, n := range c.nodes {
			view, err := c.view(n)
			if err != nil {
				return err
			}
			if i == 0 {
				first = view
			}
			if view.AppliedIndex != view.CommitIndex || view.AppliedIndex != first.AppliedIndex ||
				view.Revision != first.Revision {
				return fmt.Errorf("node %s has applied %d of %d and is at revision %d; node %s has applied %d and is at %d",
					n.name, view.AppliedIndex, view.CommitIndex, view.Revision, c.nodes[0].name, first.AppliedIndex, first.Revision)
			}
		}
		return nil
	})
}

// requestTimeout is the default timeout of a request.
const requestTimeout = 3 * time.Second

// newHTTPClient returns a client for many requests at a time.
func newHTTPClient() *http.Client {
	return &http.Client{Transport: &http.Transport{
		MaxIdleConnsPerHost: 64,
		DialContext:         (&net.Dialer{Timeout: requestTimeout}).DialContext,
	}}
}

// each runs do for every node at the same time.
func each(nodes []*node, do func(*node)) {
	var all sync.WaitGroup
	for _, n := range nodes {
		all.Go(func() { do(n) })
	}
	all.Wait()
}
