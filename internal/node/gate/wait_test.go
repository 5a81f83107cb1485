package gate

import (
	"testing"
	"time"
)

func TestWaitDurationStaysWithinLastTenth(t *testing.T) {
	start := time.Now()
	for _, timeout := range []time.Duration{
		time.Nanosecond, time.Second, 10*time.Second - 1, 10 * time.Second, 10*time.Second + 1, 10 * time.Minute,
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
