package login

import (
	"context"
	"fmt"
	"time"

	"github.com/gofrs/flock"
)

const (
	// lockTimeout limits the wait for the lock. It exceeds the longest token refresh.
	lockTimeout       = 30 * time.Second
	lockRetryInterval = 20 * time.Millisecond
)

// lock takes an exclusive lock on a file. The system releases it if the process dies.
func lock(ctx context.Context, path string) (unlock func(), _ error) {
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	file := flock.New(path)
	_, err := file.TryLockContext(ctx, lockRetryInterval)
	if err != nil && ctx.Err() != nil {
		err = fmt.Errorf("another conclave command holds it; let that end, and try again: %w", err)
	}
	if err != nil {
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return func() { _ = file.Unlock() }, nil
}
