package httpserver

import (
	"runtime"
	"time"
)

// turnLease is the longest that a turn lasts, so that a stalled client blocks nobody.
const turnLease = 100 * time.Millisecond

// turns limits how many connections do one kind of work at a time. The others queue in order.
type turns chan struct{}

// take waits for a turn. Calling end more than once is harmless.
func (t turns) take() (end func()) {
	t <- struct{}{}
	lease := time.AfterFunc(turnLease, func() { <-t })
	return func() {
		if lease.Stop() {
			<-t
		}
	}
}

// handshakeTurns leaves half of the CPUs to Raft and to connected clients.
func handshakeTurns() int { return max(runtime.GOMAXPROCS(0)/2, 1) }

// burstTurns limits the parked connections that wake, those that are read, and those that
// return to the server. Each needs several times the memory of a parked one.
const burstTurns = 64
