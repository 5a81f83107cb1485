package gate

import (
	"testing"
	"time"
)

func TestWaitDurationStaysWithinLastTenth(t *testing.T) {
	start := time.Now()
	for _, timeout := range []time.Duration{
		time.Nanosecond, time.Second, 10*time.Second - 1, 10 * time.Second, 10*time.Second + 1,
		20*time.Second - 1, 20 * time.Second, 10 * time.Minute,
	} {
		for i := range 2000 {
			now := start.Add(time.Duration(i) * 333 * time.Microsecond)
			shortest := timeout - timeout/10
			if got := waitDuration(now, timeout); got < shortest || got > timeout {
				t.Fatalf("waitDuration(%v, %v) = %v, want between %v and %v", now, timeout, got, shortest, timeout)
			}
		}
	}
}

func TestLongWaitsEndOnSeveralSharedTicks(t *testing.T) {
	start := time.Now()
	for timeout, tick := range map[time.Duration]time.Duration{
		10 * time.Second: 250 * time.Millisecond,
		20 * time.Second: 500 * time.Millisecond,
		30 * time.Second: 500 * time.Millisecond,
	} {
		ends := map[int64]bool{}
		for range 2000 {
			end := start.Round(0).Add(waitDuration(start, timeout))
			if !end.Equal(end.Truncate(tick)) {
				t.Fatalf("a wait of %v ends at %v, want a multiple of %v", timeout, end, tick)
			}
			ends[end.UnixNano()] = true
		}
		if want := minJitterTicks - 1; len(ends) < want {
			t.Errorf("waits of %v that start together end at %d times, want at least %d", timeout, len(ends), want)
		}
	}
}
