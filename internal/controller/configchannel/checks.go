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

// markPosted records that the store's leader has the results. It stores a copy, because a finished round is read-only.
func (c *checkRunner) markPosted(round *decision.Round) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.finished == round {
		posted := *round
		posted.Posted = true
		c.finished = &posted
	}
}

// start runs a round in the background, and calls done when it ends, after its Timeout at the latest. It builds
// on previous, for example to count failures in a row. So start does nothing if a newer round has finished
// since, or is running.
func (c *checkRunner) start(ctx context.Context, p *prometheus, round, previous *decision.Round, done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running || c.finished != previous {
		return
	}
	c.running = true
	go func() {
		// The round outlives the reconcile that started it.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), round.Timeout)
		defer cancel()
		round.Finish(p.runRound(ctx, round), previous)
		c.mu.Lock()
		c.running = false
		c.finished = round
		c.mu.Unlock()
		done()
	}()
}

// runRound runs a round's queries concurrently, and returns a result for each check, in order.
func (p *prometheus) runRound(ctx context.Context, round *decision.Round) []decision.QueryResult {
	results := make([]decision.QueryResult, len(round.Checks))
	var queries sync.WaitGroup
	for i, check := range round.Checks {
		queries.Go(func() {
			results[i] = p.runQuery(ctx, check.Query, round.Readers, time.Time{})
			// Repeat a failing query for a time before the rollout, to see whether the failure is new.
			if len(results[i].Failing) > 0 && !round.Baseline.IsZero() {
				results[i].FailedBefore = p.runQuery(ctx, check.Query, round.Readers, round.Baseline).Failing
			}
		})
	}
	queries.Wait()
	return results
}
