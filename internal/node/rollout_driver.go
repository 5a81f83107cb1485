package node

import (
	"context"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/driver"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// newRolloutDriver returns the driver that advances rollouts, which move a channel's readers to a new release in
// steps. n.store must already be set.
func (n *node) newRolloutDriver() *driver.Driver {
	return driver.New(driver.Options{
		Member:       rolloutMember{n},
		Renderer:     rolloutMember{n},
		Store:        n.store,
		Logger:       n.options.Logger,
		ReaderBytes:  n.options.budgets().ReaderBytes,
		OutboxID:     uint32(randomNumber()),
		WriteTimeout: replicator.WriteTimeout,
	})
}

// rolloutMember implements driver.Member and driver.Renderer. It looks up the replica, the
// transport and the client API on each call, because the node creates them after the driver.
type rolloutMember struct{ *node }

func (m rolloutMember) ID() raft.MemberID { return m.self.ID }

func (m rolloutMember) Leader() raft.MemberID {
	running := m.replicator.Replica.Load()
	if running == nil {
		return raft.NoMember
	}
	return running.Leader()
}

func (m rolloutMember) LeaderChanges() uint64 { return m.replicator.Replica.Load().LeaderChanges() }

func (m rolloutMember) Members() []raft.Member { return m.replicator.Members() }

func (m rolloutMember) Exchange(ctx context.Context, to raft.MemberID, request []byte) ([]byte, error) {
	return m.network.Transport.Exchange(ctx, to, request)
}

func (m rolloutMember) Compare(
	ctx context.Context, view *config.View, c *config.Channel, request *readertable.Request,
) (rollout.Effect, error) {
	return m.ports.API.Compare(ctx, view, c, request)
}

func (m rolloutMember) RenderFailure(
	ctx context.Context, view *config.View, c *config.Channel, request *readertable.Request,
) string {
	return m.ports.API.RenderFailure(ctx, view, c, request)
}
