package disk

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// A rewrite replaces the log and snapshot files with new ones. It erases purged values (purge.go), and
// moves the data to a new encryption key (encryption.go).

const (
	// The backoff after a failed step of a rewrite doubles between these bounds.
	rewriteBackoffMin = 250 * time.Millisecond
	rewriteBackoffMax = time.Minute
	// trimTimeout limits the wait for the old files to be deleted.
	trimTimeout      = time.Minute
	trimPollInterval = 50 * time.Millisecond
)

// Rewriter rewrites a data directory. Its callers' steps take turns.
type Rewriter struct {
	Log        *badgerlog.Log
	Replicator *replicator.Replicator
	// mu is held during each step of a rewrite.
	mu sync.Mutex
}

// Rewrite replaces this member's log and snapshots with a new segment and a snapshot of the current state. It
// passes each failure to onError, and retries while needed reports true. It returns false if ctx ends first. The
// member serves throughout.
func (r *Rewriter) Rewrite(
	ctx context.Context, running *replica.Replica, needed func() bool, onError func(error),
) bool {
	var pending badgerlog.Rewrite
	startSegment := func() (err error) {
		pending, err = r.Log.BeginRewrite()
		return err
	}
	deleteOldFiles := func() error { return r.finishRewrite(ctx, running, pending) }
	// The last step encrypts the saved states of a forked member with the current key.
	steps := []func() error{startSegment, deleteOldFiles, r.Log.ResealForkBackups}
	for _, step := range steps {
		if !r.retryRewriteStep(ctx, step, needed, onError) {
			return false
		}
	}
	return true
}

// retryRewriteStep repeats step until it succeeds or the rewrite is no longer needed. It returns false if ctx ends.
func (r *Rewriter) retryRewriteStep(
	ctx context.Context, step func() error, needed func() bool, onError func(error),
) bool {
	backoff := bounded.Backoff{Min: rewriteBackoffMin, Max: rewriteBackoffMax}
	for needed() {
		r.mu.Lock()
		err := step()
		r.mu.Unlock()
		if err == nil {
			return true
		}
		if ctx.Err() != nil {
			return false
		}
		onError(err)
		if !backoff.Wait(ctx) {
			return false
		}
	}
	return true
}

// finishRewrite takes a new snapshot, trims the log, and waits until the old files are deleted.
func (r *Rewriter) finishRewrite(ctx context.Context, running *replica.Replica, pending badgerlog.Rewrite) error {
	// Commit an entry first. An idle member may already have a snapshot of its last entry, and would take no new
	// one.
	if _, err := r.Replicator.ProposeInternal(ctx, config.Cleanup{}); err != nil {
		return fmt.Errorf("commit an entry: %w", err)
	}
	index, err := running.TakeSnapshot(ctx)
	if err != nil {
		return fmt.Errorf("take a snapshot: %w", err)
	}
	if err := running.RequestTrim(ctx); err != nil {
		return fmt.Errorf("trim the log: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, trimTimeout)
	defer cancel()
	for {
		err := r.Log.Rewritten(pending, index)
		if err == nil {
			return nil
		}
		if !bounded.Sleep(ctx, trimPollInterval) {
			return fmt.Errorf("remove the old files: %w", err)
		}
	}
}
