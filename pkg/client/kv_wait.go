package client

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"
)

// WaitKey returns nil as soon as the key's revision differs from revision, which is 0 for an absent key. Unlike
// Watch, it needs the read permission only for that key. Set o.MinRevision to the revision of your read, so that
// a lagging node doesn't report its older state as a change.
//
// WaitKey asks one endpoint at a time, until ctx ends. After a retryable error, the next call
// starts at another.
func (c *Client) WaitKey(ctx context.Context, namespace, key string, revision uint64, o ReadOptions) error {
	path, err := entryPath(namespace, key)
	if err != nil {
		return err
	}
	poll := call{method: http.MethodGet, path: path, query: url.Values{"wait": {renderWait.String()}},
		header: http.Header{"If-None-Match": {formatETag(revision)}}}
	o.addToQuery(poll.query)
	for {
		endpoint := c.options.Endpoints[c.preferred.Load()]
		next := time.Now().Add(time.Second) // Limit the rate, in case a proxy responds without waiting.
		_, err := c.longPoll(ctx, endpoint, poll)
		// Every response but a value comes back as an *Error, even "not found" and "not modified".
		failure, failed := errors.AsType[*Error](err)
		if !failed { // The node sent a value, so the revision differs. err is nil.
			return err
		}
		absent := failure.Code == CodeNotFound
		if absent && revision != 0 { // The key was deleted.
			return nil
		}
		// Poll again if the key is still absent, or still has the same revision. Anything else is a real failure.
		unchanged := absent || failure.Status == http.StatusNotModified
		if !unchanged {
			if failure.Retryable && ctx.Err() == nil {
				// Make the next call start at another endpoint.
				c.leaveAfterFailure(failure)
			}
			return err
		}
		if !sleep(ctx, time.Until(next)) {
			return &Error{Op: poll.describe(), Outcome: Rejected, Err: ctx.Err()}
		}
	}
}
