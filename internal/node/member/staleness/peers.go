package staleness

import (
	"maps"
	"slices"
	"sync"
	"time"
)

const (
	// currentLifetime is how long a peer's reply to a probe proves that the peer is current.
	currentLifetime = 3 * time.Second
	// laggingLifetime is how long a reply proves that the peer lags. It is longer, because an overloaded peer may
	// miss the next probes.
	laggingLifetime = 10 * time.Second
)

// Cluster is a member's view of its cluster.
type Cluster struct {
	// Self is the member's own ID.
	Self uint64
	// Voters lists the voters' IDs. A learner's state doesn't count towards any majority.
	Voters []uint64
	// HearsLeader is set if the member leads, or follows a leader.
	HearsLeader bool
}

// isMajority reports whether the members with these IDs include a majority of the voters.
func (c Cluster) isMajority(ids []uint64) bool {
	count := 0
	for _, voter := range c.Voters {
		if slices.Contains(ids, voter) {
			count++
		}
	}
	return count > len(c.Voters)/2
}

// Peer is another member, as it described itself in its reply to a probe.
type Peer struct {
	ID   uint64
	Name string
	// Current is set if the peer has recently passed a read barrier, and so is up to date.
	Current bool
	// Ready is set if the peer is also ready for clients.
	Ready bool
	// Lagging is set if the peer is stale, or recently was.
	Lagging bool
	// HasSteadyPeer is set if the peer has just probed a steady member, which this member may be unable to reach.
	HasSteadyPeer bool
	// HasLeader is set if the peer leads, or follows a leader.
	HasLeader bool
	// Starved is set if the peer has recently lacked CPU.
	Starved bool
}

// isSteady reports whether the peer keeps up well enough to take more clients.
func (p Peer) isSteady() bool { return p.Current && p.Ready && !p.Lagging }

// readyIDs returns the IDs of the peers that are ready.
func readyIDs(peers []Peer) []uint64 {
	var ids []uint64
	for _, peer := range peers {
		if peer.Ready {
			ids = append(ids, peer.ID)
		}
	}
	return ids
}

// peerTable holds each peer's latest reply. It is safe for concurrent use.
type peerTable struct {
	mu      sync.Mutex
	replies map[uint64]probeReply
}

type probeReply struct {
	peer       Peer
	receivedAt time.Time
	// behindAt is when the peer last replied that it wasn't current.
	behindAt time.Time
}

func (r probeReply) age(now time.Time) time.Duration { return now.Sub(r.receivedAt) }

// record replaces a peer's reply, and drops the expired replies.
func (t *peerTable) record(peer Peer, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.replies == nil {
		t.replies = make(map[uint64]probeReply)
	}
	maps.DeleteFunc(t.replies, func(_ uint64, r probeReply) bool { return r.age(now) >= laggingLifetime })
	behindAt := t.replies[peer.ID].behindAt
	if !peer.Current {
		behindAt = now
	}
	// A peer that is still starting doesn't say that it lags, but its replies show it.
	if now.Sub(behindAt) < laggingWindow {
		peer.Lagging = true
	}
	t.replies[peer.ID] = probeReply{peer: peer, receivedAt: now, behindAt: behindAt}
}

// current returns the peers that have proved within currentLifetime that they are current.
func (t *peerTable) current(now time.Time) []Peer {
	t.mu.Lock()
	defer t.mu.Unlock()
	var peers []Peer
	for _, reply := range t.replies {
		if reply.peer.Current && reply.age(now) < currentLifetime {
			peers = append(peers, reply.peer)
		}
	}
	return peers
}

// anyRecent reports whether a peer that has replied within currentLifetime matches.
func (t *peerTable) anyRecent(now time.Time, match func(Peer) bool) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, reply := range t.replies {
		if match(reply.peer) && reply.age(now) < currentLifetime {
			return true
		}
	}
	return false
}

// laggingIDs returns the IDs of the peers whose last reply, within laggingLifetime, says that they lag.
func (t *peerTable) laggingIDs(now time.Time) []uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	var ids []uint64
	for _, reply := range t.replies {
		if reply.peer.Lagging && reply.age(now) < laggingLifetime {
			ids = append(ids, reply.peer.ID)
		}
	}
	return ids
}

// allOverloaded reports whether any peers have replied within laggingLifetime, and each of them is starved or lags.
func (t *peerTable) allOverloaded(now time.Time) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	hasReply := false
	for _, reply := range t.replies {
		if reply.age(now) >= laggingLifetime {
			continue
		}
		if !reply.peer.Starved && !reply.peer.Lagging {
			return false
		}
		hasReply = true
	}
	return hasReply
}
