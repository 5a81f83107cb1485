package node

import (
	"context"
	"time"

	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/pkg/config"
)

// cleanupInterval is how often the leader looks for memory to free.
const cleanupInterval = time.Second

// cleanUp frees surplus history and expired idempotent answers until ctx ends. Only
// log entries free them, and an idle store has none. So the leader proposes
// entries, one at a time, while there is something to free.
func cleanUp(ctx context.Context, state *config.State, leads func() bool, propose func(context.Context, ownCommand) (bool, error)) {
	index, since := uint64(0), time.Now()
	due := func() bool {
		view := state.View()
		if view.Index != index {
			index, since = view.Index, time.Now()
		}
		return view.NeedsCleanup(time.Since(since))
	}
	for bounded.SleepAligned(ctx, cleanupInterval) {
		for leads() && due() {
			if _, err := propose(ctx, config.Cleanup{}); err != nil {
				break // The next round retries.
			}
		}
	}
}
