package barrier

import "sync"

// Shared lets reads that need a barrier at the same time pass one
// together. It has no goroutine of its own: the read that comes first passes the
// barrier, and the others wait for it.
type Shared struct {
	mu sync.Mutex
	// current is the barrier under way, nil while there is none.
	current *Pending
}

// Pending is one barrier on its way.
type Pending struct {
	// Done is closed at its end. Then err is why it failed for all who wait; it
	// is nil too when only the one who passed it gave up.
	Done chan struct{}
	Err  error
}

// Join returns the barrier under way. When there is none, the caller is the
// first, who passes it and reports to end.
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
