package transport

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/time/rate"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

const (
	// maxPeers limits the number of peer records. At the limit, unused records are dropped.
	maxPeers = 256
	// maxSnapshotsSending limits concurrent outgoing snapshots. Further snapshots wait.
	maxSnapshotsSending = 2
)

// Transport carries messages between this node and its peers. It is safe for
// concurrent use.
type Transport struct {
	options      Options
	listener     net.Listener
	ctx          context.Context
	cancel       context.CancelCauseFunc
	snapshotRate *rate.Limiter
	budget       budget
	// sendSlots and receiveSlot are semaphores, with a token for each snapshot in flight.
	sendSlots   chan struct{}
	receiveSlot chan struct{}

	// connections counts the open inbound connections, and handshaking those still in their handshake.
	connections atomic.Int64
	handshaking atomic.Int64
	// Stats describes these three counters.
	failedHandshakes atomic.Uint64
	closedAtLimit    atomic.Uint64
	undelivered      atomic.Uint64
	refusalLog       *logLimiter

	// mu guards closed, peers and announcing.
	mu     sync.Mutex
	closed bool
	group  sync.WaitGroup
	peers  map[raft.MemberID]*peer
	// announcing has a channel for each Announce in progress, by address. The call closes it when it returns.
	announcing map[string]chan struct{}
}

// Listen starts a transport. When ctx ends, the transport closes its connections. Only Close
// waits for its goroutines.
func Listen(ctx context.Context, o Options) (*Transport, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	o = o.withDefaults()
	listener := o.Listener
	if listener == nil {
		var err error
		if listener, err = new(net.ListenConfig).Listen(ctx, "tcp", o.ListenAddress); err != nil {
			return nil, fmt.Errorf("listen for peers: %w", err)
		}
	}
	t := &Transport{
		options:      o,
		listener:     listener,
		snapshotRate: rate.NewLimiter(rate.Limit(o.SnapshotBytesPerSecond), chunkBytes),
		refusalLog:   newLogLimiter(),
		budget:       budget{bytes: o.SendBytes},
		sendSlots:    make(chan struct{}, maxSnapshotsSending),
		receiveSlot:  make(chan struct{}, 1),
		peers:        make(map[raft.MemberID]*peer),
		announcing:   make(map[string]chan struct{}),
	}
	t.ctx, t.cancel = context.WithCancelCause(ctx)
	t.start(t.acceptLoop)
	return t, nil
}

// Close closes all connections, drops queued messages, and waits for the transport's goroutines.
func (t *Transport) Close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.cancel(ErrClosed)
	t.group.Wait()
}

// start runs f in a goroutine that Close waits for. It refuses, and returns
// false, once the transport is closed.
func (t *Transport) start(f func()) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.closed {
		return false
	}
	t.group.Go(f)
	return true
}

// Send queues messages and returns at once. A message may still be lost to a full queue, a
// broken connection or an unknown address. The caller must not modify any data that a
// message refers to. Use SendSnapshot for InstallSnapshot messages.
func (t *Transport) Send(messages []raft.Message) {
	var shared []*wire.Entries
	for i := range messages {
		m := &messages[i]
		p := t.peer(m.To)
		if p == nil || m.Kind == raft.KindInstallSnapshot {
			t.undelivered.Add(1)
			continue
		}
		p.link(m.Kind).push(queueItem{message: *m, entries: shareEntries(&shared, m), bytes: sizeBytes(m)})
	}
}

// KeepOpen opens missing control and log connections to members, and keeps existing ones
// from closing as idle. They would otherwise be dialed only for an election or a rare write.
// That dial may fail: DNS may have gone with the leader, or a certificate may have expired.
// KeepOpen returns at once. Call it several times per IdleTimeout.
func (t *Transport) KeepOpen(members []raft.MemberID) {
	for _, id := range members {
		if p := t.peer(id); p != nil {
			p.control.keepOpen()
			p.log.keepOpen()
		}
	}
}

// peer returns a member's record, and creates it if needed. It returns nil for NoMember, for this node, and if
// maxPeers records are in use.
func (t *Transport) peer(id raft.MemberID) *peer {
	if id == raft.NoMember || id == t.options.Member {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.peerLocked(id)
}

func (t *Transport) peerLocked(id raft.MemberID) *peer {
	if p := t.peers[id]; p != nil {
		return p
	}
	if len(t.peers) >= maxPeers {
		for other, p := range t.peers {
			if p.isUnused() {
				delete(t.peers, other)
			}
		}
	}
	if len(t.peers) >= maxPeers {
		return nil
	}
	p := newPeer(t, id)
	t.peers[id] = p
	return p
}

// Stats holds the transport's current state, and its counters since Listen.
type Stats struct {
	// Peers lists every member with which there was contact, sorted by ID.
	Peers []PeerStats
	// Connections counts the open inbound connections, including those in their handshake.
	Connections int
	// Refused counts connections whose handshake failed. TurnedAway counts those closed at
	// once because too many were open.
	Refused, TurnedAway uint64
	// Undelivered counts messages to members that can't be peers.
	Undelivered uint64
}

// Stats returns the transport's counters.
func (t *Transport) Stats() Stats {
	t.mu.Lock()
	peers := make([]*peer, 0, len(t.peers))
	for _, p := range t.peers {
		peers = append(peers, p)
	}
	t.mu.Unlock()
	s := Stats{
		Connections: int(t.connections.Load()),
		Refused:     t.failedHandshakes.Load(),
		TurnedAway:  t.closedAtLimit.Load(),
		Undelivered: t.undelivered.Load(),
	}
	for _, p := range peers {
		s.Peers = append(s.Peers, t.peerStats(p))
	}
	slices.SortFunc(s.Peers, func(a, b PeerStats) int { return cmp.Compare(a.Member, b.Member) })
	return s
}

func (t *Transport) logger() *slog.Logger { return t.options.Logger }
