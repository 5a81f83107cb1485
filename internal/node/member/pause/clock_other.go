//go:build !linux

package pause

import "time"

// readSuspendClock returns the time by a clock that also runs while the machine sleeps. Here that is the wall clock,
// so a forward step of it counts as a pause.
func readSuspendClock() time.Duration { return time.Duration(time.Now().UnixNano()) }
