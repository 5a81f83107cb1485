package staleness

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/bubble"
)

// fleetClient uses one connection. It returns true when the member sends it away, and false when ctx ends.
type fleetClient func(ctx context.Context, signal *Signal) bool

// waitingClient acts like a watch or a long poll.
func waitingClient(ctx context.Context, signal *Signal) bool {
	signal.TakeCloseTurn(ctx) // The HTTP handler calls it for every request.
	var departure Departure
	for {
		departure.Update(signal, time.Second)
		select {
		case <-departure.PhaseChanged():
		case <-departure.Due():
			return true
		case <-ctx.Done():
			return false
		}
	}
}

// pollingClient sends a plain request each second.
func pollingClient(ctx context.Context, signal *Signal) bool {
	for ctx.Err() == nil {
		time.Sleep(time.Second)
		if signal.TakeCloseTurn(ctx) {
			return true
		}
	}
	return false
}

func TestFleetLeavesCutOffMember(t *testing.T) {
	for name, c := range map[string]struct {
		client fleetClient
		// The load balancer returns one in every readyMembers reconnects to the cut-off member.
		fleet, readyMembers, maxStaying int64
	}{
		"900 watches":       {waitingClient, 900, 3, 0},
		"6,000 watches":     {waitingClient, 6000, 3, 0},
		"one other member":  {waitingClient, 2000, 2, 0},
		"plain connections": {pollingClient, 2000, 3, 0},
		"a lost quorum":     {waitingClient, 4000, 1, 4000},
	} {
		bubble.Test(t, func(t *testing.T) {
			monitor, member := startMonitor(t)
			ctx, cancel := context.WithTimeout(t.Context(), 105*time.Second)
			defer cancel()
			var reconnects, staying atomic.Int64
			var clients sync.WaitGroup
			for range c.fleet {
				clients.Go(func() {
					for c.client(ConnContext(ctx, nil), monitor.Signal()) {
						if reconnects.Add(1)%c.readyMembers != 0 {
							return
						}
					}
					staying.Add(1)
				})
			}
			member.peerReply.Store(nil)
			member.cutOff.Store(true)
			clients.Wait()
			<-ctx.Done()
			phase := monitor.Signal().Phase()
			if staying.Load() > c.maxStaying || phase != QuorumLost {
				t.Errorf("%s: %d clients stay in phase %d, want at most %d in QuorumLost",
					name, staying.Load(), phase, c.maxStaying)
			}
		})
	}
}
