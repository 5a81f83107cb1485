package node

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// removal knows whether this member was removed from the cluster. One that was
// there sees its removal in its own log. One that was away then still finds
// itself in its log and hears from nobody, so it asks the others.
type removal struct {
	// member is set once a configuration held this member.
	member atomic.Bool
	// told is set while the others say that theirs doesn't.
	told atomic.Bool
}

const (
	// removalLook is the time between two looks, and removalPatience how long a
	// member goes without a leader before it asks the others. An election is
	// over long before.
	removalLook     = 500 * time.Millisecond
	removalPatience = 3 * time.Second
)

// sawMembership takes each configuration that was applied.
func (n *node) sawMembership(m *raft.Membership) {
	if _, ok := m.Member(n.self.ID); ok {
		n.removal.member.Store(true)
	}
}

// watchRemoval finds out whether this member was removed, until ctx ends.
func (n *node) watchRemoval(ctx context.Context, running *replica.Replica) {
	led, before := time.Now(), admin.StateRunning
	for {
		at := running.Membership()
		n.sawMembership(&at.Membership)
		if running.Leader() != raft.NoMember {
			led = time.Now()
			n.removal.told.Store(false)
		} else if time.Since(led) >= removalPatience && n.removal.member.Load() {
			n.removal.told.Store(n.surveyor.othersLack(ctx, &at.Membership))
			led = time.Now()
		}
		stage := n.stage()
		if stage == admin.StateRemoved && before != stage {
			n.options.Logger.Warn("this member was removed from the cluster; it no longer serves clients", "member", n.self.ID.String())
		}
		before = stage
		if !bounded.SleepAligned(ctx, removalLook) {
			return
		}
	}
}

func lists(members []raft.Member, id raft.MemberID) bool {
	for _, m := range members {
		if m.ID == id {
			return true
		}
	}
	return false
}
