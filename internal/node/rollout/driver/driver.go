package driver

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/node/rollout"
	"github.com/conclave-dev/conclave/internal/node/rollout/readertable"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// Member is the local Raft member. Its methods must be safe for concurrent use.
type Member interface {
	// ID returns the member's own ID.
	ID() raft.MemberID
	// Leader returns the current leader, or raft.NoMember if none is known.
	Leader() raft.MemberID
	// LeaderChanges counts the changes of leader. The driver calls it only after Leader has returned a member.
	LeaderChanges() uint64
	// Members returns the voters and learners.
	Members() []raft.Member
	// Exchange sends a request to a peer, and returns the reply of the peer's [Driver.Answer].
	Exchange(ctx context.Context, to raft.MemberID, request []byte) ([]byte, error)
}

// Renderer renders a reader's request from a channel's releases.
type Renderer interface {
	// Compare returns the candidate's effect on the rendered document.
	Compare(context.Context, *config.View, *config.Channel, *readertable.Request) (rollout.Effect, error)
	// RenderFailure returns why Compare found a request broken.
	RenderFailure(context.Context, *config.View, *config.Channel, *readertable.Request) string
}

// Options configures a Driver. All fields but ReaderBytes are required.
type Options struct {
	Member   Member
	Renderer Renderer
	Store    *config.Store
	Logger   *slog.Logger
	// ReaderBytes limits the table of readers. Zero selects the default.
	ReaderBytes int64
	// OutboxID is a random number that identifies this process in its batches of reports.
	OutboxID uint32
	// WriteTimeout limits the proposal of one decision.
	WriteTimeout time.Duration
}

// Driver forwards readers' reports to the leader, and advances rollouts while this member leads.
type Driver struct {
	calls    *leaderCalls
	readers  *readers
	rollouts *rollouts
}

// New returns a Driver. It doesn't call Member or Renderer, so they needn't be ready yet.
func New(o Options) *Driver {
	d := &Driver{calls: newLeaderCalls(o.Member)}
	d.readers = newReaders(&o, d.calls)
	d.rollouts = newRollouts(&o, d.calls, d.readers)
	return d
}

// Run sends reports and advances rollouts until ctx ends.
func (d *Driver) Run(ctx context.Context) {
	var tasks sync.WaitGroup
	tasks.Go(func() { d.readers.run(ctx) })
	tasks.Go(func() { d.rollouts.run(ctx) })
	tasks.Wait()
}

// Answer serves a peer's request on the exchange connection, and returns the encoded reply.
func (d *Driver) Answer(ctx context.Context, from raft.MemberID, request []byte) []byte {
	return d.calls.serve(ctx, from, request)
}

// Readers returns the leader's table of readers, for package gate, which serves the clients' requests.
func (d *Driver) Readers() rollout.Readers { return d.readers }

// Rollouts returns the gate's access to the progress and checks of running rollouts.
func (d *Driver) Rollouts() rollout.Rollouts { return d.rollouts }
