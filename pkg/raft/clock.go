package raft

// clock holds the time that the driver last passed to SetTime. It is used only for the timestamps of the entries
// that this member appends as leader.
type clock struct {
	wallMillis      uint64
	monotonicMillis uint64
	// stampedMillis is the monotonic time of the leader's previous entry.
	stampedMillis uint64
}

// SetTime sets the current time: the wall clock in milliseconds since 1970, and a monotonic
// clock in milliseconds. The driver may call it at any time before other inputs. A monotonic
// time that goes backwards is treated as unchanged.
func (r *Raft) SetTime(wallMillis, monotonicMillis uint64) {
	r.clock.wallMillis = wallMillis
	r.clock.monotonicMillis = max(r.clock.monotonicMillis, monotonicMillis)
}

// restart makes the next entry's ElapsedMillis count from now. A new leader calls it.
func (c *clock) restart() { c.stampedMillis = c.monotonicMillis }

// stamp returns an entry's TimeMillis and ElapsedMillis.
func (c *clock) stamp() (timeMillis, elapsedMillis uint64) {
	elapsedMillis = c.monotonicMillis - c.stampedMillis
	c.stampedMillis = c.monotonicMillis
	return c.wallMillis, elapsedMillis
}
