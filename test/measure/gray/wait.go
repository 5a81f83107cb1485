//go:build linux

package main

import (
	"context"
	"time"
)

// sleep waits, and reports false if ctx ended first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return ctx.Err() == nil
	case <-ctx.Done():
		return false
	}
}

// every calls f once in each period until ctx ends. A slow call delays the next.
func every(ctx context.Context, period time.Duration, f func()) {
	next := time.Now()
	for sleep(ctx, time.Until(next)) {
		next = time.Now().Add(period)
		f()
	}
}

// await polls a condition, and reports whether it became true within the timeout.
func await(ctx context.Context, timeout time.Duration, condition func() bool) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for !condition() {
		if !sleep(ctx, 300*time.Millisecond) {
			return false
		}
	}
	return true
}
