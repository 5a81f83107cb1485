package replica

import (
	"context"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// lockRetryDelay is the time between two attempts to lock a busy loop.
const lockRetryDelay = time.Millisecond

// ReportHashes has members compare hashes that were computed outside Apply, such as the hash of an
// idle state. They have the same effect as the hashes from SelfCheck.
//
// It calls take at most once, and not while a snapshot replaces the state. take must not block, and
// must return no hash of a state from before the state machine's last Restore.
func (r *Replica) ReportHashes(ctx context.Context, take func() []raft.StateHash) {
	// Lock could block forever, because loopMu stays locked after Run.
	for {
		locked := r.loopMu.TryLock()
		if locked {
			break
		}
		select {
		case <-time.After(lockRetryDelay):
		case <-r.done:
			return
		case <-ctx.Done():
			return
		}
	}
	defer endProcessOnPanic()
	// During a restore, the core would attribute a hash of the old state to the new state.
	if r.failure == nil && !r.loop.isReplacingState() {
		// The core may broadcast the hashes or quarantine this member. runPass performs those effects.
		r.loop.forwardSelfCheck(Applied{Hashes: take()})
		r.runPass()
	}
	r.unlockLoop()
}

// isReplacingState reports whether the core has accepted a snapshot that the state machine hasn't restored yet.
func (l *Loop) isReplacingState() bool {
	return l.core.InstallPending() || l.hasUnfinishedRestore()
}
