package repository

import (
	"context"
	"time"
)

const (
	// maxAttempts limits the attempts of each storage request, and of reading a saved backup back.
	maxAttempts = 5
	// initialBackoff is the delay before the first retry. It doubles after each attempt.
	initialBackoff = 100 * time.Millisecond
)

// retry calls try until it succeeds or fails with an error that isn't temporary, at most maxAttempts times.
func retry(ctx context.Context, try func() error, temporary func(error) bool) error {
	for attempt := 1; ; attempt++ {
		err := try()
		if err == nil || attempt == maxAttempts || !temporary(err) {
			return err
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(initialBackoff << (attempt - 1)):
		}
	}
}
