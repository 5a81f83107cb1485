package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/conclave-dev/conclave/internal/node/ops/cluster"
	"github.com/conclave-dev/conclave/internal/system/atomicfile"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// Two clusters can have the same ID, because the default ID derives from the nodes' names. Their member IDs are
// random, and the transport refuses a handshake that asks for another member, so the clusters never exchange data.
//
// A refused handshake doesn't show which of the two clusters the user wants. A member therefore keeps running,
// and reports the peer (cluster.UnknownPeers). The only exception is a sole initial member, which stops. The price
// is that several initial members that all lose their disks serve an empty store until an admin stops them.

// handleWrongMember implements transport.Options.OnWrongMember. The transport calls it concurrently.
func (n *node) handleWrongMember(hello wire.Hello) {
	running := n.replicator.Replica.Load()
	if running == nil {
		return // The peer dials again within seconds.
	}
	current := running.Membership()
	switch {
	case !isUnknownPeer(hello, current.Membership.Members, n.self.ID):
	case revealsDuplicate(hello, current):
		// Peers open several connections at once, and concurrent writes of one file would undo each other.
		n.stoppingDuplicate.Do(func() { n.stopDuplicate(hello) })
	default:
		n.unknownPeers.Record(hello, time.Now())
	}
}

// isUnknownPeer reports whether a handshake with this cluster's ID comes from outside the cluster: neither its
// sender nor the member that it expects here is in the membership.
func isUnknownPeer(hello wire.Hello, members []raft.Member, self raft.MemberID) bool {
	// A node that waits to be added, or that replays old memberships, doesn't know the current members.
	knowsMembers := cluster.ContainsMember(members, self)
	expectsUnknownMember := hello.To != raft.NoMember && !cluster.ContainsMember(members, hello.To)
	return knowsMembers && expectsUnknownMember && !cluster.ContainsMember(members, hello.From)
}

// revealsDuplicate reports whether an unknown peer's handshake must stop this member.
func revealsDuplicate(hello wire.Hello, current raft.MembershipAt) bool {
	// A node that has moved probes its own former address. That doesn't show that it has peers.
	isSelfProbe := hello.From == hello.To
	return isSoleInitialMember(current) && !isSelfProbe
}

// isSoleInitialMember reports whether a membership is a cluster's first, which is log entry 1, and has one member.
//
// Only such a cluster forms without asking any peer whether it exists already. For example, node a forms a cluster
// alone, and b and c are added later. If a loses its disk, its flags make it form an empty cluster with the same
// ID. It finds out when b or c dials it, and asks for its old member ID.
func isSoleInitialMember(at raft.MembershipAt) bool {
	return at.Index == 1 && len(at.Membership.Members) == 1
}

// stopDuplicate writes the marker and stops the node. Without the marker, each restart would serve the wrong store
// until a peer dials again.
func (n *node) stopDuplicate(hello wire.Hello) {
	evidence := fmt.Sprintf("node %q at %q expects member %s here", hello.Name, hello.Address, hello.To)
	err := atomicfile.Write(duplicateMarker(n.options.DataDir, n.identity), []byte(evidence+"\n"))
	duplicate := fmt.Errorf("%s: %w", evidence, duplicateError(n.options.DataDir, n.identity))
	n.reportFatal(errors.Join(duplicate, err))
}

// checkNotDuplicate returns an error if stopDuplicate has stopped this member before.
//
// Release 0.6.0 also wrote the marker in clusters of several members, where it would keep a majority down.
// checkNotDuplicate deletes such a marker.
func (n *node) checkNotDuplicate() error {
	marker := duplicateMarker(n.options.DataDir, n.identity)
	if _, err := os.Stat(marker); err != nil {
		return nil
	}
	memberships := n.log.State().Memberships
	if len(memberships) > 0 && isSoleInitialMember(memberships[len(memberships)-1]) {
		return duplicateError(n.options.DataDir, n.identity)
	}
	n.options.Logger.Warn("ignoring the marker of a second cluster, which stops only a cluster of one", "file", marker)
	if err := os.Remove(marker); err != nil {
		n.options.Logger.Warn("can't delete the marker of a second cluster", "error", err)
	}
	return nil
}

// duplicateMarker returns the path of the file that stopDuplicate writes. The name includes the member ID, so
// a recovery, which assigns a new ID, invalidates the marker.
func duplicateMarker(dir string, id badgerlog.Identity) string {
	return filepath.Join(dir, "duplicate-"+id.Member.String())
}

func duplicateError(dir string, id badgerlog.Identity) error {
	return fmt.Errorf("cluster %[1]s already exists, and this node formed a second one from an empty data directory. "+
		"First check which cluster has the data that you need. "+
		"To rejoin, move %[2]s aside, run `conclave members remove %[3]s` at the other nodes, "+
		"start this node with --initial-state existing --cluster-id %[1]s, and run `conclave members add`. "+
		"To keep this node's cluster instead, stop the other cluster's nodes and delete %[4]s, which names one of them",
		id.ClusterID, dir, id.Name, duplicateMarker(dir, id))
}
