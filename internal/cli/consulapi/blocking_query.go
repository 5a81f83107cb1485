package consulapi

import (
	"context"
	"errors"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file serves Consul's blocking queries. The client sends the X-Consul-Index of its last reply, and the
// request waits until the result changes or its time is up. An index is a store revision plus one.

const (
	// replayMax is the number of revisions that a blocking query searches for a deletion.
	replayMax = 10_000
	// unverifiedWait limits the wait if the client's index is too old for history to show whether a key was
	// deleted since. Answering at once would make a client that resends such an index poll in a tight loop.
	unverifiedWait = 5 * time.Second
)

// get serves a read, which blocks if it has an index.
func (a *Adapter) get(ctx context.Context, q *request) (*reply, error) {
	// With --channel, read its stable release, unless the path names a release itself, or can match no key.
	canMatchKeys := q.isList || !q.isFolder()
	if a.options.Channel != "" && q.release == "" && canMatchKeys {
		return a.getStable(ctx, q)
	}
	found, err := a.readAtLeast(ctx, q, q.clientRevision())
	if err != nil {
		return nil, err
	}
	if q.index == 0 {
		return found.reply(q, found.index(q)), nil
	}
	return a.serveBlockingQuery(ctx, q, found)
}

// clientRevision returns the store revision of the client's last reply, or 0 if the request has no index.
func (q *request) clientRevision() uint64 {
	if q.index == 0 {
		return 0
	}
	return q.index - 1
}

// readAtLeast reads at the request's consistency. It repeats a stale read as a linearizable read if the member
// lags behind revision or lacks the release. Only a linearizable read proves that a release is missing.
func (a *Adapter) readAtLeast(ctx context.Context, q *request, revision uint64) (*snapshot, error) {
	if q.stale {
		found, err := a.read(ctx, q, client.ReadOptions{Consistency: client.Local})
		lags := errors.Is(err, client.CodeNoRelease) || (err == nil && found.meta.Revision < revision)
		if !lags {
			return found, err
		}
	}
	return a.read(ctx, q, client.ReadOptions{})
}

// index returns the reply's X-Consul-Index. That is a single key's own index if it is newer than the client's
// index. Otherwise it is the store's index (meta.Revision is the store's revision), because a deletion
// changes the result without leaving a newer key.
func (s *snapshot) index(q *request) uint64 {
	if !q.isList && s.newestKeyRevision != 0 && s.newestKeyRevision >= q.index {
		return s.newestKeyRevision + 1
	}
	return s.meta.Revision + 1
}

// serveBlockingQuery responds when the keys differ from their state at the client's revision. found is a linearizable
// read of them. It shows a later write as a newer key, but only the store's history shows a later deletion.
//
// Each round of the loop waits, and then reads the keys again. Only a failed wait leads to another round.
func (a *Adapter) serveBlockingQuery(ctx context.Context, q *request, found *snapshot) (*reply, error) {
	clientRevision := q.clientRevision()
	// canFindDeletions is cleared if the history since clientRevision is too long or has been pruned.
	canFindDeletions := true

	for found.looksUnchangedSince(clientRevision) {
		storeRevision := found.meta.Revision
		var waitFrom uint64
		switch {
		case found.rulesOutDeletion(q):
			waitFrom = storeRevision
		case canFindDeletions && storeRevision-clientRevision <= replayMax:
			// Start in the past, so that the wait also finds the deletions since the client's last reply.
			waitFrom = clientRevision
		default:
			// A deletion can't be ruled out. Wait briefly for a new change, and then answer with the store's
			// index, so that the client takes the reply as new.
			waitFrom = storeRevision
			canFindDeletions = false
			q.limitWait(unverifiedWait)
		}

		found.body = nil // Don't hold the values during the wait.
		waitErr := a.waitWithinLimits(ctx, q, func(ctx context.Context) error {
			return a.awaitChange(ctx, q, found, waitFrom)
		})
		if endsRequest(waitErr) {
			return nil, waitErr
		}
		if waitErr == nil {
			return a.replyWithChange(ctx, q)
		}

		// After a timeout or failure, the request's own consistency is enough. This read also moves to another
		// member or loads a rotated token, if needed.
		var err error
		found, err = a.readAtLeast(ctx, q, storeRevision)
		if err != nil {
			return nil, err
		}
		if errors.Is(waitErr, errTimeout) {
			if canFindDeletions && found.looksUnchangedSince(clientRevision) {
				return found.reply(q, q.index), nil // Nothing has changed, so the client keeps its index.
			}
			break
		}
		if errors.Is(waitErr, client.CodePruned) {
			canFindDeletions = false
		}
	}
	return found.reply(q, found.index(q)), nil
}

// replyWithChange answers a query whose wait has seen a change. It reads linearizably, even with ?stale, so that
// the reply includes that change.
func (a *Adapter) replyWithChange(ctx context.Context, q *request) (*reply, error) {
	found, err := a.read(ctx, q, client.ReadOptions{})
	if err != nil {
		return nil, err
	}
	return found.reply(q, found.index(q)), nil
}

// looksUnchangedSince reports whether the store has reached a revision, and no key of the snapshot is newer. A key
// may still have been deleted since.
func (s *snapshot) looksUnchangedSince(revision uint64) bool {
	return s.meta.Revision >= revision && s.newestKeyRevision <= revision
}

// rulesOutDeletion reports whether the snapshot alone shows that the client has missed no deletion.
func (s *snapshot) rulesOutDeletion(q *request) bool {
	isExistingKey := !q.isList && s.newestKeyRevision != 0
	clientHasThisVersion := isExistingKey && s.newestKeyRevision == q.clientRevision()
	return s.immutable || clientHasThisVersion
}

// limitWait makes the request's deadline at most limit from now.
func (q *request) limitWait(limit time.Duration) {
	if soon := time.Now().Add(limit); soon.Before(q.deadline) {
		q.deadline = soon
	}
}
