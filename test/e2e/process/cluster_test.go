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
	"strings"
	"sync"
	"testing"
	"time"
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
	host := loopback()
	hosts := make([]string, size)
	for i := range hosts {
		hosts[i] = host
	}
	return newClusterAt(t, hosts, flags...)
}

// newClusterAt configures one node at each of the hosts, and starts none.
func newClusterAt(t testing.TB, hosts []string, flags ...string) *cluster {
	t.Helper()
	dir := t.TempDir()
	c := &cluster{t: t, http: newHTTPClient()}
	var peers []string
	for i, host := range hosts {
		ports := freePorts(t, host, i)
		n := &node{
			t: t, name: string(rune('a' + i)),
			http: ports[0], peer: ports[1], ops: ports[2],
		}
		n.dir, n.log = filepath.Join(dir, n.name), filepath.Join(dir, n.name+".log")
		c.nodes = append(c.nodes, n)
		peers = append(peers, n.name+"="+n.peer)
	}
	for _, n := range c.nodes {
		n.args = append([]string{
			"--name", n.name, "--data-dir", n.dir, "--initial-peers", strings.Join(peers, ","),
			"--http", n.http, "--peer", n.peer, "--ops", n.ops,
		}, slices.Concat(encryptionFlags(t, dir), flags)...)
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

// loopback returns a random loopback address, which other tests are unlikely to use. On Linux, all of
// 127.0.0.0/8 is local.
func loopback() string {
	return fmt.Sprintf("127.%d.%d.%d", 10+rand.N(240), rand.N(250), 1+rand.N(250))
}

// freePorts searches this range. It is below Linux's ephemeral ports, so that no outgoing connection takes a
// node's port during a restart.
const (
	portMin = 12_000
	portMax = 32_000
	// nodesMax is the largest number of nodes, because each name is one letter.
	nodesMax = 26
)

// freePorts returns three unused addresses of a host. Each node searches its own part of the range, because the
// other nodes' ports look free until they start. The ports of a host outside 127.0.0.0/8 are assumed to be free.
func freePorts(t testing.TB, host string, node int) [3]string {
	t.Helper()
	const part = (portMax - portMin) / nodesMax
	for range 100 {
		base := portMin + node*part + rand.N(part-2)
		var found [3]string
		free := 0
		for i := range found {
			found[i] = net.JoinHostPort(host, fmt.Sprint(base+i))
			if listener, err := net.Listen("tcp", found[i]); err == nil {
				listener.Close()
				free++
			}
		}
		if free == len(found) || !strings.HasPrefix(host, "127.") {
			return found
		}
	}
	t.Fatalf("%s has no three free ports in a row", host)
	return [3]string{}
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
