package staleness

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func countDue(departures []Departure) int {
	count := 0
	for i := range departures {
		select {
		case <-departures[i].Due():
			count++
		default:
		}
	}
	return count
}

func TestDepartureLimitsRateAndDelay(t *testing.T) {
	for _, c := range []struct{ fleet, maxInTwoSeconds int }{
		{fleet: 200, maxInTwoSeconds: 200},
		{fleet: 3000, maxInTwoSeconds: 201},
		{fleet: 12000, maxInTwoSeconds: 1200},
	} {
		bubble.Test(t, func(t *testing.T) {
			signal := NewSignal()
			signal.Set(Stale)
			departures := make([]Departure, c.fleet)
			for i := range departures {
				departures[i].Update(signal, 0)
			}
			time.Sleep(2 * time.Second)
			first := countDue(departures)
			if first < 200 || first > c.maxInTwoSeconds {
				t.Errorf("%d of %d clients left in 2 s, want 200 to %d", first, c.fleet, c.maxInTwoSeconds)
			}
			time.Sleep(28 * time.Second)
			if all := first + countDue(departures); all != c.fleet {
				t.Errorf("%d of %d clients left in 30 s, want all", all, c.fleet)
			}
		})
	}
}

// pollAll sends a request on each connection, and returns those that stay open.
func pollAll(signal *Signal, connections []context.Context) []context.Context {
	return slices.DeleteFunc(connections, signal.TakeCloseTurn)
}

func TestTakeCloseTurnPacesConnections(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		signal := NewSignal()
		var open []context.Context
		for range 5000 {
			open = append(open, ConnContext(t.Context(), nil))
		}
		wantOpen := func(when string, least, most int) {
			t.Helper()
			open = pollAll(signal, open)
			if len(open) < least || len(open) > most {
				t.Errorf("%s: %d connections stay open, want %d to %d", when, len(open), least, most)
			}
		}
		for _, phase := range []Phase{Current, Waiting, Holding} {
			signal.Set(phase)
			wantOpen("while the member keeps its clients", 5000, 5000)
		}
		signal.Set(Stale)
		wantOpen("at first", 4750, 4900)
		time.Sleep(10 * time.Second)
		wantOpen("after 10 s", 3000, 3400)
		signal.Set(QuorumLost)
		time.Sleep(20 * time.Second)
		wantOpen("after 30 s", 0, 0)
		open = append(open, ConnContext(t.Context(), nil))
		time.Sleep(time.Hour)
		wantOpen("after a client has come back", 1, 1)
	})
}

func TestTakeCloseTurnClosesRarelyUsedConnection(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		signal := NewSignal()
		conn := ConnContext(t.Context(), nil)
		signal.Set(Stale)
		time.Sleep(10 * time.Second)
		signal.Set(QuorumLost)
		if !signal.TakeCloseTurn(conn) {
			t.Error("TakeCloseTurn() of a connection from before the fault = false, want true")
		}
	})
}
