package peers

import (
	"context"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

const (
	// locationsFile, in the data directory, caches the peers' IP addresses. When all
	// members move within one DNS TTL, the last one has no other way to find the rest.
	locationsFile = "peers.json"
	// locationsInterval is how often changed locations are saved.
	locationsInterval = time.Second
	// probeTimeout bounds one probe of a member.
	probeTimeout = 2 * time.Second
)

// gossip is the state that a node shares with peers in each handshake.
type gossip struct {
	// process is a random ID that distinguishes this process from one that runs on a copy of the data directory.
	process   uint64
	locations *locationTable
	// hosts is the text of the hosts file.
	hosts string
}

// shareGossip makes the transport exchange and use gossip. A node announces an IP
// address only if its hosts file has one for its name. The source address of a
// connection would be wrong behind NAT or a mesh, and would let a copy of the data
// directory attract the original's traffic.
func (w *Network) shareGossip(o *transport.Options) {
	hosts, _ := os.ReadFile(hostsFile) // without it, peers rely on DNS
	host := hostOf(w.Self.Address)
	ip, _ := findHost(string(hosts), host)
	locations := newLocationTable(host, ip)
	if err := locations.load(filepath.Join(w.DataDir, locationsFile)); err != nil {
		w.Logger.Warn("ignoring the cached IP addresses of peers; using DNS", "error", err)
	}
	w.gossip = gossip{process: max(rand.Uint64(), 1), locations: locations, hosts: string(hosts)}
	o.Locate = locations.locate
	o.ReceiveGossip = func(g wire.Gossip) { locations.merge(g.Locations) }
	o.Gossip = func() wire.Gossip {
		running := w.Replica.Load()
		current, ready := w.Health()
		return wire.Gossip{
			Process: w.gossip.process, HasLeader: running != nil && running.Leader() != raft.NoMember,
			Locations: locations.all(),
			Current:   current, Ready: ready,
		}
	}
}

// saveLocations keeps locationsFile current until ctx ends.
func (w *Network) saveLocations(ctx context.Context) {
	for running := true; running; {
		running = bounded.SleepAligned(ctx, locationsInterval)
		if err := w.gossip.locations.save(filepath.Join(w.DataDir, locationsFile)); err != nil {
			w.Logger.Warn("can't cache the IP addresses of peers; the next start may have to wait for DNS", "error", err)
		}
	}
}

// Probe probes the other members in parallel and returns their replies.
func (w *Network) Probe(ctx context.Context, members []raft.Member) map[raft.MemberID]wire.Gossip {
	replies := make(map[raft.MemberID]wire.Gossip)
	var mu sync.Mutex
	w.ProbeEach(ctx, members, func(m raft.Member, reply wire.Gossip) {
		mu.Lock()
		defer mu.Unlock()
		replies[m.ID] = reply
	})
	return replies
}

// ProbeEach probes the other members in parallel, and calls record concurrently as the replies arrive.
func (w *Network) ProbeEach(ctx context.Context, members []raft.Member, record func(raft.Member, wire.Gossip)) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var probes sync.WaitGroup
	for _, m := range members {
		if m.ID == w.Self.ID {
			continue
		}
		probes.Go(func() {
			if reply, err := w.Transport.Probe(ctx, m); err == nil {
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
