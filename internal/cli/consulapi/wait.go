package consulapi

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/conclave-dev/conclave/pkg/client"
)

// This file does the waiting for Consul's blocking queries, such as GET /v1/kv/pay/db/url?index=42&wait=5m. It
// long-polls the store for a key, and watches a prefix. It only finds out that something has changed: the caller
// then reads the keys again for its reply.

const (
	// waitingMax limits the blocking queries that wait at the same time.
	waitingMax = 4096
	// retryDelay is the delay after a failed wait.
	retryDelay = 250 * time.Millisecond
	// watchMax is how long a request with ?stale waits at a member that may be cut off, before it reads again.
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

// waitWithinLimits runs await until the request's deadline, within the limit of waiting requests.
// It returns nil after a change, and errTimeout at the deadline. An *httpError ends the
// request. After any other error, the caller may wait again.
func (a *Adapter) waitWithinLimits(ctx context.Context, q *request, await func(context.Context) error) error {
	waiting := a.waiting.Add(1)
	defer a.waiting.Add(-1)
	if waiting > waitingMax {
		return errTooManyWaiting
	}
	if err := q.setBufferedBytes(0); err != nil { // A waiting request holds no part of the memory budget.
		return err
	}
	waitCtx, cancel := context.WithDeadline(ctx, q.deadline)
	defer cancel()
	unregister := context.AfterFunc(a.stopping, cancel) // A shutdown ends the wait too.
	defer unregister()

	err := await(waitCtx)
	if failure, ok := errors.AsType[*client.Error](err); ok && waitCtx.Err() == nil {
		if !mayWaitAgain(failure) {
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
	// To the caller, a timeout means that nothing has changed, which pruned history can't show.
	case waitCtx.Err() != nil && !errors.Is(err, client.CodePruned):
		return errTimeout
	}
	return err
}

// mayWaitAgain reports whether a request continues after the store has failed its wait.
func mayWaitAgain(failure *client.Error) bool {
	switch failure.Code {
	case client.CodeTooManyWatchers:
		return false
	case client.CodePruned: // The request can continue without history.
		return true
	case client.CodeForbidden: // The request reads again before its next wait, and a lasting denial fails that read.
		return true
	default:
		return failure.Retryable
	}
}

// endsRequest reports whether the error of a wait is a reply for the client.
func endsRequest(waitErr error) bool {
	_, isReply := errors.AsType[*httpError](waitErr)
	return isReply
}

// awaitChange returns nil when the keys have changed after the revision since. No key in found may be newer than
// since.
func (a *Adapter) awaitChange(ctx context.Context, q *request, found *snapshot, since uint64) error {
	if found.immutable {
		<-ctx.Done()
		return ctx.Err()
	}
	if q.isList {
		return a.awaitPrefix(ctx, q, since)
	}

	storeRevision := found.meta.Revision
	isAbsent := found.newestKeyRevision == 0
	if isAbsent && since != 0 && since < storeRevision {
		oldEntries, err := a.readEntries(ctx, q, client.ReadOptions{MinRevision: storeRevision, Revision: since})
		if err != nil {
			return err
		}
		if len(oldEntries) > 0 {
			return nil // The key existed at since, so it has been deleted.
		}
	}
	// Use a long poll, because a watch would need the read permission on a whole prefix.
	return q.pollWithFallback(ctx, storeRevision, func(ctx context.Context, o client.ReadOptions) error {
		return a.store.WaitKey(ctx, q.namespace, q.key, found.newestKeyRevision, o)
	})
}

// awaitPrefix returns nil when a key under the prefix has changed after since.
func (a *Adapter) awaitPrefix(ctx context.Context, q *request, since uint64) error {
	// From 0 would mean "from now". The store was empty at revision 0, so any key is a change.
	options := client.WatchOptions{
		Prefix:  q.key,
		From:    since,
		Initial: since == 0,
	}
	for event, err := range a.store.Watch(ctx, q.namespace, options) {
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
