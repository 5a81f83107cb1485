package replica

import (
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// These errors answer requests. Except for ErrOutcomeUnknown, each means that the proposal has not
// taken effect and never will.
var (
	// ErrNoLeader: no leader accepted the request in time, or this member was removed.
	ErrNoLeader = errors.New("no leader")
	// ErrOverloaded: too many requests wait, or too much of the log is not
	// committed.
	ErrOverloaded = errors.New("overloaded")
	// ErrDiskFull: the leader's disk, or too many members' disks, lack space for the command.
	ErrDiskFull = errors.New("disk full")
	// ErrFollowerDiskFull: this member doesn't lead, and its own disk is full, so it could never apply the command.
	// Another member may take the command. It is an ErrDiskFull.
	ErrFollowerDiskFull = fmt.Errorf("%w on this follower", ErrDiskFull)
	// ErrTooLarge: the command exceeds the limit of one log entry.
	ErrTooLarge = errors.New("command too large")
	// ErrStopping: the replica is closing or has closed.
	ErrStopping = errors.New("replica is stopping")
	// ErrNotCaughtUp: the leader confirmed a read index, but this member did not apply the log up to
	// it in time.
	ErrNotCaughtUp = errors.New("not caught up")
	// ErrParked: this member is quarantined and serves nothing, for example because its state differs from the
	// majority's. raft.ParkCause lists the causes.
	ErrParked = errors.New("parked")
	// ErrOutcomeUnknown: the proposal may have taken effect, or may still.
	ErrOutcomeUnknown = errors.New("outcome unknown")
)

// RefusedError says why a membership change or a leadership transfer was refused. Nothing has
// changed.
type RefusedError struct{ Reason raft.Reason }

func (e *RefusedError) Error() string { return "refused: " + e.Reason.String() }
