package config

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
	"github.com/conclave-dev/conclave/pkg/config/internal/mvcc"
)

// This file holds the commands that maintain history instead of changing keys. A namespace's floor is its oldest
// readable revision, and its share is its part of history, from revision First to Last.

// Purge removes a namespace's history: its replaced and deleted values, and the reasons of
// its revisions. It takes a revision, and changes no key and no release. It needs FloorLevel.
//
// Reads lose that history at once. The state drops it over the next indexes. The log and
// older snapshots hold it until their owner replaces them; see View.Purged.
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

// PurgeOf returns an upper bound for the revision of a namespace's last purge. The bound is at most
// Purged.Revision, and later writes and other namespaces' purges don't keep raising it. It is 0 if the namespace
// has lost no history, or the store was never purged.
func (v *View) PurgeOf(namespace string) uint64 {
	floor := v.Floor(namespace)
	switch share, ok := v.shares.Get(namespace); {
	case !ok || floor == 0:
		return min(v.Purged.Revision, floor)
	// A purge removes all earlier revisions of its namespace, so the oldest remaining one can't precede it.
	case share.First > floor:
		return min(v.Purged.Revision, share.First)
	}
	return v.Purged.Revision
}

// LastRemoval returns the last revision at which a namespace may have lost text that history
// doesn't show: a release, a schema, access rules, a channel's record, or pruned history. The
// files hold that text until a purge at or after that revision.
func (v *View) LastRemoval(namespace string) uint64 {
	last := v.Floor(namespace)
	share, ok := v.shares.Get(namespace)
	if !ok {
		return last
	}
	releases := v.namespace(namespace).AllReleases()
	for r := range v.journal.From(share.First) {
		if r.Number > share.Last {
			break
		}
		// A revision without key changes may have replaced such text, unless it created a release that still
		// exists.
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
	// Each log entry prunes only a bounded amount, so propose no-ops until the purge is complete.
	cleanup, err := Cleanup{}.Encode()
	for err == nil && s.state.View().Purged.Pending() {
		// true marks the command as freeing space, so that it is accepted when disks are low.
		if _, err = s.replicator.Propose(ctx, cleanup, true); err == nil {
			err = s.state.Fault()
		}
	}
	if err != nil {
		//nolint:errorlint // The cause would say that nothing was applied.
		return Result{}, fmt.Errorf("purge %s: %w: revision %d began it, and it continues in the background; repeat it to see its end: %v",
			p.Namespace, ErrOutcomeUnknown, result.Revision, err)
	}
	return result, nil
}

// Cleanup is a command that changes no key and takes no revision. Like every log
// entry, it prunes some history and drops some expired idempotency records. Its
// outcome is always OutcomeConflict.
type Cleanup struct{}

// Encode returns a delete whose precondition never holds. All releases apply it in the same way.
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
