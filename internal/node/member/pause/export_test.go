package pause

import "time"

// SetSuspendClock replaces the clock that also runs while the machine sleeps.
func (d *Detector) SetSuspendClock(clock func() time.Duration) {
	d.suspendClock = clock
	d.awakeAtSuspendClock = clock()
}
