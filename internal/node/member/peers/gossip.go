package peers

import (
	"context"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

const (
	// locationsFile, in the data directory, caches the peers' IP addresses across restarts. If all members get
	// new addresses within one DNS TTL, DNS has only old ones. The last member to restart then needs this file
	// to find the others.
	locationsFile = "peers.json"
	// locationsInterval is how often changed locations are saved.
	locationsInterval = time.Second
	// probeTimeout bounds one probe of a member.
	probeTimeout = 2 * time.Second
)

// Health holds the flags of wire.Gossip that describe how well a member keeps up with its cluster.
type Health struct {
	Current       bool
	Ready         bool
	Lagging       bool
	HasSteadyPeer bool
	Starved       bool
}

// gossip is the state that a node shares with peers in each handshake.
type gossip struct {
	// process is a random ID that distinguishes this process from a process that runs on a copy of the data directory.
	process   uint64
	locations *locationTable
	// hosts is the text of the hosts file.
	hosts string
}

// shareGossip makes the transport exchange gossip in each handshake, and dial the IP addresses that it learns.
//
// A node announces an IP address only if its hosts file has one for its name. Peers can't use a connection's
// source address instead: that is wrong behind NAT or a mesh, and would let a node on a copy of the data
// directory attract the original's traffic.
func (n *Network) shareGossip(o *transport.Options) {
	hosts, _ := os.ReadFile(hostsFile) // without it, peers rely on DNS
	host := hostOf(n.Self.Address)
	ip, _ := findHost(string(hosts), host)
	locations := newLocationTable(host, ip)
	if err := locations.load(filepath.Join(n.DataDir, locationsFile)); err != nil {
		n.Logger.Warn("ignoring the cached IP addresses of peers; using DNS", "error", err)
	}
	n.gossip = gossip{process: max(rand.Uint64(), 1), locations: locations, hosts: string(hosts)}
	o.Locate = locations.locate
	o.ReceiveGossip = func(g wire.Gossip) { locations.merge(g.Locations) }
	o.Gossip = func() wire.Gossip {
		running := n.Replica.Load()
		health := n.Health()
		return wire.Gossip{
			Process:       n.gossip.process,
			HasLeader:     running != nil && running.Leader() != raft.NoMember,
			Locations:     locations.all(),
			Current:       health.Current,
			Ready:         health.Ready,
			Lagging:       health.Lagging,
			HasSteadyPeer: health.HasSteadyPeer,
			Starved:       health.Starved,
		}
	}
}

// saveLocations keeps locationsFile current until ctx ends.
func (n *Network) saveLocations(ctx context.Context) {
	// The loop saves once more after ctx has ended.
	for running := true; running; {
		running = bounded.SleepAligned(ctx, locationsInterval)
		if err := n.gossip.locations.save(filepath.Join(n.DataDir, locationsFile)); err != nil {
			n.Logger.Warn("can't cache the IP addresses of peers; the next start may have to wait for DNS", "error", err)
		}
	}
}

// Probe probes the other members in parallel and returns their replies.
func (n *Network) Probe(ctx context.Context, members []raft.Member) map[raft.MemberID]wire.Gossip {
	replies := make(map[raft.MemberID]wire.Gossip)
	var mu sync.Mutex
	n.ProbeEach(ctx, members, func(m raft.Member, reply wire.Gossip) {
		mu.Lock()
		defer mu.Unlock()
		replies[m.ID] = reply
	})
	return replies
}

// ProbeEach probes the other members in parallel, and calls record concurrently as the replies arrive.
func (n *Network) ProbeEach(ctx context.Context, members []raft.Member, record func(raft.Member, wire.Gossip)) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var probes sync.WaitGroup
	for _, m := range members {
		if m.ID == n.Self.ID {
			continue
		}
		probes.Go(func() {
			if reply, err := n.Transport.Probe(ctx, m); err == nil {
				record(m, reply)
			}
		})
	}
	probes.Wait()
}

// MayHaveMoved reports whether an address has a host name, for which DNS may hold a stale record.
func MayHaveMoved(address string) bool {
	host := hostOf(address)
	return !isIPAddress(host) && host != "localhost"
}

// hostOf returns the host of host:port.
func hostOf(address string) string {
	host, _, _ := net.SplitHostPort(address)
	return host
}
