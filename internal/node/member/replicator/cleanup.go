package replicator

import (
	"context"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
)

// cleanupInterval is how often the leader looks for memory to free.
const cleanupInterval = time.Second

// RunCleanup frees excess history and expired idempotency records until ctx ends. The store frees them only when
// it applies an entry, and an idle store gets no entries. So the leader proposes Cleanup commands, one at a
// time, while there is something to free.
func RunCleanup(
	ctx context.Context,
	state *config.State,
	isLeader func() bool,
	propose func(context.Context, Command) (bool, error),
) {
	var lastIndex uint64
	idleSince := time.Now()
	for bounded.SleepAligned(ctx, cleanupInterval) {
		for isLeader() {
			view := state.View()
			if view.Index != lastIndex {
				lastIndex = view.Index
				idleSince = time.Now()
			}
			// History and records have aged since the last applied entry.
			if !view.NeedsCleanup(time.Since(idleSince)) {
				break
			}
			if _, err := propose(ctx, config.Cleanup{}); err != nil {
				break // The next round retries.
			}
		}
	}
}
