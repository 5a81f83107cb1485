package configchannel

import (
	"context"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
)

// checkRunner runs a channel's Prometheus checks in the background, one round at a time. So a slow query
// occupies no worker, and delays no other team's checks.
type checkRunner struct {
	mu       sync.Mutex
	running  bool
	finished *decision.Round
}

func (c *checkRunner) last() *decision.Round {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.finished
}

// markPosted records that the leader has r's results. It stores a copy, because a finished round is read-only.
func (c *checkRunner) markPosted(r *decision.Round) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.finished == r {
		posted := *r
		posted.Posted = true
		c.finished = &posted
	}
}

// start begins the round r. It does nothing if a round is running, or if before is no longer the last finished
// round. Otherwise it calls done when r ends, after r.Timeout at the latest.
func (c *checkRunner) start(ctx context.Context, p *prometheus, r, before *decision.Round, done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running || c.finished != before {
		return
	}
	c.running = true
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.Timeout)
		defer cancel()
		answers := make([]decision.QueryResult, len(r.Checks))
		var queries sync.WaitGroup
		for i, check := range r.Checks {
			queries.Go(func() {
				answers[i] = p.runQuery(ctx, check.Query, r.Readers, time.Time{})
				if len(answers[i].Failing) > 0 && !r.Baseline.IsZero() {
					answers[i].FailedBefore = p.runQuery(ctx, check.Query, r.Readers, r.Baseline).Failing
				}
			})
		}
		queries.Wait()
		r.Finish(answers, before)
		c.mu.Lock()
		c.running, c.finished = false, r
		c.mu.Unlock()
		done()
	}()
}
