package staleness

import "sync/atomic"

// Signal publishes a member's phase (Current, Stale or QuorumLost) to its requests. One goroutine calls Set, and
// any may read.
type Signal struct {
	latest atomic.Pointer[publishedPhase]
}

type publishedPhase struct {
	phase   Phase
	changed chan struct{}
}

// NewSignal returns a Signal in the phase Current.
func NewSignal() *Signal {
	s := new(Signal)
	s.latest.Store(&publishedPhase{phase: Current, changed: make(chan struct{})})
	return s
}

// Phase returns the member's phase.
func (s *Signal) Phase() Phase { return s.latest.Load().phase }

// Watch returns the member's phase, and a channel that is closed when the phase changes.
func (s *Signal) Watch() (Phase, <-chan struct{}) {
	latest := s.latest.Load()
	return latest.phase, latest.changed
}

// Set publishes a phase.
func (s *Signal) Set(phase Phase) {
	if s.Phase() == phase {
		return
	}
	previous := s.latest.Swap(&publishedPhase{phase: phase, changed: make(chan struct{})})
	close(previous.changed)
}
