package staleness

import "sync/atomic"

// Signal publishes a member's phase to its requests. One goroutine calls Set, and any may read.
type Signal struct {
	latest atomic.Pointer[publishedPhase]
}

type publishedPhase struct {
	phase   Phase
	changed chan struct{}
	// departures paces the watches and long polls that end, and closes paces the connections that close. Both
	// start empty in each phase, because a client drops its turn when the member recovers or holds.
	departures, closes pacer
}

// NewSignal returns a Signal in the phase Current.
func NewSignal() *Signal {
	s := new(Signal)
	s.latest.Store(&publishedPhase{phase: Current, changed: make(chan struct{})})
	return s
}

// Phase returns the member's phase.
func (s *Signal) Phase() Phase { return s.latest.Load().phase }

// Set publishes a phase.
func (s *Signal) Set(phase Phase) {
	if s.Phase() == phase {
		return
	}
	previous := s.latest.Swap(&publishedPhase{phase: phase, changed: make(chan struct{})})
	close(previous.changed)
}
