package barrier

import "sync"

// Shared lets concurrent reads share a barrier that is in flight. It has no goroutine of its own: the first read
// runs the barrier, and the others wait for it.
type Shared struct {
	mu sync.Mutex
	// current is the barrier in flight, or nil.
	current *Pending
}

// Pending is a barrier in flight.
type Pending struct {
	// Done is closed when the barrier ends.
	Done chan struct{}
	// Err is the error for all waiting reads, and is valid once Done is closed. With Shared, it is also nil if
	// the read that ran the barrier gave up.
	Err error
}

// Join returns the barrier in flight. If there is none, first is true, and the caller must run the barrier and
// then call Finish.
func (b *Shared) Join() (p *Pending, first bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.current != nil {
		return b.current, false
	}
	b.current = &Pending{Done: make(chan struct{})}
	return b.current, true
}

// Finish ends the pending barrier with err, and wakes the reads that joined it.
func (b *Shared) Finish(err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.current.Err = err
	close(b.current.Done)
	b.current = nil
}
