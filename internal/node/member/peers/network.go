package peers

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
)

// Network is a node's side of the peer connections. Set the fields above Transport, then call Listen.
type Network struct {
	Self *raft.Member
	// Replica holds nil until the node has a log.
	Replica *atomic.Pointer[replica.Replica]
	DataDir string
	// MemoryLimit is the node's limit in bytes, or 0.
	MemoryLimit int64
	Logger      *slog.Logger
	// Health returns this member's health, for its handshakes with peers. It must return at once.
	Health func() Health

	// Transport is set by Listen. The caller closes it.
	Transport *transport.Transport
	dialer    *dialer
	gossip    gossip
	// guard blocks connections if the node runs on a copy of another node's data directory.
	guard       copyGuard
	resentBytes atomic.Uint64
}

// Listen fills in the identity, callbacks and limits of o, and starts the transport.
func (n *Network) Listen(ctx context.Context, o transport.Options) (err error) {
	n.dialer = newDialer()
	n.guard.checked = make(chan struct{})
	o.Member = n.Self.ID
	o.Name = n.Self.Name
	o.Address = n.Self.Address
	o.Dial = n.dialer.dial
	o.Resolve = n.Resolve
	o.Receive = n.receive
	o.MayDial = n.mayDial
	o.Admit = n.guard.admit
	n.shareGossip(&o)
	limitPeerMemory(&o, n.MemoryLimit)
	n.Transport, err = transport.Listen(context.WithoutCancel(ctx), o)
	return err
}

// Run keeps the peers' addresses fresh and their connections open until ctx ends.
func (n *Network) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	tasks.Go(func() { n.dialer.refresh(ctx, n.peerHosts) })
	tasks.Go(func() { n.saveLocations(ctx) })
	tasks.Go(func() { n.keepOpen(ctx) })
	tasks.Wait()
}

// Resolve finds a member in the active configuration.
func (n *Network) Resolve(id raft.MemberID) (raft.Member, bool) {
	running := n.Replica.Load()
	if running == nil {
		return raft.Member{}, false
	}
	at := running.Membership()
	return at.Membership.Member(id)
}

// receive passes a peer's message to the replica. Without a replica it drops the
// message, which Raft tolerates.
func (n *Network) receive(m raft.Message) {
	if running := n.Replica.Load(); running != nil {
		running.Receive(m)
	}
}

// limitPeerMemory scales the transport to the node's memory limit, if it has one.
// Send queues get 1/32 of the limit. An accepted connection holds 128 KiB of buffers
// and the one frame being read, so the number of connections scales too.
func limitPeerMemory(o *transport.Options, limit int64) {
	if limit == 0 {
		return
	}
	o.SendBytes = int(min(max(limit/32, raft.DefaultMaxCommandBytes), 1<<30))
	// One connection for each 8 MiB of the limit, from 64 to 256.
	o.MaxConnections = int(min(max(limit/(8<<20), 64), 256))
}
