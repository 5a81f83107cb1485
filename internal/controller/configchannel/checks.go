package configchannel

import (
	"context"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/controller/configchannel/decision"
)

// checks runs one round at a time, outside the passes. So a slow query occupies no worker,
// and delays no other team's checks.
type checks struct {
	mu       sync.Mutex
	running  bool
	finished *decision.Round
}

func (c *checks) last() *decision.Round {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.finished
}

func (c *checks) markPosted(r *decision.Round) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.finished == r {
		posted := *r
		posted.Posted = true
		c.finished = &posted
	}
}

// start begins the round that follows before, unless one runs or has finished since. It calls
// done after the round's timeout at the latest.
func (c *checks) start(ctx context.Context, p *prometheus, r, before *decision.Round, done func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running || c.finished != before {
		return
	}
	c.running = true
	go func() {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), r.Timeout)
		defer cancel()
		answers := make([]decision.Answer, len(r.Checks))
		var queries sync.WaitGroup
		for i, check := range r.Checks {
			queries.Go(func() {
				answers[i] = p.ask(ctx, check.Query, r.Readers, time.Time{})
				if len(answers[i].Failing) > 0 && !r.Baseline.IsZero() {
					answers[i].FailedBefore = p.ask(ctx, check.Query, r.Readers, r.Baseline).Failing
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
