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

// Purge removes a namespace's history: its replaced and deleted values, and the reasons of
// its revisions. It takes a revision, and changes no key and no release. It needs FloorLevel.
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
// Revision began it, and Index is the log index at which it ended, or 0. The method Pending reports
// whether it still runs.
type Purged = mvcc.Purged

// PurgeOf returns an upper bound for the revision of a namespace's last purge. It is 0 if the namespace has lost
// no history, or the store was never purged.
//
// The store records only its last purge of any namespace, in Purged.Revision. That is a valid bound, but every
// purge of another namespace raises it. So PurgeOf lowers it with what is left of the namespace's history.
func (v *View) PurgeOf(namespace string) uint64 {
	// floor is the namespace's oldest readable revision. History still holds its revisions from retained.First
	// to retained.Last.
	floor := v.Floor(namespace)
	retained, hasHistory := v.historyByNamespace.Get(namespace)
	// A purge is itself a revision of its namespace. If history has no such revision left, any purge was pruned,
	// and so lies at or below the floor. A floor of 0 means that no history was ever removed.
	if !hasHistory || floor == 0 {
		return min(v.Purged.Revision, floor)
	}
	// A purge removes all earlier revisions of its namespace, so the oldest remaining one can't precede it.
	if retained.First > floor {
		return min(v.Purged.Revision, retained.First)
	}
	// The namespace still has revisions up to its floor, so their removal is in progress.
	return v.Purged.Revision
}

// LastRemoval returns the last revision at which a namespace may have lost text that history doesn't show: a
// release, a schema, access rules, a channel's record, or pruned history. The log and snapshots on disk may hold
// that text until a purge at or after that revision.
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

// Cleanup is a command that changes no key and takes no revision. Like every log
// entry, it prunes some history and drops some expired idempotency records. Its
// outcome is always OutcomeConflict.
type Cleanup struct{}

// Encode returns a delete whose precondition never holds. Every version of the program knows deletes, so a
// Cleanup needs no feature level.
func (Cleanup) Encode() ([]byte, error) {
	return logcmd.Encode(logcmd.KindDelete, &logcmd.Cleanup, 0)
}

// NeedsCleanup reports whether a Cleanup would free memory. idle is the time since the view's last log entry.
func (v *View) NeedsCleanup(idle time.Duration) bool {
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
