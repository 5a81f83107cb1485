package staleness

import (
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

func TestTakeCloseTurnLimitsRate(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		signal := NewSignal()
		for _, phase := range []Phase{Current, Waiting, Holding, QuorumLost} {
			signal.Set(phase)
			if signal.TakeCloseTurn() {
				t.Errorf("TakeCloseTurn() in phase %d = true, want false", phase)
			}
		}
		signal.Set(Stale)
		closed := 0
		for range 10000 {
			if signal.TakeCloseTurn() {
				closed++
			}
			time.Sleep(time.Millisecond)
		}
		if closed != 1100 {
			t.Errorf("%d connections closed in 10 s, want 1100", closed)
		}
	})
}
