package consulapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file serves Consul's blocking queries. The client sends the X-Consul-Index of its last reply, and the
// request waits until the result changes or its time is up. An index is a store revision plus one.

const (
	// waitingMax limits the blocking queries that wait at the same time.
	waitingMax = 4096
	// replayMax is the number of revisions that a blocking query searches for a deletion.
	replayMax = 10_000
	// unverifiedWait limits the wait if the client's index is too old for history to show whether a key was
	// deleted since. Answering at once would make a client that resends such an index poll in a tight loop.
	unverifiedWait = 5 * time.Second
	// retryDelay is the delay after a failed wait.
	retryDelay = 250 * time.Millisecond
	// watchMax is how long a watch lasts before the prefix is read again.
	watchMax = 30 * time.Second
	// failedPollsMax is the number of failed polls after which a request with ?stale assumes a lost quorum.
	failedPollsMax = 2
)

var (
	errTooManyWaiting = refuse(http.StatusTooManyRequests,
		"%d requests are waiting already; watch one prefix instead of many keys, or add an adapter",
		waitingMax)
	errStopping   = refuse(http.StatusServiceUnavailable, "the adapter is stopping; retry")
	errTimeout    = errors.New("the wait timed out")
	errWatchEnded = errors.New("the watch reached its maximum age")
)

// get serves a read, which blocks if it has an index.
func (a *Adapter) get(ctx context.Context, q *request) (*reply, error) {
	// With --channel, read its stable release, unless the path names a release itself, or can match no key.
	if a.options.Channel != "" && q.release == "" && (q.isList || !q.isFolder()) {
		return a.getStable(ctx, q)
	}
	// The read must be at least as new as the client's last reply. An index of 0 means that there was none.
	found, err := a.readAtLeast(ctx, q, max(q.index, 1)-1)
	if err != nil {
		return nil, err
	}
	if q.index == 0 {
		return found.reply(q, found.index(q)), nil
	}
	return a.serveBlockingQuery(ctx, q, found)
}

// readAtLeast reads at the request's consistency. It repeats a stale read as a linearizable read if the member
// lags behind revision or lacks the release. Only a linearizable read proves that a release is missing.
func (a *Adapter) readAtLeast(ctx context.Context, q *request, revision uint64) (*snapshot, error) {
	if q.stale {
		found, err := a.read(ctx, q, client.ReadOptions{Consistency: client.Local})
		if lags := errors.Is(err, client.CodeNoRelease) || (err == nil && found.standing.Revision < revision); !lags {
			return found, err
		}
	}
	return a.read(ctx, q, client.ReadOptions{})
}

// index returns the reply's X-Consul-Index. That is a single key's own index if it is newer than the client's
// index. Otherwise it is the store's index (standing.Revision is the store's revision), because a deletion
// changes the result without leaving a newer key.
func (s *snapshot) index(q *request) uint64 {
	if !q.isList && s.newestRevision != 0 && s.newestRevision >= q.index {
		return s.newestRevision + 1
	}
	return s.standing.Revision + 1
}

// serveBlockingQuery responds when the keys differ from their state at the client's revision. found is a fresh
// read of them. It shows a later write as a newer key, but only the store's history shows a later deletion.
func (a *Adapter) serveBlockingQuery(ctx context.Context, q *request, found *snapshot) (*reply, error) {
	// canFindDeletions is cleared if the history since clientRevision is too long or has been pruned.
	clientRevision, canFindDeletions := q.index-1, true
	// Answer at once if a key is newer than the client's revision, or if the store is behind that revision.
	for clientRevision <= found.standing.Revision && found.newestRevision <= clientRevision {
		before, waitFrom := found, clientRevision
		// Normally the wait starts at the client's revision, so that it also finds the deletions since then.
		if found.immutable || (!q.isList && found.newestRevision == clientRevision && clientRevision != 0) {
			// No deletion can have been missed: the result can't change, or the client has this very version of
			// the key.
			waitFrom = found.standing.Revision
		} else if !canFindDeletions || found.standing.Revision-clientRevision > replayMax {
			// A deletion can't be ruled out. Wait briefly for a new change, and then answer with the store's
			// index, so that the client takes the reply as new.
			waitFrom, canFindDeletions = found.standing.Revision, false
			if soon := time.Now().Add(unverifiedWait); soon.Before(q.deadline) {
				q.deadline = soon
			}
		}
		before.body = nil // Don't hold the values during the wait.
		waitErr := a.wait(ctx, q, func(ctx context.Context) error { return a.awaitChange(ctx, q, before, waitFrom) })
		if _, refused := errors.AsType[*httpError](waitErr); refused {
			return nil, waitErr
		}
		// After a change, read linearizably, so that the reply includes it. After a timeout or failure, the
		// request's own consistency is enough. That read also moves to another member or loads a rotated token,
		// if needed.
		var err error
		if waitErr == nil {
			found, err = a.read(ctx, q, client.ReadOptions{})
		} else {
			found, err = a.readAtLeast(ctx, q, before.standing.Revision)
		}
		if err != nil {
			return nil, err
		}
		timedOut := errors.Is(waitErr, errTimeout)
		// Nothing has changed, so the client keeps its index.
		if timedOut && canFindDeletions && found.newestRevision <= clientRevision &&
			clientRevision <= found.standing.Revision {
			return found.reply(q, q.index), nil
		}
		if timedOut || waitErr == nil {
			break
		}
		// The wait failed, so try again, without history if that has been pruned.
		canFindDeletions = canFindDeletions && !errors.Is(waitErr, client.CodePruned)
	}
	return found.reply(q, found.index(q)), nil
}

// wait runs await until the request's deadline, within the limit of waiting requests.
// It returns nil after a change, and errTimeout at the deadline. An *httpError ends the
// request. After any other error, the caller may wait again.
func (a *Adapter) wait(ctx context.Context, q *request, await func(context.Context) error) error {
	defer a.waiting.Add(-1)
	if a.waiting.Add(1) > waitingMax {
		return errTooManyWaiting
	}
	if err := q.setBufferedBytes(0); err != nil { // A waiting request holds no part of the memory budget.
		return err
	}
	waitCtx, cancel := context.WithDeadline(ctx, q.deadline)
	defer cancel()
	defer context.AfterFunc(a.stopping, cancel)()
	err := await(waitCtx)
	if failure, ok := errors.AsType[*client.Error](err); ok && waitCtx.Err() == nil {
		// The caller reads again before its next wait. It can continue without pruned history, and a lasting
		// denial fails that read. So neither error ends the request here.
		recovers := failure.Retryable || failure.Code == client.CodePruned || failure.Code == client.CodeForbidden
		if !recovers || failure.Code == client.CodeTooManyWatchers {
			return toHTTPError(ctx, err)
		}
		select {
		case <-time.After(retryDelay):
		case <-waitCtx.Done():
		}
	}
	switch {
	case ctx.Err() != nil:
		return toHTTPError(ctx, ctx.Err())
	case err == nil:
		return nil
	case a.stopping.Err() != nil:
		return errStopping
	// A timeout tells the caller that nothing has changed, which pruned history can't show.
	case waitCtx.Err() != nil && !errors.Is(err, client.CodePruned):
		return errTimeout
	}
	return err
}

// awaitChange returns nil when the keys have changed after the revision since. No key in found may be newer than
// since.
func (a *Adapter) awaitChange(ctx context.Context, q *request, found *snapshot, since uint64) error {
	switch {
	case found.immutable:
		<-ctx.Done()
		return ctx.Err()
	case q.isList:
		return a.awaitPrefix(ctx, q, since)
	case found.newestRevision == 0 && since != 0 && since < found.standing.Revision:
		// The key is absent. It was deleted if it existed at the client's revision.
		if entries, err := a.readEntries(ctx, q,
			client.ReadOptions{MinRevision: found.standing.Revision, Revision: since}); err != nil || len(entries) > 0 {
			return err
		}
	}
	// Use a long poll, because a watch would need the read permission on a whole prefix.
	return q.pollWithFallback(ctx, found.standing.Revision, func(ctx context.Context, o client.ReadOptions) error {
		return a.store.WaitKey(ctx, q.namespace, q.key, found.newestRevision, o)
	})
}

// awaitPrefix returns nil when a key under the prefix has changed after since. A member of 0.5.0 or older that
// is cut off from the leader keeps its watches open, although it sees no changes. So awaitPrefix returns
// errWatchEnded after watchMax, and the caller's next read moves to another member.
func (a *Adapter) awaitPrefix(ctx context.Context, q *request, since uint64) error {
	ctx, cancel := context.WithTimeout(ctx, watchMax)
	defer cancel()
	// From 0 would mean "from now". The store was empty at revision 0, so any key is a change.
	for event, err := range a.store.Watch(ctx, q.namespace, client.WatchOptions{
		Prefix:  q.key,
		From:    since,
		Initial: since == 0,
	}) {
		if err != nil && ctx.Err() != nil {
			break
		}
		if err != nil || event.Kind == client.EventChange {
			return err
		}
		if err := q.setBufferedBytes(0); err != nil { // Release the memory that this event was charged for.
			return err
		}
	}
	return errWatchEnded
}

// pollWithFallback runs await once, and chooses its consistency. It is normally linearizable, because a
// member that is cut off from the leader would otherwise wait without ever seeing a change.
//
// A request with ?stale must also work without a quorum, where every linearizable poll fails. After
// failedPollsMax failures, it therefore waits for watchMax at any member that has the revision, instead of
// loading the cluster with retries.
func (q *request) pollWithFallback(
	ctx context.Context, revision uint64, await func(context.Context, client.ReadOptions) error,
) error {
	if !q.stale || q.failedPolls < failedPollsMax {
		err := await(ctx, client.ReadOptions{})
		if err != nil {
			q.failedPolls++
		}
		return err
	}
	q.failedPolls = 0
	ctx, cancel := context.WithTimeout(ctx, watchMax)
	defer cancel()
	err := await(ctx, client.ReadOptions{Consistency: client.Session, MinRevision: revision})
	if err != nil && ctx.Err() != nil {
		return errWatchEnded
	}
	return err
}
