package httpserver

import (
	"runtime"
	"time"
)

// permitLease is the time after which a permit is released automatically, so that a stalled client can't block
// others.
const permitLease = 100 * time.Millisecond

// semaphore limits how many connections do one kind of work at a time. The others queue in order. Without the limit,
// thousands of readers that connect or wake together would take the CPU from Raft, and their goroutines' stacks would
// all grow at once.
type semaphore chan struct{}

// acquire waits for a permit, which lasts until release is called or permitLease has passed. Calling release
// more than once is harmless.
func (s semaphore) acquire() (release func()) {
	s <- struct{}{}
	return s.startLease(permitLease)
}

// startLease limits how long the caller keeps the permit that it has just taken.
func (s semaphore) startLease(duration time.Duration) (release func()) {
	lease := time.AfterFunc(duration, func() {
		// Without CPU, a lease also expires while its holder only waits to run. If each such lease admitted more
		// work, the run queue would grow until Raft missed its heartbeats. A timer's goroutine runs first, so go
		// to the back of the run queue before releasing the permit.
		runtime.Gosched()
		<-s
	})
	return func() {
		// Stop succeeds at most once, and only if the timer hasn't released the permit.
		if lease.Stop() {
			<-s
		}
	}
}

// handshakePermits returns the limit on concurrent TLS handshakes. It leaves half of the CPUs to Raft and to
// connected clients.
func handshakePermits() int { return max(runtime.GOMAXPROCS(0)/2, 1) }

// burstPermits limits how many detached connections wake, are read, or return to the server at a time. Each of
// those steps needs several times the memory of a waiting connection.
const burstPermits = 64
