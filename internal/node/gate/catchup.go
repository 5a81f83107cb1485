package gate

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// catchUpTimeout is the longest delay of a refusal.
	catchUpTimeout = time.Second
	// catchUpInterval is the least time between two barriers.
	catchUpInterval = 10 * time.Millisecond
	// maxCatchUps requests may wait. Further ones are judged by the local rules.
	maxCatchUps = 256
)

// catchUps shares and paces the read barriers of refused requests, which anybody can send.
type catchUps struct {
	waiting atomic.Int64
	started atomic.Uint64
	// lock guards the fields below.
	lock     chan struct{}
	finished uint64
	next     time.Time
}

// await returns after a barrier that started after the call, or when it gives up.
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
	// If only this request gave up, the next one in line tries again.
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
