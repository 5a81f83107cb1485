package node

import (
	"log/slog"
	"net"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file warns of settings with which a node runs, but not in the cluster that its admin expects. They are no
// errors, because each of them also has a working use.

// logClusterProblems checks the options and the log's latest membership at the start.
func (n *node) logClusterProblems() {
	o := &n.options
	memberships := n.log.State().Memberships
	if len(memberships) == 0 {
		warnOfWildcard(o.Logger, n.self.Name, n.self.Address)
		for _, peer := range o.InitialPeers {
			if peer.Name != n.self.Name {
				warnOfWildcard(o.Logger, peer.Name, peer.Address)
			}
		}
		return
	}
	// Peers dial the recorded addresses, so corrected options don't end the warning.
	members := memberships[len(memberships)-1].Membership.Members
	for _, member := range members {
		warnOfWildcard(o.Logger, member.Name, member.Address)
	}
	n.warnIfUnexpectedlyAlone(members)
}

// warnOfWildcard warns if a member's address is one to listen at, such as 0.0.0.0:8401. A peer that dials such an
// address reaches its own machine.
func warnOfWildcard(logger *slog.Logger, name, address string) {
	host, _, err := net.SplitHostPort(address)
	if err != nil || !net.ParseIP(host).IsUnspecified() {
		return
	}
	logger.Warn("a member's address is a wildcard, so nodes on other machines can't reach the member",
		"name", name, "address", address,
		"remedy", "Put the machine's name or IP address into --address and --initial-peers; only --peer takes a wildcard. "+
			"If the cluster has recorded the address, replace the member, or run `node recover --address` on a cluster of one")
}

// warnIfUnexpectedlyAlone warns if this node is its cluster's only member, although its options name more nodes. An
// admin who restores or recovers every node gets one such cluster on each, and all of them turn ready.
func (n *node) warnIfUnexpectedlyAlone(members []raft.Member) {
	o := &n.options
	expectedNodes := len(o.InitialPeers)
	// The operator starts a restored member with InitialExisting, and adds the other members itself.
	if o.DiscoveryService != "" && o.InitialState == InitialNew {
		expectedNodes = o.InitialMembers
	}
	isAlone := len(members) == 1 && members[0].ID == n.self.ID
	if !isAlone || expectedNodes <= 1 {
		return
	}
	o.Logger.Warn("this node is a cluster of one, and shares no data with the other initial peers",
		"initialPeers", expectedNodes,
		"remedy", "Keep the data of only one node. If that is this node, start each other node with an empty data directory and "+
			"--initial-state existing --cluster-id "+n.identity.ClusterID+", and run `conclave members add`. "+
			"To run this node alone, remove the other nodes from its settings")
}
