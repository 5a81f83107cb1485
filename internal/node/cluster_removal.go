package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// removalState tracks whether this member was removed from the cluster. A connected member sees its removal in
// its own log. A member that was offline never receives that entry, and no leader contacts it again, so it asks
// its peers.
type removalState struct {
	// wasMember is set once any membership has included this member.
	wasMember atomic.Bool
	// reportedByPeers is set while the peers report memberships that lack this member.
	reportedByPeers atomic.Bool
}

const (
	// removalCheckInterval is the time between two checks for removal.
	removalCheckInterval = 500 * time.Millisecond
	// askPeersAfter is how long a member goes without a leader before it asks its peers whether it was removed.
	// An election normally ends much sooner.
	askPeersAfter = 3 * time.Second
)

// observeMembership sets wasMember if m includes this member.
func (n *node) observeMembership(m *raft.Membership) {
	if _, ok := m.Member(n.self.ID); ok {
		n.removal.wasMember.Store(true)
	}
}

// watchRemoval keeps n.removal up to date and logs this member's removal, until ctx ends.
func (n *node) watchRemoval(ctx context.Context, running *replica.Replica) {
	waitingSince := time.Now()
	previousState := admin.StateRunning
	for {
		at := running.Membership()
		n.observeMembership(&at.Membership)
		if running.Leader() != raft.NoMember {
			waitingSince = time.Now()
			n.removal.reportedByPeers.Store(false)
		} else if time.Since(waitingSince) >= askPeersAfter && n.removal.wasMember.Load() {
			n.removal.reportedByPeers.Store(n.poller.PeersReportRemoval(ctx, at))
			waitingSince = time.Now()
		}
		lifecycle := n.lifecycleState()
		if lifecycle == admin.StateRemoved && previousState != lifecycle {
			n.options.Logger.Warn("this member was removed from the cluster; it no longer serves clients",
				"member", n.self.ID.String())
		}
		previousState = lifecycle
		if !bounded.SleepAligned(ctx, removalCheckInterval) {
			return
		}
	}
}
