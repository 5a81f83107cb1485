package gate

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// catchUpTimeout limits how long a denial waits for newer access rules.
	catchUpTimeout = time.Second
	// catchUpInterval is the least time between two barriers.
	catchUpInterval = 10 * time.Millisecond
	// maxCatchUps limits the waiting requests. Further requests are checked against the local rules.
	maxCatchUps = 256
)

// catchUps runs a read barrier before a request is denied, because this member may lack a new token or rule.
// Any client can send such requests, so the barriers are shared and rate-limited.
type catchUps struct {
	waiting atomic.Int64
	// started is the sequence number of the last barrier that started.
	started atomic.Uint64
	// lock is a mutex that guards the fields below. It is a channel, so that a wait for it can time out.
	lock chan struct{}
	// finished is the sequence number of the last barrier that ended.
	finished uint64
	// next is the earliest start of the next barrier.
	next time.Time
}

// await waits for a read barrier that starts after await was called. It gives up after catchUpTimeout, without a
// leader, or if too many requests are waiting.
func (c *catchUps) await(ctx context.Context, store *config.Store) {
	defer c.waiting.Add(-1)
	if c.waiting.Add(1) > maxCatchUps || !store.LeaderKnown() {
		return
	}
	earlier := c.started.Load()
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	select {
	case c.lock <- struct{}{}:
		defer func() { <-c.lock }()
	case <-ctx.Done():
		return
	}
	// Another request's barrier started after this call began, and has ended. It serves this request too.
	if c.finished > earlier {
		return
	}
	select {
	case <-time.After(time.Until(c.next)):
	case <-ctx.Done():
		return
	}
	c.next = time.Now().Add(catchUpInterval)
	number := c.started.Add(1)
	// A barrier that succeeded or failed counts for all waiting requests. If it ended only because this
	// request's ctx did, the next request in line tries again.
	if store.Refresh(ctx) == nil || ctx.Err() == nil {
		c.finished = number
	}
}

// catchUp loads the cluster's newest rules if it can, once per request.
func (c *Call) catchUp(ctx context.Context) {
	if !c.caughtUp {
		c.caughtUp = true
		c.gate.catchUps.await(ctx, c.gate.store)
		c.identify(c.gate.policy(c.gate.store.Current()))
	}
}
