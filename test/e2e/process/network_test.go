//go:build linux

package process

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A network is a set of hosts, each in its own network namespace. A veth pair connects each host to this
// process's namespace, which is the router. The test always reaches every host, but the router can drop the
// traffic between hosts.
type network struct {
	t     *testing.T
	hosts []string
}

// newNetwork makes the hosts.
func newNetwork(t *testing.T, size int) *network {
	t.Helper()
	net := &network{t: t}
	// Named namespaces are files in /run/netns. A private tmpfs hides them from the rest of the machine.
	if err := os.MkdirAll("/run/netns", 0o755); err != nil {
		t.Fatal(err)
	}
	net.run("mount", "-t", "tmpfs", "tmpfs", "/run/netns")
	net.run("ip", "link", "set", "lo", "up")
	if err := os.WriteFile("/proc/sys/net/ipv4/ip_forward", []byte("1"), 0o644); err != nil {
		tier.Missing(t, "this machine lets nobody route: %v", err)
	}
	for i := range size {
		net.addHost(i)
	}
	return net
}

// addHost creates host i and its veth pair.
func (net *network) addHost(i int) {
	net.t.Helper()
	name, veth := hostName(i), vethName(i)
	router, host := fmt.Sprintf("10.77.%d.1", i), fmt.Sprintf("10.77.%d.2", i)
	for _, line := range []string{
		"netns add " + name,
		"link add " + veth + " type veth peer name eth0 netns " + name,
		"addr add " + router + "/24 dev " + veth,
		"link set " + veth + " up",
		"-n " + name + " addr add " + host + "/24 dev eth0",
		"-n " + name + " link set lo up",
		"-n " + name + " link set eth0 up",
		"-n " + name + " route add default via " + router,
	} {
		net.run("ip", strings.Fields(line)...)
	}
	net.hosts = append(net.hosts, host)
}

func hostName(i int) string { return fmt.Sprintf("host%d", i) }
func vethName(i int) string { return fmt.Sprintf("cable%d", i) }

// cut silently drops all packets between two sets of hosts.
func (net *network) cut(left, right []int) { net.between(left, right, "add") }

// heal undoes a cut.
func (net *network) heal(left, right []int) { net.between(left, right, "del") }

func (net *network) between(left, right []int, change string) {
	net.t.Helper()
	for _, l := range left {
		for _, r := range right {
			for _, way := range [][2]int{{l, r}, {r, l}} {
				net.run("ip", "rule", change, "iif", vethName(way[0]), "to", net.hosts[way[1]], "blackhole")
			}
		}
	}
}

func (net *network) run(name string, args ...string) {
	net.t.Helper()
	run(net.t, name, args...)
}

// newClusterIn is like newExposedCluster, but the cluster already exists, so it needs no TLS and its store is open.
// --initial-access-mode would open it too, but takes a revision at a moment that tests can't predict.
func newClusterIn(t *testing.T, net *network, flags ...string) *cluster {
	t.Helper()
	c := newExposedCluster(t, net, flags...)
	c.formAt(feature.MinLevel)
	return c
}

// newExposedCluster configures one node on each host of the network, and starts none.
func newExposedCluster(t *testing.T, net *network, flags ...string) *cluster {
	t.Helper()
	c := newClusterAt(t, net.hosts, flags...)
	for i, n := range c.nodes {
		n.wrap = []string{"nsenter", "--net=/run/netns/" + hostName(i), "--"}
	}
	return c
}

// startClusterIn starts one node on each host of the network.
func startClusterIn(t *testing.T, net *network, flags ...string) *cluster {
	t.Helper()
	c := newClusterIn(t, net, flags...)
	c.start()
	c.awaitReady()
	return c
}

// awaitLeaderAmong waits until one of the wanted nodes is the leader. It pauses any other leader to force an
// election.
func (c *cluster) awaitLeaderAmong(wanted []*node) *node {
	c.t.Helper()
	var leader *node
	await(c.t, "one of the wanted nodes leads", func() error {
		leader = c.awaitLeader(c.nodes)
		for _, n := range wanted {
			if n == leader {
				return nil
			}
		}
		leader.signal(syscall.SIGSTOP)
		defer leader.signal(syscall.SIGCONT)
		for deadline := time.Now().Add(requestTimeout); time.Now().Before(deadline); time.Sleep(pollInterval) {
			if _, err := c.leaderOf(c.without(leader.name)); err == nil {
				break
			}
		}
		return errors.New("node " + leader.name + " led")
	})
	return leader
}
