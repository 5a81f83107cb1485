package client

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"
)

// backoffMin is the backoff after all endpoints have failed for the first time.
const backoffMin = 100 * time.Millisecond

// mayRetry reports whether the call may be sent again. A repeatable call may be retried after any temporary
// failure, and any other call only if it was certainly not applied.
func (e *Error) mayRetry(call call) bool {
	if e.Outcome != Rejected {
		return call.repeatable()
	}
	// CodeNotReached means that the store hasn't reached the requested revision, which waiting normally fixes.
	// But if the caller meant an existing revision, a retry could find an unrelated later write under that
	// number.
	return e.Retryable && !(call.revisionMustExist && errors.Is(e, CodeNotReached))
}

// coversEarlierAttempts reports whether a rejection also applies to the earlier attempts of a write with an
// idempotency key. That is true if the state machine rejected the write, because it stores the result under the
// key. Any other rejection describes only one attempt at one node.
func (e *Error) coversEarlierAttempts() bool {
	return errors.Is(e, ErrChanged) || errors.Is(e, ErrNotFound)
}

// markUnknown makes the outcome Unknown, because another copy of the write may have been applied. It does
// nothing if the error covers those copies too.
func (e *Error) markUnknown() {
	if !e.coversEarlierAttempts() {
		e.Outcome, e.Retryable = Unknown, false
	}
}

// preferResponse returns the more informative of two failures: earlier if a node sent it and last got no
// response, and otherwise last. Without a quorum, no_leader says more than a timeout or a refused connection.
// earlier may be nil. ctxErr is the context's error, which the result keeps for errors.Is.
func preferResponse(earlier, last *Error, ctxErr error) *Error {
	if earlier == nil || earlier.Code == "" || last.Status != 0 {
		return last
	}
	response := *earlier // Options.OnRetry may have kept the original.
	response.Err = cmp.Or(ctxErr, response.Err)
	return &response
}

// refusedByProxy reports a redirect or a permanent client error that is not from a
// node, such as a login challenge or a proxy's size limit.
func (e *Error) refusedByProxy() bool {
	switch e.Status {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther,
		http.StatusTemporaryRedirect, http.StatusPermanentRedirect,
		http.StatusUnauthorized, http.StatusForbidden, http.StatusMethodNotAllowed,
		http.StatusProxyAuthRequired, http.StatusRequestEntityTooLarge:
		return e.Code == ""
	}
	return false
}

// backoff returns the delay after a number of failed rounds. It doubles with each round, and is at least the
// delay that the node requested, but at most PauseMax. Jitter of up to 25% is then added, so that clients that
// failed together don't retry together.
func (c *Client) backoff(round int, requested time.Duration) time.Duration {
	delay := c.options.PauseMax
	// The bound keeps the shift from overflowing.
	if round < 16 {
		delay = min(delay, backoffMin<<round)
	}
	delay = min(max(delay, requested), c.options.PauseMax)
	return delay + rand.N(delay/4+1)
}

// sleep waits for a duration. It returns false if the context ended first.
func sleep(ctx context.Context, delay time.Duration) bool {
	timer := time.NewTimer(delay)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// avoid makes the next endpoint the preferred one, if the given endpoint is preferred now.
func (c *Client) avoid(endpoint string) {
	index := c.preferred.Load()
	if c.options.Endpoints[index] == endpoint {
		c.preferred.CompareAndSwap(index, (index+1)%int64(len(c.options.Endpoints)))
	}
}
