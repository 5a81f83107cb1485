package configchannel

import (
	"context"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
)

// checkRunner runs a channel's Prometheus checks in the background, one round at a time. A round is one query
// for each check. So a slow query occupies no reconcile worker, and delays no other channel's checks.
type checkRunner struct {
	mu       sync.Mutex
	running  bool
	finished *decision.Round
}

// last returns the last finished round, or nil.
func (c *checkRunner) last() *decision.Round {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.finished
}

// markPosted records that the store's leader has r's results. It stores a copy, because a finished round is read-only.
func (c *checkRunner) markPosted(r *decision.Round) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.finished == r {
		posted := *r
		posted.Posted = true
		c.finished = &posted
	}
}

// start runs the round r in the background, and calls done when it ends, after r.Timeout at the latest. r builds
// on previous, for example to count failures in a row. So start does nothing if a newer round has finished
// since, or is running.
func (c *checkRunner) start(ctx context.Context, p *prometheus, r, previous *decision.Round, done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running || c.finished != previous {
		return
	}
	c.running = true
	go func() {
		// The round outlives the reconcile that started it.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.Timeout)
		defer cancel()
		answers := make([]decision.QueryResult, len(r.Checks))
		var queries sync.WaitGroup
		for i, check := range r.Checks {
			queries.Go(func() {
				answers[i] = p.runQuery(ctx, check.Query, r.Readers, time.Time{})
				// Repeat a failing query for a time before the rollout, to see whether the failure is new.
				if len(answers[i].Failing) > 0 && !r.Baseline.IsZero() {
					answers[i].FailedBefore = p.runQuery(ctx, check.Query, r.Readers, r.Baseline).Failing
				}
			})
		}
		queries.Wait()
		r.Finish(answers, previous)
		c.mu.Lock()
		c.running, c.finished = false, r
		c.mu.Unlock()
		done()
	}()
}
