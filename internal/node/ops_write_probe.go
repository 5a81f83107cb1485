package node

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// writePathPollInterval is how often a probe checks whether a missing connection has opened.
const writePathPollInterval = 50 * time.Millisecond

// awaitWritePath waits until the connections that a write needs are open. A read barrier doesn't
// prove that, because it uses only control connections.
func (n *node) awaitWritePath(ctx context.Context) error {
	running, err := n.replicator.RequireCluster()
	if err != nil {
		return err
	}
	if n.replicator.DataDirDeleted.Load() {
		return replicator.ErrDataDirDeleted
	}
	for {
		connected := map[raft.MemberID]bool{n.self.ID: true}
		for _, peer := range n.network.Transport.Stats().Peers {
			connected[peer.Member] = peer.Connected
		}
		at := running.Membership()
		missing := missingForWrites(n.self.ID, running.Leader(), &at.Membership, connected)
		if len(missing) == 0 {
			return nil
		}
		if !bounded.Sleep(ctx, writePathPollInterval) {
			return fmt.Errorf("reads work, but writes lack a connection to %s; check the peer certificates, DNS and the peer port",
				strings.Join(missing, ", "))
		}
	}
}

// missingForWrites names the disconnected members that block this member's writes. A follower
// needs its leader, and a leader needs a majority of the voters.
func missingForWrites(self, leader raft.MemberID, m *raft.Membership, connected map[raft.MemberID]bool) []string {
	if leader == raft.NoMember {
		return []string{"a leader (none is known)"}
	}
	// A write needs a majority of each group. Outgoing holds the old voters during joint consensus, and is
	// otherwise empty.
	groups := [][]raft.MemberID{{leader}}
	if self == leader {
		groups = [][]raft.MemberID{m.Voters, m.Outgoing}
	}
	for _, group := range groups {
		var missing []string
		for _, id := range group {
			if connected[id] {
				continue
			}
			// A leader that is removing itself is no longer in the membership.
			name := id.String()
			if member, known := m.Member(id); known {
				name = member.Name
			}
			missing = append(missing, name)
		}
		if 2*len(missing) >= len(group) {
			return missing
		}
	}
	return nil
}
