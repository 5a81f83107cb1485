package transport

import (
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// peer holds the connections and counters for one other member.
type peer struct {
	id raft.MemberID
	// control sends heartbeats, votes and reads.
	control *link
	// log sends appends, proposals and their replies.
	log     *link
	traffic traffic
	// exchange is the connection for Transport.Exchange.
	exchange exchangeConn
	// forwards holds the connections for Transport.Forward.
	forwards *forwardPool

	// advertised holds the name and address from the member's last inbound handshake.
	advertised atomic.Pointer[raft.Member]
	// wrongLocation holds a string: a result of Options.Locate that failed while the member's address worked.
	// Dials skip that location until the address fails.
	wrongLocation atomic.Value
	// sendingSnapshot is set while a snapshot goes to the member.
	sendingSnapshot atomic.Bool
	// accepted holds the member's inbound connections, one for each purpose. Transport.mu guards it.
	accepted map[wire.Purpose]*session

	received          atomic.Uint64
	snapshotsSent     atomic.Uint64
	snapshotsReceived atomic.Uint64
}

func newPeer(t *Transport, id raft.MemberID) *peer {
	p := &peer{id: id, accepted: make(map[wire.Purpose]*session), forwards: newForwardPool()}
	p.exchange.lock = make(chan struct{}, 1)
	p.control = newLink(t, p, wire.PurposeControl, dropOldest)
	p.log = newLink(t, p, wire.PurposeLog, dropNewest)
	return p
}

// link returns the link for messages of the given kind. Entries and proposals have their own link, so that they
// can't delay elections and reads.
func (p *peer) link(k raft.MessageKind) *link {
	switch k {
	case raft.KindAppendEntries, raft.KindAppendEntriesReply, raft.KindPropose, raft.KindProposeReply:
		return p.log
	default:
		return p.control
	}
}

// isUnused reports whether the peer has no connections or queued messages, so that its record can be dropped.
func (p *peer) isUnused() bool {
	return len(p.accepted) == 0 && !p.sendingSnapshot.Load() && !p.exchange.open.Load() &&
		p.control.isUnused() && p.log.isUnused() && p.forwards.isUnused()
}

// connected reports whether the control connection is open, and the log connection too if it is wanted.
func (p *peer) connected() bool {
	return p.control.up.Load() && (p.log.up.Load() || p.log.isUnused())
}

// destination returns the member's name and address from Options.Resolve, or else from its last handshake.
func (t *Transport) destination(p *peer) (destination, error) {
	m, ok := t.options.Resolve(p.id)
	if !ok {
		advertised := p.advertised.Load()
		if advertised == nil {
			return destination{}, ErrUnknownMember
		}
		m = *advertised
	}
	return destination{member: p.id, address: m.Address, name: m.Name}, nil
}

// PeerStats are the counters of one peer. They start at zero at first contact, and again
// after the transport has dropped the peer's record.
type PeerStats struct {
	Member raft.MemberID
	// Name is the node's name, empty if unknown.
	Name string
	// Connected is set while the control and log connections to the peer are both open.
	// Without KeepOpen, a log connection that is closed as idle doesn't count.
	Connected bool
	// RoundTrip is the time that the last answered ping took, 0 before that.
	RoundTrip time.Duration
	// Sent counts messages handed to a connection. Received counts the messages that arrived.
	Sent, Received uint64
	// DroppedFull counts messages dropped because a queue was full, DroppedUnreachable
	// because there was no connection, and DroppedTooLarge because they exceeded a frame.
	DroppedFull, DroppedUnreachable, DroppedTooLarge uint64
	// Connects counts the connections made to the peer.
	Connects uint64
	// QueuedMessages and QueuedBytes are the current size of the peer's queues.
	QueuedMessages, QueuedBytes int
	// BytesIn and BytesOut count all of the peer's connections.
	BytesIn, BytesOut uint64
	// SnapshotsSent and SnapshotsReceived count complete snapshots.
	SnapshotsSent, SnapshotsReceived uint64
}

func (t *Transport) peerStats(p *peer) PeerStats {
	s := PeerStats{
		Member:            p.id,
		Connected:         p.connected(),
		Received:          p.received.Load(),
		BytesIn:           p.traffic.in.Load(),
		BytesOut:          p.traffic.out.Load(),
		SnapshotsSent:     p.snapshotsSent.Load(),
		SnapshotsReceived: p.snapshotsReceived.Load(),
		RoundTrip:         time.Duration(p.control.roundTrip.Load()),
	}
	for _, l := range []*link{p.control, p.log} {
		messages, bytes := l.queue.size()
		s.QueuedMessages += messages
		s.QueuedBytes += bytes
		s.Sent += l.sent.Load()
		s.DroppedFull += l.droppedFull.Load()
		s.DroppedUnreachable += l.droppedUnreachable.Load()
		s.DroppedTooLarge += l.droppedTooLarge.Load()
		s.Connects += l.connects.Load()
	}
	if d, err := t.destination(p); err == nil {
		s.Name = d.name
	}
	return s
}
