package staleness

import (
	"maps"
	"sync"
	"time"
)

// replyLifetime is how long a peer's reply to a probe stays valid.
const replyLifetime = 3 * time.Second

// Peer is another member, as it described itself in its reply to a probe.
type Peer struct {
	ID   uint64
	Name string
	// Current is set if the peer has recently passed a read barrier, and so is up to date.
	Current bool
	// Ready is set if the peer is also ready for clients.
	Ready bool
}

// peerTable holds each peer's latest reply. It is safe for concurrent use.
type peerTable struct {
	mu      sync.Mutex
	replies map[uint64]probeReply
}

type probeReply struct {
	peer       Peer
	receivedAt time.Time
}

func (r probeReply) expired(now time.Time) bool { return now.Sub(r.receivedAt) >= replyLifetime }

// record replaces a peer's reply, and drops the expired replies.
func (t *peerTable) record(peer Peer, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.replies == nil {
		t.replies = make(map[uint64]probeReply)
	}
	maps.DeleteFunc(t.replies, func(_ uint64, r probeReply) bool { return r.expired(now) })
	t.replies[peer.ID] = probeReply{peer: peer, receivedAt: now}
}

// current returns the peers that have proved within replyLifetime that they are current.
func (t *peerTable) current(now time.Time) []Peer {
	t.mu.Lock()
	defer t.mu.Unlock()
	var peers []Peer
	for _, reply := range t.replies {
		if reply.peer.Current && !reply.expired(now) {
			peers = append(peers, reply.peer)
		}
	}
	return peers
}
