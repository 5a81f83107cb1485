package client

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"time"
)

// pauseMin is the pause after the endpoints have all failed for the first time.
const pauseMin = 100 * time.Millisecond

// mayRetry reports whether the call may be sent again. A repeatable call may after any
// temporary failure. Another call may only if it was certainly not applied.
func (e *Error) mayRetry(call call) bool {
	if e.Outcome != Rejected {
		return call.repeatable()
	}
	return e.Retryable && !(call.mustExist && errors.Is(e, CodeNotReached))
}

// coversEarlierAttempts reports whether a refusal also holds for the earlier attempts of a
// write with an idempotency key. That is so if the replicated state refused it, because the
// state remembers its answer under the key. Any other refusal is one node's, at one time.
func (e *Error) coversEarlierAttempts() bool {
	return errors.Is(e, ErrChanged) || errors.Is(e, ErrNotFound)
}

// markUnknown makes the outcome unknown, because another copy of the write may have been
// applied.
func (e *Error) markUnknown() {
	if !e.coversEarlierAttempts() {
		e.Outcome, e.Retryable = Unknown, false
	}
}

// preferResponse returns the last failure of a call, unless that got no response and an earlier
// one is a node's. Without a quorum, no_leader says more than a timeout or a refused connection.
// earlier may be nil. ended is the context's error, which the result keeps for errors.Is.
func preferResponse(earlier, last *Error, ended error) *Error {
	if earlier == nil || earlier.Code == "" || last.Status != 0 {
		return last
	}
	response := *earlier // Options.OnRetry may have kept the original.
	response.Err = cmp.Or(ended, response.Err)
	return &response
}

// refusedByProxy reports a redirect or a permanent client error that is not from a
// node, such as a login challenge or a proxy's size limit.
func (e *Error) refusedByProxy() bool {
	switch e.Status {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusSeeOther, http.StatusTemporaryRedirect, http.StatusPermanentRedirect,
		http.StatusUnauthorized, http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusProxyAuthRequired, http.StatusRequestEntityTooLarge:
		return e.Code == ""
	}
	return false
}

// pause returns the wait after a number of failed rounds. It grows with each round, and is at
// least what the node asked for, but at most PauseMax. A random part of up to a quarter is
// added, so that clients that failed together don't retry together.
func (c *Client) pause(round int, asked time.Duration) time.Duration {
	pause := c.options.PauseMax
	if round < 16 {
		pause = min(pause, pauseMin<<round)
	}
	pause = min(max(pause, asked), c.options.PauseMax)
	return pause + rand.N(pause/4+1)
}

// sleep waits, and returns false when the context ended first.
func sleep(ctx context.Context, pause time.Duration) bool {
	timer := time.NewTimer(pause)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// avoid moves the preference to the next endpoint, if this one is preferred.
func (c *Client) avoid(endpoint string) {
	at := c.preferred.Load()
	if c.options.Endpoints[at] == endpoint {
		c.preferred.CompareAndSwap(at, (at+1)%int64(len(c.options.Endpoints)))
	}
}
