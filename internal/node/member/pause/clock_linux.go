package pause

import (
	"time"

	"golang.org/x/sys/unix"
)

// readSuspendClock returns the time by a clock that also runs while the machine sleeps. Setting the wall clock
// doesn't change it.
func readSuspendClock() time.Duration {
	var now unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) // After an error the time is 0, and only the monotonic clock counts.
	return time.Duration(now.Nano())
}
