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

const (
	// The pause after a failed step of a rewrite doubles between these bounds.
	rewritePauseMin = 250 * time.Millisecond
	rewritePauseMax = time.Minute
	// trimTimeout bounds the wait for the old files to go, and trimPoll is its interval.
	trimTimeout = time.Minute
	trimPoll    = 50 * time.Millisecond
)

// rewrite replaces this member's log and snapshots by a new segment and a snapshot of the
// current state. It passes each failure to failed, and retries while needed reports true. It
// returns false if ctx ends first. The member serves throughout.
func (n *node) rewrite(ctx context.Context, running *replica.Replica, needed func() bool, failed func(error)) bool {
	retry := func(step func() error) bool {
		for backoff := (bounded.Backoff{Min: rewritePauseMin, Max: rewritePauseMax}); needed(); {
			n.rewriting.Lock()
			err := step()
			n.rewriting.Unlock()
			if err == nil || ctx.Err() != nil {
				return err == nil
			}
			failed(err)
			if !backoff.Wait(ctx) {
				return false
			}
		}
		return true
	}
	var begun badgerlog.Rewrite
	return retry(func() (err error) { begun, err = n.log.BeginRewrite(); return err }) &&
		retry(func() error { return n.finishRewrite(ctx, running, begun) }) &&
		retry(n.log.ResealForkBackups)
}

func (n *node) finishRewrite(ctx context.Context, running *replica.Replica, begun badgerlog.Rewrite) error {
	// An idle member may already have a snapshot of its last entry, and would take no other.
	if _, err := n.replicator.proposeOwn(ctx, config.Cleanup{}); err != nil {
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
		err := n.log.Rewritten(begun, index)
		if err == nil {
			return nil
		}
		if !bounded.Sleep(ctx, trimPoll) {
			return fmt.Errorf("remove the old files: %w", err)
		}
	}
}
