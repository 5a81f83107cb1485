package node

import (
	"context"
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
)

// A rewrite replaces the log and snapshot files with new ones. It erases purged values (disk_purge.go), and
// moves the data to a new encryption key (disk_encryption.go).

const (
	// The backoff after a failed step of a rewrite doubles between these bounds.
	rewriteBackoffMin = 250 * time.Millisecond
	rewriteBackoffMax = time.Minute
	// trimTimeout limits the wait for the old files to be deleted.
	trimTimeout      = time.Minute
	trimPollInterval = 50 * time.Millisecond
)

// rewrite replaces this member's log and snapshots with a new segment and a snapshot of the current state. It
// passes each failure to onError, and retries while needed reports true. It returns false if ctx ends first. The
// member serves throughout.
func (n *node) rewrite(ctx context.Context, running *replica.Replica, needed func() bool, onError func(error)) bool {
	var pending badgerlog.Rewrite
	startSegment := func() (err error) {
		pending, err = n.log.BeginRewrite()
		return err
	}
	deleteOldFiles := func() error { return n.finishRewrite(ctx, running, pending) }
	// The last step encrypts the saved states of a forked member (see saveFork) with the current key.
	steps := []func() error{startSegment, deleteOldFiles, n.log.ResealForkBackups}
	for _, step := range steps {
		if !n.retryRewriteStep(ctx, step, needed, onError) {
			return false
		}
	}
	return true
}

// retryRewriteStep repeats step until it succeeds or the rewrite is no longer needed. It returns false if ctx ends.
func (n *node) retryRewriteStep(ctx context.Context, step func() error, needed func() bool, onError func(error)) bool {
	backoff := bounded.Backoff{Min: rewriteBackoffMin, Max: rewriteBackoffMax}
	for needed() {
		n.rewriting.Lock()
		err := step()
		n.rewriting.Unlock()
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
func (n *node) finishRewrite(ctx context.Context, running *replica.Replica, pending badgerlog.Rewrite) error {
	// Commit an entry first. An idle member may already have a snapshot of its last entry, and would take no new
	// one.
	if _, err := n.replicator.proposeInternal(ctx, config.Cleanup{}); err != nil {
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
		err := n.log.Rewritten(pending, index)
		if err == nil {
			return nil
		}
		if !bounded.Sleep(ctx, trimPollInterval) {
			return fmt.Errorf("remove the old files: %w", err)
		}
	}
}
