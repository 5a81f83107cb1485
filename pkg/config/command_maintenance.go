package config

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// This file holds the commands that maintain history instead of changing keys.

// Purge removes a namespace's history: its replaced and deleted values, and the reasons of its revisions. Like a
// write, it creates a new revision, but it changes no key and no release.
//
// Reads lose that history at once, but each following log entry frees only a part of its memory. On disk, the
// log and older snapshots hold it until the member replaces them; see View.Purged.
type Purge struct {
	Namespace string
}

// Encode checks the purge and returns it as a command.
func (p *Purge) Encode() ([]byte, error) {
	fields := logcmd.Purge{Namespace: p.Namespace}
	if err := fields.Check(); err != nil {
		return nil, err
	}
	return logcmd.Encode(logcmd.KindPurge, &fields, 0)
}

// Purged describes the store's last purge, of any namespace. It is zero before the first.
//
// A purge can span several log entries. The field Revision is the revision that it created at its start. Index is
// the log index at which it ended, and is 0 until then. The method Pending reports whether it still runs.
type Purged = mvcc.Purged

// PurgeOf returns an upper bound for the revision of a namespace's last purge. It is 0 if the namespace has lost no
// history, or the store was never purged. The API's purge status uses it to ask whether each member's disk has been
// rewritten up to that revision, so too low a result would report the erasure too early.
//
// The store records only its last purge of any namespace, in Purged.Revision. That is a valid bound, but every
// purge of another namespace raises it. So PurgeOf lowers it using the namespace's remaining history.
func (v *View) PurgeOf(namespace string) uint64 {
	// floor is the namespace's oldest readable revision. History still holds its revisions from retained.First to
	// retained.Last.
	//
	// Suppose that the namespace was last written at 40, and purged at 50. The purge raises the floor to 40 at once,
	// and pruning then drops the revisions up to and including 40.
	floor := v.Floor(namespace)
	retained, hasHistory := v.historyByNamespace.Get(namespace)
	// A purge is itself a revision of its namespace. If history has no such revision left, 50 was pruned too, which raised
	// the floor to at least 50. A floor of 0 means that no history was ever removed.
	if !hasHistory || floor == 0 {
		return min(v.Purged.Revision, floor)
	}
	// All revisions up to the floor are gone, so the oldest remaining one is the purge, 50, or a later one.
	if retained.First > floor {
		return min(v.Purged.Revision, retained.First)
	}
	// Pruning is unfinished, even if First equals the floor: 40 must go too. First may then precede the purge, so
	// only the store's bound is safe.
	return v.Purged.Revision
}

// LastRemoval returns the last revision that may have removed data from a namespace without leaving a copy in its
// history. That happens when history is pruned, or a release, a schema, access rules or a channel's record is
// deleted or replaced. The log and snapshots on disk may hold the old text until a purge at or after that revision,
// so the API's purge status uses the result to determine whether another purge is needed.
func (v *View) LastRemoval(namespace string) uint64 {
	last := v.Floor(namespace)
	retained, ok := v.historyByNamespace.Get(namespace)
	if !ok {
		return last
	}
	releases := v.namespace(namespace).AllReleases()
	for r := range v.journal.From(retained.First) {
		if r.Number > retained.Last {
			break
		}
		// Changes of releases, schemas, access rules and channels are revisions that change no key. So assume
		// that each such revision removed text. The exception is the creation of a release that still exists,
		// which only added text.
		createdHere := func(release *Release) bool { return release.CreateRevision == r.Number }
		if r.Changes == 0 && r.Namespace() == namespace && !slices.ContainsFunc(releases, createdHere) {
			last = max(last, r.Number)
		}
	}
	return last
}

// Purge removes a namespace's history. Result.Current is its new floor (oldest readable revision). After
// success, a snapshot that is taken after a linear read no longer contains that history. It returns the same
// errors as Put. After ErrOutcomeUnknown, call it again.
func (s *Store) Purge(ctx context.Context, p Purge) (Result, error) {
	command, err := p.Encode()
	if err != nil {
		return Result{}, err
	}
	result, err := s.submit(ctx, logcmd.WriteMeta{Namespace: p.Namespace}, command, freesSpace, nil)
	if err != nil {
		return result, fmt.Errorf("purge %s: %w", p.Namespace, err)
	}
	if err := s.finishPurge(ctx); err != nil {
		//nolint:errorlint // The cause would say that nothing was applied.
		return Result{}, fmt.Errorf("purge %s: %w: revision %d began it, and it continues in the background; repeat it to see its end: %v",
			p.Namespace, ErrOutcomeUnknown, result.Revision, err)
	}
	return result, nil
}

// finishPurge proposes no-ops until a purge that has begun is complete. Each log entry prunes only a
// bounded amount of history, so the purge would otherwise have to wait for other entries.
func (s *Store) finishPurge(ctx context.Context) error {
	cleanup, err := Cleanup{}.Encode()
	if err != nil {
		return err
	}
	for s.state.View().Purged.Pending() {
		// A command that frees space is accepted when disks are low.
		if _, err := s.replicator.Propose(ctx, cleanup, bool(freesSpace)); err != nil {
			return err
		}
		if err := s.state.Fault(); err != nil {
			return err
		}
	}
	return nil
}

// Cleanup is a command that changes no key and creates no revision. Like every log entry, it prunes some history and
// drops some expired idempotency records. Its outcome is always OutcomeConflict.
type Cleanup struct{}

// Encode returns a delete whose precondition never holds.
func (Cleanup) Encode() ([]byte, error) {
	return logcmd.Encode(logcmd.KindDelete, &logcmd.Cleanup, 0)
}

// NeedsCleanup reports whether a Cleanup would free memory. idle is the time since the view's last log entry.
func (v *View) NeedsCleanup(idle time.Duration) bool {
	// cleanupMillis is 0 while pruning is unfinished. Otherwise it is the time until the oldest idempotency record
	// expires, or MaxUint64 if there is none.
	return uint64(max(idle.Milliseconds(), 0)) >= v.cleanupMillis
}

// Recover is the command that a forced recovery writes into the log. It moves the revision
// far beyond all lost revisions, so that the store doesn't issue them again. It
// changes no key, and history starts again at the new revision. Clients can't send it.
type Recover struct {
	// TimeMicros is the time of the recovery, in Unix microseconds. The new revision is at
	// least this number.
	TimeMicros uint64
}

// Encode checks the recovery and returns it as a command.
func (r *Recover) Encode() ([]byte, error) {
	fields := logcmd.Recover{TimeMicros: r.TimeMicros}
	if err := fields.Check(); err != nil {
		return nil, err
	}
	return logcmd.Encode(logcmd.KindRecover, &fields, 0)
}
