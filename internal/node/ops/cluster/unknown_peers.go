package cluster

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/metric"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

const (
	// unknownPeerLifetime is how long an unknown peer is reported after its last handshake. A running peer dials
	// again within seconds.
	unknownPeerLifetime = time.Minute
	// maxUnknownPeers limits the table, and thereby the log lines in each unknownPeerLifetime.
	maxUnknownPeers = 16

	unknownPeerRemedy = "This member keeps running, and exchanges no data with the peer. " +
		"Run conclave members list at both nodes, and stop the nodes of the cluster that you don't need"
)

var unknownPeersSample = metric.Gauge("conclave_unknown_peers",
	"Nodes that dialed this member in the last minute with its cluster ID, but belong to another membership.")

// UnknownPeers lists the nodes that have this cluster's ID but another membership, such as a forgotten node of an
// earlier cluster. It is safe for concurrent use.
type UnknownPeers struct {
	logger *slog.Logger

	mu   sync.Mutex
	byID map[raft.MemberID]unknownPeer
}

type unknownPeer struct {
	admin.UnknownPeer
	lastSeen time.Time
}

// NewUnknownPeers returns an empty list.
func NewUnknownPeers(logger *slog.Logger) *UnknownPeers {
	return &UnknownPeers{logger: logger, byID: map[raft.MemberID]unknownPeer{}}
}

// Record adds or refreshes the sender of a handshake, and logs a new sender. A full table ignores new senders.
func (u *UnknownPeers) Record(hello wire.Hello, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.expireLocked(now)
	_, isListed := u.byID[hello.From]
	if !isListed && len(u.byID) >= maxUnknownPeers {
		return
	}
	peer := admin.UnknownPeer{MemberID: hello.From.String(), Name: hello.Name, Address: hello.Address}
	u.byID[hello.From] = unknownPeer{UnknownPeer: peer, lastSeen: now}
	if !isListed {
		u.logger.Warn("an unknown peer uses this cluster's ID",
			"peer", peer.Name, "member", peer.MemberID, "address", peer.Address, "remedy", unknownPeerRemedy)
	}
}

// List returns the peers that were seen within unknownPeerLifetime, sorted by name and then by ID.
func (u *UnknownPeers) List(now time.Time) []admin.UnknownPeer {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.expireLocked(now)
	var peers []admin.UnknownPeer
	for _, peer := range u.byID {
		peers = append(peers, peer.UnknownPeer)
	}
	slices.SortFunc(peers, func(a, b admin.UnknownPeer) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.MemberID, b.MemberID))
	})
	return peers
}

func (u *UnknownPeers) expireLocked(now time.Time) {
	maps.DeleteFunc(u.byID, func(_ raft.MemberID, peer unknownPeer) bool {
		return now.Sub(peer.lastSeen) >= unknownPeerLifetime
	})
}

// Collect emits the number of unknown peers.
func (u *UnknownPeers) Collect(ch chan<- prometheus.Metric) {
	unknownPeersSample.Emit(ch, float64(len(u.List(time.Now()))))
}

// SupersededReason returns why a member without a leader must stay unready, if unknown peers have the names of a
// majority of its voters. Otherwise it returns "". Another cluster has then replaced this member's
// cluster, and a load balancer must not send that cluster's clients here. Fewer unknown peers change nothing, so
// one forgotten node can't make a member unready.
func SupersededReason(m *raft.Membership, unknown []admin.UnknownPeer) string {
	var names []string
	for _, member := range m.Members {
		hasName := func(peer admin.UnknownPeer) bool { return peer.Name == member.Name }
		if m.IsVoter(member.ID) && slices.ContainsFunc(unknown, hasName) {
			names = append(names, member.Name)
		}
	}
	if len(names) <= len(m.Voters)/2 {
		return ""
	}
	slices.Sort(names)
	return fmt.Sprintf("out of touch: the nodes %s belong to another cluster with the same ID; stop the nodes of the cluster that you don't need",
		strings.Join(names, ", "))
}
