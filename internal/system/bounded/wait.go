package bounded

import (
	"context"
	"time"
)

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}

// SleepAligned waits for the next multiple of period on the clock. It returns false if ctx ends first.
// Background loops use it to wake at the same time, because waking the process costs more than their work.
func SleepAligned(ctx context.Context, period time.Duration) bool {
	return Sleep(ctx, UntilAligned(period))
}

// UntilAligned returns the time that SleepAligned would wait.
func UntilAligned(period time.Duration) time.Duration {
	next := time.Now().Truncate(period).Add(period)
	return min(time.Until(next), period)
}

// A Backoff computes the delays between attempts. They double from Min to Max.
type Backoff struct {
	Min, Max time.Duration
	last     time.Duration
}

// Next returns the next delay.
func (b *Backoff) Next() time.Duration {
	b.last = min(max(2*b.last, b.Min), b.Max)
	return b.last
}

// Wait sleeps for the next delay. It returns false if ctx ends first.
func (b *Backoff) Wait(ctx context.Context) bool { return Sleep(ctx, b.Next()) }
