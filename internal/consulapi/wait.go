package consulapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

const (
	waitingMax = 4096
	// replayMax is the number of revisions that a blocking query searches for a deletion.
	replayMax = 10_000
	// unprovenWait limits a wait on an index that can't be checked. It keeps clients that
	// resend an old index from polling without a pause.
	unprovenWait = 5 * time.Second
	// retryPause separates two waits of one request.
	retryPause = 250 * time.Millisecond
	// watchMax is how long a watch lasts before the prefix is read again.
	watchMax = 30 * time.Second
	// failedPollsMax is the number of failed polls after which a stale request assumes a lost quorum.
	failedPollsMax = 2
)

var (
	errTooManyWaiting = refuse(http.StatusTooManyRequests, "%d requests are waiting already; watch one prefix instead of many keys, or add an adapter", waitingMax)
	errStopping       = refuse(http.StatusServiceUnavailable, "the adapter is stopping; retry")
	errTimeout        = errors.New("the wait timed out")
	errWatchEnded     = errors.New("the watch reached its maximum age")
)

// get serves a read, which blocks if it has an index.
func (a *Adapter) get(ctx context.Context, q *request) (*reply, error) {
	if a.options.Channel != "" && q.release == "" && (q.lists || !q.isFolder()) {
		return a.getStable(ctx, q)
	}
	found, err := a.readFrom(ctx, q, max(q.index, 1)-1)
	if err != nil {
		return nil, err
	}
	if q.index == 0 {
		return found.reply(q, found.index(q)), nil
	}
	return a.block(ctx, q, found)
}

// readFrom reads at the request's consistency, but never from a member that lags behind a revision.
// Only a linearizable read can tell that a release is missing.
func (a *Adapter) readFrom(ctx context.Context, q *request, revision uint64) (*snapshot, error) {
	if q.stale {
		found, err := a.read(ctx, q, client.ReadOptions{Consistency: client.Local})
		if lags := errors.Is(err, client.CodeNoRelease) || err == nil && found.standing.Revision < revision; !lags {
			return found, err
		}
	}
	return a.read(ctx, q, client.ReadOptions{})
}

// index is a single key's own index if that is news to the client, and otherwise the store's.
func (s *snapshot) index(q *request) uint64 {
	if !q.lists && s.newest != 0 && s.newest >= q.index {
		return s.newest + 1
	}
	return s.standing.Revision + 1
}

// block answers when the keys differ from those at revision seen, which the client's
// index stands for. The first rule that applies decides:
//
//  1. The store is behind seen, or a key is newer: answer now.
//  2. The result can't change, or the single key was written at seen: wait from now.
//  3. seen is recent: wait from seen, which also finds deletions.
//  4. Otherwise, as after a restore: wait briefly, then answer with the store's index.
func (a *Adapter) block(ctx context.Context, q *request, found *snapshot) (*reply, error) {
	seen, proven := q.index-1, true
	for seen <= found.standing.Revision && found.newest <= seen {
		before, since := found, seen
		if found.fixed || !q.lists && found.newest == seen && seen != 0 {
			since = found.standing.Revision
		} else if !proven || found.standing.Revision-seen > replayMax {
			since, proven = found.standing.Revision, false
			if soon := time.Now().Add(unprovenWait); soon.Before(q.deadline) {
				q.deadline = soon
			}
		}
		before.body = nil
		ended := a.wait(ctx, q, func(ctx context.Context) error { return a.awaitChange(ctx, q, before, since) })
		if _, refused := errors.AsType[*refusal](ended); refused {
			return nil, ended
		}
		// After a failure, this read moves to another member, loads a rotated token, or fails too.
		var err error
		if ended == nil {
			found, err = a.read(ctx, q, client.ReadOptions{})
		} else {
			found, err = a.readFrom(ctx, q, before.standing.Revision)
		}
		if err != nil {
			return nil, err
		}
		timedOut := errors.Is(ended, errTimeout)
		if timedOut && proven && found.newest <= seen && seen <= found.standing.Revision {
			return found.reply(q, q.index), nil
		}
		if timedOut || ended == nil {
			break
		}
		// After any other failure, the next wait covers the same revisions.
		proven = proven && !errors.Is(ended, client.CodePruned)
	}
	return found.reply(q, found.index(q)), nil
}

// wait runs await until the request's deadline, within the limit of waiting requests.
// It returns nil after a change, and errTimeout at the deadline. A *refusal ends the
// request. After any other error, the caller may wait again.
func (a *Adapter) wait(ctx context.Context, q *request, await func(context.Context) error) error {
	defer a.waiting.Add(-1)
	if a.waiting.Add(1) > waitingMax {
		return errTooManyWaiting
	}
	if err := q.hold(0); err != nil {
		return err
	}
	waiting, cancel := context.WithDeadline(ctx, q.deadline)
	defer cancel()
	defer context.AfterFunc(a.stopping, cancel)()
	err := await(waiting)
	if failure, ok := errors.AsType[*client.Error](err); ok && waiting.Err() == nil {
		recovers := failure.Retryable || failure.Code == client.CodePruned || failure.Code == client.CodeForbidden
		if !recovers || failure.Code == client.CodeTooManyWatchers {
			return explain(ctx, err)
		}
		select {
		case <-time.After(retryPause):
		case <-waiting.Done():
		}
	}
	switch {
	case ctx.Err() != nil:
		return explain(ctx, ctx.Err())
	case err == nil:
		return nil
	case a.stopping.Err() != nil:
		return errStopping
	case waiting.Err() != nil && !errors.Is(err, client.CodePruned):
		return errTimeout
	}
	return err
}

// awaitChange returns nil when the keys have changed after a revision. No key of found is newer.
func (a *Adapter) awaitChange(ctx context.Context, q *request, found *snapshot, since uint64) error {
	switch {
	case found.fixed:
		<-ctx.Done()
		return ctx.Err()
	case q.lists:
		return a.awaitPrefix(ctx, q, since)
	case found.newest == 0 && since != 0 && since < found.standing.Revision:
		// The key is absent. It was deleted if it existed at the client's revision.
		if entries, err := a.readEntries(ctx, q, client.ReadOptions{MinRevision: found.standing.Revision, Revision: since}); err != nil || len(entries) > 0 {
			return err
		}
	}
	// A watch would need the right to read a whole prefix.
	return q.poll(ctx, found.standing.Revision, func(ctx context.Context, o client.ReadOptions) error {
		return a.store.WaitKey(ctx, q.namespace, q.key, found.newest, o)
	})
}

// awaitPrefix watches for at most watchMax, because a member up to 0.5.0 that is cut off from the
// leader keeps sending bookmarks. The caller's next read then moves to another member.
func (a *Adapter) awaitPrefix(ctx context.Context, q *request, since uint64) error {
	ctx, cancel := context.WithTimeout(ctx, watchMax)
	defer cancel()
	// From 0 would mean "from now". The store was empty at revision 0, so any key is a change.
	for event, err := range a.store.Watch(ctx, q.namespace, client.WatchOptions{Prefix: q.key, From: since, Initial: since == 0}) {
		if err != nil && ctx.Err() != nil {
			break
		}
		if err != nil || event.Kind == client.EventChange {
			return err
		}
		if err := q.hold(0); err != nil {
			return err
		}
	}
	return errWatchEnded
}

// poll runs await with linearizable reads, because a member that is cut off would never end a
// weaker wait. A stale request needs no quorum: it survives a failed poll by a local read. After
// repeated failures it waits for watchMax at any member that has the revision, which costs a
// cluster without a quorum less.
func (q *request) poll(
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
