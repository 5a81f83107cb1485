package node

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/conclave-dev/conclave/pkg/atomicfile"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// newClusterPeriod is how long after its bootstrap a cluster of several members assumes that it is the
// duplicate. After that, the other side may be a forgotten node of an earlier cluster, which must not be able to
// stop this one. A cluster of one member has no such time limit.
const newClusterPeriod = time.Hour

// stopIfDuplicate stops the node if a refused handshake shows that it has formed its cluster a second time.
//
// For example, node a forms a cluster alone, and b and c are added later. If a loses its disk, its flags make it
// form an empty cluster with the same cluster ID. It finds out when b or c dials it, and asks for its old member
// ID.
func (n *node) stopIfDuplicate(hello wire.Hello) {
	running := n.replicator.replica.Load()
	isNew := time.Since(n.poller.bootstrap.startedAt) < newClusterPeriod
	if running == nil || !revealsDuplicate(hello, running.Membership(), isNew) {
		return
	}
	// Without the marker, each restart would serve the wrong store until a peer dials again.
	evidence := fmt.Sprintf("node %q at %q expects member %s here", hello.Name, hello.Address, hello.To)
	err := atomicfile.Write(duplicateMarker(n.options.DataDir, n.identity), []byte(evidence+"\n"))
	duplicate := fmt.Errorf("%s: %w", evidence, duplicateError(n.options.DataDir, n.identity))
	n.reportFatal(errors.Join(duplicate, err))
}

// revealsDuplicate reports whether a handshake with this cluster's ID comes from another cluster: neither its
// sender nor the member that it expects here is in the membership. isNew is true within newClusterPeriod of the
// bootstrap.
func revealsDuplicate(hello wire.Hello, current raft.MembershipAt, isNew bool) bool {
	members := current.Membership.Members
	// Once the membership has changed, an unknown sender may be a former member that missed its removal. So only
	// the first membership, which is log entry 1, gives proof.
	isFirstMembership := current.Index == 1
	bothUnknown := hello.To != raft.NoMember && !containsMember(members, hello.To) && !containsMember(members, hello.From)
	mayBeDuplicate := isNew || len(members) == 1 // See newClusterPeriod.
	return isFirstMembership && bothUnknown && mayBeDuplicate
}

// checkNotDuplicate returns an error if stopIfDuplicate has stopped this member before.
func checkNotDuplicate(dir string, id badgerlog.Identity) error {
	if _, err := os.Stat(duplicateMarker(dir, id)); err == nil {
		return duplicateError(dir, id)
	}
	return nil
}

// duplicateMarker returns the path of the file that stopIfDuplicate writes. The name includes the member ID, so
// a recovery, which assigns a new ID, invalidates the marker.
func duplicateMarker(dir string, id badgerlog.Identity) string {
	return filepath.Join(dir, "duplicate-"+id.Member.String())
}

func duplicateError(dir string, id badgerlog.Identity) error {
	return fmt.Errorf("cluster %[1]s already exists, and this node formed a second one from an empty data directory. "+
		"To rejoin, move %[2]s aside, run `conclave members remove %[3]s` at the other nodes, "+
		"start this node with --initial-state existing --cluster-id %[1]s, and run `conclave members add`. "+
		"To keep this node's cluster instead, stop the other cluster's nodes and delete %[4]s",
		id.ClusterID, dir, id.Name, duplicateMarker(dir, id))
}
