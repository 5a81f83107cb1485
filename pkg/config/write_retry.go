package config

import (
	"context"
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/config/internal/logcmd"
)

// A retry with an idempotency key normally gets its first result through the log. But the log may be closed to it,
// for example because the disk has filled up since. A rejection would then deny a write that was applied.

// errRetryUnknown is an ErrOverloaded: nothing was proposed.
var errRetryUnknown = fmt.Errorf("%w: disk or memory is full, and this member couldn't check in time whether "+
	"the write is a retry", ErrOverloaded)

// storedResultOr returns the first result of a write whose retry has failed with failure. If the write is new, it
// returns failure.
func (s *Store) storedResultOr(ctx context.Context, meta logcmd.WriteMeta, failure error) (Result, error) {
	result, found := s.findStoredResult(ctx, meta)
	if !found && endsRetries(failure) {
		// This member may lag behind the one that took the first attempt.
		if err := s.barrier(ctx); err != nil {
			return Result{}, errRetryUnknown
		}
		result, found = s.findStoredResult(ctx, meta)
	}
	if !found {
		return Result{}, failure
	}
	return result, result.Err()
}

// endsRetries reports whether a lack of capacity makes the client give up. After any other lack of capacity it tries
// again, and so gets the first result later.
func endsRetries(failure error) bool {
	clusterLacksDisk := errors.Is(failure, ErrDiskFull) && !errors.Is(failure, ErrMemberDiskFull)
	return clusterLacksDisk || errors.Is(failure, ErrMemoryFull)
}

// findStoredResult looks for a write's result in this member's published state. Like the log, it gives the result
// only to the write's author, and only while the access rules allow the write.
func (s *Store) findStoredResult(ctx context.Context, meta logcmd.WriteMeta) (Result, bool) {
	view := s.state.View()
	authority := authorityOf(ctx)
	result, found := s.state.storedResult(view, meta, authority.Author)
	if !found || s.checkServing(view) != nil || authority.allow(view) != nil {
		return Result{}, false
	}
	return result, true
}
