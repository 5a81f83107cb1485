package transport

import (
	"context"
	"sync"
	"time"
)

// rateLimiter limits the bytes per second of its callers together.
type rateLimiter struct {
	bytesPerSecond int

	mu sync.Mutex
	// nextStart is the earliest time at which more bytes may be sent.
	nextStart time.Time
}

func newRateLimiter(bytesPerSecond int) *rateLimiter {
	return &rateLimiter{bytesPerSecond: bytesPerSecond}
}

// wait reserves time for n bytes, and blocks until they may be sent.
func (r *rateLimiter) wait(ctx context.Context, n int) error {
	r.mu.Lock()
	start := r.nextStart
	if now := time.Now(); start.Before(now) {
		start = now
	}
	r.nextStart = start.Add(time.Duration(float64(n) / float64(r.bytesPerSecond) * float64(time.Second)))
	r.mu.Unlock()
	return sleepUntil(ctx, start)
}

// sleepUntil waits until the given time. It returns an error if ctx ends first.
func sleepUntil(ctx context.Context, at time.Time) error {
	d := time.Until(at)
	if d <= 0 {
		return nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// logLimiter allows one log line each second and counts the rest, so that remote hosts can't flood the log.
type logLimiter struct {
	mu         sync.Mutex
	last       time.Time
	suppressed int
}

// allow reports whether to log a line now. If so, it also returns the number of lines suppressed since the last.
func (l *logLimiter) allow() (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if !l.last.IsZero() && now.Sub(l.last) < time.Second {
		l.suppressed++
		return 0, false
	}
	suppressed = l.suppressed
	l.suppressed = 0
	l.last = now
	return suppressed, true
}
