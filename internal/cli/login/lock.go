package login

import (
	"context"
	"fmt"
	"os"
	"time"
)

const (
	// lockTimeout limits the wait for the lock. It exceeds the longest token refresh.
	lockTimeout       = 30 * time.Second
	lockRetryInterval = 20 * time.Millisecond
)

// lock takes an exclusive lock on a file. The system releases it if the process dies.
func lock(ctx context.Context, path string) (unlock func(), _ error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lockTimeout)
	defer cancel()
	for err == nil {
		var locked bool
		locked, err = tryLock(file)
		if locked {
			return func() { _ = file.Close() }, nil
		}
		select {
		case <-time.After(lockRetryInterval):
		case <-ctx.Done():
			err = fmt.Errorf("another conclave command holds it; let that end, and try again: %w", ctx.Err())
		}
	}
	_ = file.Close()
	return nil, fmt.Errorf("lock %s: %w", path, err)
}
