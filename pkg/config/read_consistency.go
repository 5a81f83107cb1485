package config

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/internal/contract/input"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// Level is the consistency level of a read.
type Level uint8

const (
	// Linear (linearizable) reads see every write that any member acknowledged before the read began. It is the
	// zero value.
	Linear Level = iota
	// Session reads see at least ReadOptions.MinRevision.
	Session
	// Bounded reads see everything that was acknowledged, anywhere, up to
	// ReadOptions.MaxStaleness before the read began.
	Bounded
	// Local reads see this member's state. They need no other member, and no quorum.
	Local
)

// String returns the level's name in the API.
func (l Level) String() string {
	switch l {
	case Linear:
		return "linear"
	case Session:
		return "session"
	case Bounded:
		return "bounded"
	case Local:
		return "local"
	default:
		return "unknown"
	}
}

// ReadOptions says how fresh a read must be. The zero value is a linear read.
type ReadOptions struct {
	Level Level
	// MinRevision is the revision that a Session read waits for: the highest
	// that the session has seen. Only Session takes it.
	MinRevision uint64
	// MaxStaleness is how old a Bounded read may be when it begins, 0 or more;
	// with 0 it is as fresh as a linear one. Only Bounded takes it.
	MaxStaleness time.Duration
	// Timeout limits how long the read waits. With 0, only the context does. A linear read may
	// wait 10 ms longer. Linear reads with equal timeouts share read barriers.
	Timeout time.Duration
	// At is the revision to read, or 0 for the newest that Level finds. A revision outside
	// history gives ErrPruned or ErrFutureRevision.
	At uint64
	// Release names a release to read instead. At must then be 0 or the release's
	// revision. Errors: ErrNoRelease, and ErrInvalid for keys outside its prefix.
	Release string
	// ReleaseNamespace is the namespace of Release and At. Only Store.View needs it. Without
	// it, every namespace must be readable at At.
	ReleaseNamespace string
	// Hedge is optional. It applies only to a linear read that shares its barrier; see Timeout.
	Hedge Hedge
}

// Hedge lets a server get the result elsewhere while a read barrier is slow. A read whose barrier passes within
// 10 ms never calls it, and so needs no timer.
type Hedge interface {
	// Await returns nil after barrierDone is closed. It may return an error at any time, and must do
	// so when ctx ends. The read then fails with that error.
	Await(ctx context.Context, barrierDone <-chan struct{}) error
}

// withTimeout returns ctx limited by o.Timeout. A timeout of 0 adds no limit.
func (o ReadOptions) withTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if o.Timeout == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, o.Timeout)
}

func (o ReadOptions) check() error {
	if o.Level > Local {
		return input.Invalidf("consistency", "level %d is unknown", o.Level)
	}
	if o.At > model.MaxRevision {
		return input.Invalidf("revision", "%d is above the highest possible revision", o.At)
	}
	if o.MinRevision != 0 && o.Level != Session {
		return input.Invalidf("consistency", "a minimum revision needs session consistency, not %v", o.Level)
	}
	if o.MaxStaleness != 0 && o.Level != Bounded {
		return input.Invalidf("consistency", "a maximum staleness needs bounded consistency, not %v", o.Level)
	}
	if o.MaxStaleness < 0 {
		return input.Invalidf("consistency", "a maximum staleness of %v is negative", o.MaxStaleness)
	}
	if o.Timeout < 0 {
		return input.Invalidf("timeout", "%v is negative", o.Timeout)
	}
	return nil
}

// Standing is the metadata of a read: its revision, consistency level and staleness.
type Standing struct {
	// Revision is the revision that was read.
	Revision uint64
	Level    Level
	// LeaderKnown reports whether this member knew a leader.
	LeaderKnown bool
	// Staleness bounds the age of the result. It is the time since this member started its
	// last successful read barrier, or NeverFresh before the first. Heartbeats don't count,
	// because an isolated leader sends them too.
	Staleness time.Duration
}

// NeverFresh is the Staleness of a member that has passed no read barrier yet.
const NeverFresh time.Duration = -1

// checkSkipped returns a PrunedError for a revision that State.Reopen skipped when a backup was restored. The
// old cluster may have issued it for a write that the backup lacks.
func (v *View) checkSkipped(revision uint64) error {
	return v.journal.CheckSkipped(v.storeFloor, v.Revision, revision)
}

// ErrSessionLost accompanies the PrunedError of a session's minimum revision.
var ErrSessionLost = errors.New("the store was restored or recovered")

// checkSession returns a PrunedError if the restore of a backup or a forced recovery may have lost seen, the
// newest revision that a session has read. Both make the revision jump by at least mvcc.RevisionGap, so the
// store has passed seen even if it lacks that write.
//
// A restore keeps history, which shows the skipped revisions. A recovery starts history again after the jump. So
// seen also counts as lost if it is at least half a jump before v.storeFloor, the start of history.
func (v *View) checkSession(seen uint64) error {
	err := v.checkSkipped(seen)
	if seen != 0 && seen+mvcc.RevisionGap/2 <= v.storeFloor {
		err = &PrunedError{Revision: seen, Oldest: v.storeFloor}
	}
	if err != nil {
		return fmt.Errorf("%w and may have lost revision %d; start a new session without a minimum revision: %w",
			ErrSessionLost, seen, err)
	}
	return nil
}
