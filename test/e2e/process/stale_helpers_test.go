//go:build linux

package process

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"testing"
)

// keyPath is the path of the tests' keys, without the key.
const keyPath = "/v1/kv/" + namespace + "/"

// slowElections are flags that keep a busy machine from electing another leader.
// A member with them is stale after 3 s.
var slowElections = []string{"--election-timeout-min", "1s", "--election-timeout-max", "1500ms"}

// A partialPartition is a cluster in which one follower can be cut off from all members but one.
type partialPartition struct {
	*cluster
	network *network
	// After the cut, stale reaches only peer, which still follows leader.
	leader, peer, stale *node
}

// newPartialPartition configures the members and starts none. Call it inside insideOwnNetwork.
func newPartialPartition(t *testing.T, size int, flags ...string) *partialPartition {
	t.Helper()
	network := newNetwork(t, size)
	c := newClusterIn(t, network, slices.Concat(tokenFile(t), slowElections, flags)...)
	return &partialPartition{cluster: c, network: network, stale: c.nodes[0], peer: c.nodes[1], leader: c.nodes[2]}
}

// form starts the members, makes p.leader lead, and sets app/mode to "old".
func (p *partialPartition) form() {
	p.t.Helper()
	p.start()
	p.awaitReady()
	p.makeLeader(p.leader)
	p.awaitPut(p.leader, "app/mode", "old")
	for _, n := range p.nodes {
		p.awaitOwnRead(n, "app/mode", "old") // A member can't be stale before its first read barrier.
	}
}

// sides returns the hosts on each side of the cut.
func (p *partialPartition) sides() (stale, unreachable []int) {
	for i, n := range p.nodes {
		if n == p.stale {
			stale = append(stale, i)
		} else if n != p.peer {
			unreachable = append(unreachable, i)
		}
	}
	return stale, unreachable
}

func (p *partialPartition) cut() { p.network.cut(p.sides()) }

func (p *partialPartition) heal() { p.network.heal(p.sides()) }

// expectForwarded requires that the peer has served a value.
func (p *partialPartition) expectForwarded(what string, got apiResponse, want string) {
	p.t.Helper()
	if got.status != http.StatusOK || got.value != want || got.servedBy() != p.peer.name {
		p.t.Errorf("%s: got %v served by %q, want %q served by %q", what, got, got.servedBy(), want, p.peer.name)
	}
}

// servedBy returns the peer that served a forwarded read, or "".
func (a apiResponse) servedBy() string { return a.header.Get("Conclave-Served-By") }

// unavailable reports whether the node responded that it can't serve the request now.
func (a apiResponse) unavailable() bool {
	return a.status == http.StatusServiceUnavailable || a.status == http.StatusGatewayTimeout
}

// read sends a linearizable read, and waits for longer than the node does.
func (c *cluster) read(n *node, key string) apiResponse {
	return c.do(n, request{method: http.MethodGet, key: key, timeout: waitTimeout})
}

// awaitOwnRead waits until a member serves a linearizable read without forwarding it.
func (c *cluster) awaitOwnRead(n *node, key, want string) {
	c.t.Helper()
	await(c.t, "node "+n.name+" serves a read itself", func() error {
		got := c.read(n, key)
		if got.value != want || got.servedBy() != "" {
			return fmt.Errorf("got %v served by %q, want %q and no forwarding", got, got.servedBy(), want)
		}
		return nil
	})
}

// awaitUnready waits until the member's readiness probe fails.
func (n *node) awaitUnready() {
	n.t.Helper()
	await(n.t, "node "+n.name+" turns unready", func() error {
		if status, text := n.health("/readyz"); status != http.StatusServiceUnavailable {
			return fmt.Errorf("got %d %s, want 503", status, text)
		}
		return nil
	})
}

// expectProbePasses requires status 200 from a path of the operations port.
func (n *node) expectProbePasses(path string) {
	n.t.Helper()
	client := &http.Client{Transport: statusClient.Transport}
	if got := send(client, "http://"+n.ops, waitTimeout, apiCall{line: "GET " + path}); got.status != http.StatusOK {
		n.t.Errorf("%s of node %s: got %v, want 200", path, n.name, got)
	}
}

// awaitWatches waits until the member has at least this many watches and long polls.
func (c *cluster) awaitWatches(n *node, want int) {
	c.t.Helper()
	count := func() int64 { return int64(n.metric(c.t, "conclave_http_watches")) }
	c.awaitCount("the watches of node "+n.name, count, want)
}

// watchFrom opens a watch with one JSON event a line. The caller closes the body.
func (c *cluster) watchFrom(ctx context.Context, n *node, revision uint64) (*http.Response, error) {
	return c.open(ctx, n, apiCall{
		line:   fmt.Sprintf("GET /v1/watch/%s?prefix=app/&from=%d", namespace, revision),
		header: map[string]string{"Accept": "application/x-ndjson"},
	})
}
