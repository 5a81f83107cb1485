package transport

import (
	"testing"
	"time"

	"github.com/conclave-dev/conclave/test/harness/bubble"
)

func TestLogLimiterAllowsOnePerSecond(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		o := newLogLimiter()
		passed := 0
		for range 25 {
			if _, ok := o.allow(); ok {
				passed++
			}
			time.Sleep(100 * time.Millisecond)
		}
		if passed != 3 {
			t.Errorf("%d of 25 events in 2.5 s passed, want 3", passed)
		}
		time.Sleep(time.Second)
		if suppressed, ok := o.allow(); !ok || suppressed != 4 {
			t.Errorf("passed: %v, suppressed: %d; want the 4 since the last one", ok, suppressed)
		}
	})
}

func TestBackoffGrowsToLimit(t *testing.T) {
	o := Options{BackoffMin: 50 * time.Millisecond, BackoffMax: time.Second}
	l := &link{transport: &Transport{options: o}}
	for failures, most := range []time.Duration{50, 100, 200, 400, 800, 1000, 1000, 1000} {
		most *= time.Millisecond
		l.failures = failures
		for range 100 {
			if got := l.backoff(); got < most/2 || got > most {
				t.Fatalf("after %d failures: %v, want %v to %v", failures, got, most/2, most)
			}
		}
	}
	l.failures = 1 << 40
	if got := l.backoff(); got > time.Second {
		t.Errorf("after many failures: %v", got)
	}
}
