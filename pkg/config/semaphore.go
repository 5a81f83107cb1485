package config

import (
	"context"
	"fmt"
	"time"
)

const (
	// MaxSearches is how many searches of a Store run at once. It keeps them from
	// taking the CPUs that consensus needs.
	MaxSearches = 2
	// MaxBulkWrites is how many rollbacks, their dry runs and new releases run at once.
	// Their requests are small, but each may compare tens of thousands of keys, in
	// megabytes of memory, and Apply does nothing else meanwhile.
	MaxBulkWrites = 2
)

var (
	errSearchesBusy   = fmt.Errorf("%w: timed out waiting for other searches; retry", ErrOverloaded)
	errBulkWritesBusy = fmt.Errorf("%w: timed out waiting for other rollbacks and releases; retry", ErrOverloaded)
)

// semaphore limits concurrent calls. The channel holds a token for each running call.
type semaphore chan struct{}

// acquire waits for a permit, and reports whether it got one. It waits for at most half of the time that ctx has
// left. Otherwise, under overload, each write would start just before its deadline, and release its permit while
// its command is still in the log.
func (s semaphore) acquire(ctx context.Context) bool {
	select {
	case s <- struct{}{}:
		return true
	default:
	}
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	select {
	case s <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (s semaphore) release() { <-s }
