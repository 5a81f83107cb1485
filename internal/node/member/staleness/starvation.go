package staleness

import (
	"context"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// Staleness doesn't show whether a member can take more clients. A member that uses its whole CPU quota may stay just
// below the threshold, and turn stale at the first few TLS handshakes. So each member also measures how long its
// goroutines wait for a CPU.

// starvedDelay is the wait for a CPU above which a member is starved. A container that exceeds its quota now and then
// waits for less than one period of that quota, which is 100 ms.
const starvedDelay = 200 * time.Millisecond

// IsStarved reports whether the member has lacked CPU within laggingWindow.
func (m *Monitor) IsStarved() bool {
	starvedAt := m.starvedAt.Load()
	return starvedAt != nil && time.Since(*starvedAt) < laggingWindow
}

// runStarvationChecks measures the wait for a CPU until ctx ends.
func (m *Monitor) runStarvationChecks(ctx context.Context) {
	for {
		delay := bounded.UntilAligned(decisionInterval)
		due := time.Now().Add(delay)
		if !bounded.Sleep(ctx, delay) {
			return
		}
		// Go runs a goroutine that a timer has woken before all others, so the timer alone would miss a long queue.
		m.yield()
		if time.Since(due) > starvedDelay {
			m.starvedAt.Store(new(time.Now()))
		}
	}
}
