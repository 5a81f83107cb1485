package main

import (
	"context"
	"fmt"
	"time"
)

// sleep waits for d. It returns false if ctx is done first.
func sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}

// waitFor polls check until it succeeds. Its error includes what, check's last error, and why the wait ended: a
// timeout, an interrupt, or a daemon's exit. hint says where to look, usually a log file.
func waitFor(ctx context.Context, what, hint string, limit time.Duration, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("not within %v", limit))
	defer cancel()
	for {
		err := check(ctx)
		if err == nil {
			return nil
		}
		if !sleep(ctx, 200*time.Millisecond) {
			return fmt.Errorf("%s: %w (last error: %w; see %s)", what, context.Cause(ctx), err, hint)
		}
	}
}
