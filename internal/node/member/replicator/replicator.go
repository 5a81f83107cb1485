package replicator

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
	"github.com/conclave-dev/conclave/internal/node/member/pause"
	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// Tick is the unit in which timeouts are counted.
const Tick = 10 * time.Millisecond

// Replicator implements config.Replicator on top of the Raft replica, which is nil until the node has found its
// cluster.
type Replicator struct {
	Replica atomic.Pointer[replica.Replica]
	// Self is set before the replica.
	Self *raft.Member
	// DataDirDeleted is set by disk.GuardedLog while the data directory is missing. Propose then refuses writes.
	DataDirDeleted atomic.Bool
	// SavingSince is set by disk.GuardedLog to the start of the running log write, or to nil.
	SavingSince atomic.Pointer[time.Time]
}

// Parked reports whether the replica is parked: quarantined, because its state can't be trusted.
func (r *Replicator) Parked() bool {
	running := r.Replica.Load()
	return running != nil && running.Parked() != raft.ParkNone
}

// RequireCluster returns the replica. If the node isn't in a cluster yet, it returns ErrNoLeader at once,
// because there is no leader to wait for.
func (r *Replicator) RequireCluster() (*replica.Replica, error) {
	running := r.Replica.Load()
	if running == nil {
		return nil, fmt.Errorf("%w: this node has no cluster yet", config.ErrNoLeader)
	}
	if len(running.Membership().Membership.Members) == 0 {
		return nil, fmt.Errorf("%w: this node waits to be added to the cluster", config.ErrNoLeader)
	}
	return running, nil
}

// Propose implements config.Replicator. It returns a command's result once this member has applied it.
// freesSpace marks a command, such as a delete, that is accepted even when disk space is low.
// It refuses a client's write that may have waited through a pause of this process.
func (r *Replicator) Propose(ctx context.Context, command []byte, freesSpace bool) (config.Result, error) {
	running, err := r.RequireCluster()
	if err != nil {
		return config.Result{}, err
	}
	if r.DataDirDeleted.Load() {
		return config.Result{}, ErrDataDirDeleted
	}
	mayHaveWaited := func() bool { return pause.MayHaveWaited(ctx) }
	if mayHaveWaited() {
		return config.Result{}, errPaused
	}
	// The pause may also begin while the replica holds the command, and waits for a leader.
	proposal := replica.Proposed{Data: command, FreesSpace: freesSpace, IsOutdated: mayHaveWaited}
	result, _, err := running.ProposeWith(ctx, proposal)
	if errors.Is(err, replica.ErrOverloaded) && mayHaveWaited() {
		return config.Result{}, errPaused
	}
	if err != nil {
		return config.Result{}, toStoreError(err)
	}
	applied, ok := result.(config.Result)
	if !ok {
		return config.Result{}, fmt.Errorf("%w: the state machine answered with a %T", config.ErrOutcomeUnknown, result)
	}
	return applied, nil
}

// ReadBarrier implements config.Replicator.
func (r *Replicator) ReadBarrier(ctx context.Context) error {
	running, err := r.RequireCluster()
	if err != nil {
		return err
	}
	_, err = running.ReadBarrier(ctx)
	return toStoreError(err)
}

// Leader implements config.Replicator.
func (r *Replicator) Leader() (name string, known bool) {
	running := r.Replica.Load()
	if running == nil {
		return "", false
	}
	leader := running.Leader()
	if leader == raft.NoMember {
		return "", false
	}
	at := running.Membership()
	member, ok := at.Membership.Member(leader)
	if !ok {
		return leader.String(), true
	}
	return member.Name, true
}

// errPaused rejects a write that may have waited while the process was suspended.
var errPaused = &problem.Error{
	Kind: problem.Paused,
	Detail: "this member's process has just been paused. " +
		"It refuses writes for 5 s, because an old request could undo a newer write. Retry, here or at another member",
	Err: config.ErrOverloaded,
}

// errMemberDiskFull rejects a write at a follower that could never apply it.
var errMemberDiskFull = fmt.Errorf("%w: it has less than 242 MiB or 64 inodes free, so it couldn't learn the result of the write. "+
	"Retry at another member, and enlarge this member's volume. If all members refuse, enlarge all volumes",
	config.ErrMemberDiskFull)

// errDiskFull names the limit and the remedy. The full volume may be another member's.
var errDiskFull = fmt.Errorf("%w: a write needs 306 MiB plus the size of a snapshot free on the leader's volume, "+
	"and 242 MiB and 64 inodes on a majority of volumes (a delete needs only the majority); %s",
	config.ErrDiskFull, remedy.FreeDisk)

// toStoreError converts an error of the replica to the store's equivalent. It returns other errors unchanged.
func toStoreError(err error) error {
	for _, pair := range []struct{ from, to error }{
		{replica.ErrNoLeader, config.ErrNoLeader},
		{replica.ErrOverloaded, config.ErrOverloaded},
		{replica.ErrTooLarge, config.ErrTooLarge},
		{replica.ErrFollowerDiskFull, errMemberDiskFull}, // It is also an ErrDiskFull, so it must come first.
		{replica.ErrDiskFull, errDiskFull},
		{replica.ErrStopping, config.ErrStopping},
		{replica.ErrParked, config.ErrParked},
		{replica.ErrNotCaughtUp, config.ErrNotCaughtUp},
		{replica.ErrOutcomeUnknown, config.ErrOutcomeUnknown},
	} {
		if errors.Is(err, pair.from) {
			return pair.to
		}
	}
	return err
}

// Members returns the voters and learners of the active configuration.
func (r *Replicator) Members() []raft.Member {
	if running := r.Replica.Load(); running != nil {
		return running.Membership().Membership.Members
	}
	return nil
}

// IsLeader reports whether this member leads.
func (r *Replicator) IsLeader() bool {
	running := r.Replica.Load()
	return running != nil && running.Leader() == r.Self.ID
}

// CheckParked returns an error while the replica is parked, and so must serve nothing from its state.
func (r *Replicator) CheckParked() error {
	running := r.Replica.Load()
	if running == nil {
		return nil
	}
	if cause := running.Parked(); cause != raft.ParkNone {
		return fmt.Errorf("%w: %s", config.ErrParked, cause)
	}
	return nil
}

// ProposeInternal proposes a command on the node's own behalf, even if disk space is low or the store isn't set
// up. If the command's condition fails, it returns false and no error.
func (r *Replicator) ProposeInternal(ctx context.Context, c Command) (applied bool, err error) {
	command, err := c.Encode()
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(ctx, WriteTimeout)
	defer cancel()
	const freesSpace = true
	result, err := r.Propose(ctx, command, freesSpace)
	if err != nil {
		return false, err
	}
	if errors.Is(result.Err(), config.ErrConflict) {
		return false, nil
	}
	return result.Outcome == config.OutcomeApplied, result.Err()
}
