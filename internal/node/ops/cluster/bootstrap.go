package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// Bootstrap runs the protocol that forms a new cluster. Each node announces to its peers which nodes it has
// seen. Only when all nodes report the same complete set does each write that set as the first membership.
//
// If a peer has already finished its bootstrap, this node adopts the peer's first membership, provided that it
// includes this node's member ID. Otherwise the node waits to be added. A node never forms a cluster without all
// of its initial peers, so wiped disks can't form an empty cluster while one of those peers has data.
type Bootstrap struct {
	self      raft.Member
	clusterID string
	// Report returns this node's feature level and limits.
	Report func() Report

	mu sync.Mutex
	// names lists the initial nodes, sorted. It is empty until setInitialPeers is called.
	names []string
	// announcements holds each peer's latest announcement, by name.
	announcements map[string]wire.Bootstrap
	// replacedIDs holds the former member IDs of peers whose disks were wiped. Delayed announcements with these
	// IDs may still arrive, and are ignored.
	replacedIDs map[raft.MemberID]bool
	// decided is set once the bootstrap has finished.
	decided bool
	// first is the cluster's first membership, or nil if this node doesn't have it.
	first *raft.Membership
	// firstLevel is the newest feature level that all members of first supported. It is deliberately not stored,
	// so a restarted or upgraded node can't mistake the cluster for a new one and raise its level.
	firstLevel uint64
}

// NewBootstrap returns the bootstrap of a node that may form a new cluster.
func NewBootstrap(self raft.Member, clusterID string) *Bootstrap {
	return &Bootstrap{
		self: self, clusterID: clusterID,
		announcements: map[string]wire.Bootstrap{}, replacedIDs: map[raft.MemberID]bool{},
	}
}

// NewFinishedBootstrap returns the bootstrap of a node whose cluster already exists. It only replies to
// announcements. first is the cluster's first membership, or nil if the log doesn't contain it.
func NewFinishedBootstrap(self raft.Member, clusterID string, first *raft.Membership) *Bootstrap {
	return &Bootstrap{self: self, clusterID: clusterID, decided: true, first: first}
}

// Announcement returns the frame in which this node describes itself to a peer.
func (b *Bootstrap) Announcement() wire.Bootstrap {
	own := b.Report()
	b.mu.Lock()
	defer b.mu.Unlock()
	return wire.Bootstrap{
		Name:              b.self.Name,
		MemberID:          b.self.ID,
		Address:           b.self.Address,
		ClusterID:         b.clusterID,
		Initialized:       b.decided,
		Members:           b.membersLocked(),
		FirstMembership:   b.first,
		MaxFeatureLevel:   own.MaxLevel,
		FirstFeatureLevel: b.firstLevel,
		MemoryBytes:       uint64(own.limits.MemoryBytes),
		VolumeBytes:       uint64(own.limits.VolumeBytes),
	}
}

// membersLocked returns this node and all peers that have announced themselves, sorted by name.
func (b *Bootstrap) membersLocked() []raft.Member {
	members := []raft.Member{b.self}
	for _, p := range b.announcements {
		members = append(members, raft.Member{ID: p.MemberID, Name: p.Name, Address: p.Address})
	}
	slices.SortFunc(members, func(a, b raft.Member) int { return strings.Compare(a.Name, b.Name) })
	return members
}

// handleAnnouncement records a peer's announcement, and finishes the bootstrap if it can. It ignores nodes that
// aren't initial peers of this cluster.
func (b *Bootstrap) handleAnnouncement(peer wire.Bootstrap) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.decided || !b.isInitialPeerLocked(peer) {
		return
	}
	// The peer has finished its bootstrap, so the cluster exists. Adopt its first membership if that includes
	// this member.
	if peer.Initialized {
		b.decided = true
		if peer.FirstMembership != nil {
			if _, ok := peer.FirstMembership.Member(b.self.ID); ok {
				b.first = peer.FirstMembership
				b.firstLevel = peer.FirstFeatureLevel
			}
		}
		return
	}
	if b.replacedIDs[peer.MemberID] {
		return
	}
	if old, ok := b.announcements[peer.Name]; ok && old.MemberID != peer.MemberID {
		b.replacedIDs[old.MemberID] = true
	}
	b.announcements[peer.Name] = peer
	b.decideLocked()
}

// isInitialPeerLocked reports whether an announcement comes from another initial node of this cluster.
func (b *Bootstrap) isInitialPeerLocked(peer wire.Bootstrap) bool {
	return peer.Name != b.self.Name && peer.ClusterID == b.clusterID && slices.Contains(b.names, peer.Name)
}

// setInitialPeers records which nodes form the cluster.
func (b *Bootstrap) setInitialPeers(peers []Peer) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, p := range peers {
		b.names = append(b.names, p.Name)
	}
	slices.Sort(b.names)
	b.decideLocked()
}

// decideLocked finishes the bootstrap if all initial nodes have announced the same complete list of members.
func (b *Bootstrap) decideLocked() {
	members := b.membersLocked()
	if len(members) != len(b.names) {
		return
	}
	level := b.Report().MaxLevel
	for _, other := range b.announcements {
		level = min(level, reportOf(&other).MaxLevel)
		if !slices.Equal(other.Members, members) {
			return
		}
	}
	first := raft.NewMembership(members...)
	b.decided = true
	b.first = &first
	b.firstLevel = level
}

// InitialReports returns the reports that the peers sent during the bootstrap.
func (b *Bootstrap) InitialReports() map[raft.MemberID]Report {
	b.mu.Lock()
	defer b.mu.Unlock()
	byMember := map[raft.MemberID]Report{}
	for _, p := range b.announcements {
		byMember[p.MemberID] = reportOf(&p)
	}
	return byMember
}

// outcome returns the first membership, and whether the bootstrap has finished. The membership is nil if this
// node has to wait to be added.
func (b *Bootstrap) outcome() (first *raft.Membership, decided bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.first, b.decided
}

// NotReadyReason describes the progress of an unfinished bootstrap.
func (b *Bootstrap) NotReadyReason() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	members := b.membersLocked()
	names := make([]string, len(members))
	for i, m := range members {
		names[i] = m.Name
	}
	if len(b.names) == 0 {
		return "looking for the nodes of the cluster"
	}
	return fmt.Sprintf("forming the cluster: %d of %d nodes have met (%s)",
		len(members), len(b.names), strings.Join(names, ", "))
}

// announceFunc sends an announcement to one peer and returns the peer's own announcement.
type announceFunc func(ctx context.Context, name, address string, b wire.Bootstrap) (wire.Bootstrap, error)

// The bounds of the random delay between two rounds of announcements, and the timeout of one announcement.
const (
	announceDelayMin = 50 * time.Millisecond
	announceDelayMax = 250 * time.Millisecond
	announceTimeout  = 2 * time.Second
)

// Run announces this node to its peers until the bootstrap finishes. It returns the first membership, or nil if
// this node has to wait to be added. It calls onError for each failed announcement.
func (b *Bootstrap) Run(
	ctx context.Context, peers []Peer, announce announceFunc, onError func(Peer, error),
) (*raft.Membership, error) {
	b.setInitialPeers(peers)
	for {
		if first, decided := b.outcome(); decided {
			return first, nil
		}
		var round errgroup.Group
		for _, peer := range peers {
			if peer.Name != b.self.Name {
				round.Go(func() error {
					b.announceTo(ctx, peer, announce, onError)
					return nil
				})
			}
		}
		_ = round.Wait() // Its functions return no error.
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-time.After(announceDelayMin + rand.N(announceDelayMax-announceDelayMin)):
		}
	}
}

// announceTo exchanges announcements with one peer.
func (b *Bootstrap) announceTo(ctx context.Context, peer Peer, announce announceFunc, onError func(Peer, error)) {
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	reply, err := announce(ctx, peer.Name, peer.Address, b.Announcement())
	if err != nil {
		onError(peer, err)
		return
	}
	b.handleAnnouncement(reply)
}

// Peer is one node of the initial cluster.
type Peer struct {
	Name string
	// Address is host:port.
	Address string
}
