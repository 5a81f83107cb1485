package staleness

import (
	"sync/atomic"
	"time"
)

// Signal publishes a member's phase to its requests. One goroutine calls Set, and any may read.
type Signal struct {
	latest atomic.Pointer[publishedPhase]
}

type publishedPhase struct {
	phase   Phase
	changed chan struct{}
	// since is when the phase began.
	since time.Time
	// turns paces the clients that leave. A client drops its turn when the member recovers or holds, so each phase
	// has a new pacer. Only QuorumLost continues the turns of the phase before it.
	turns *pacer
}

// NewSignal returns a Signal in the phase Current.
func NewSignal() *Signal {
	s := new(Signal)
	s.latest.Store(&publishedPhase{phase: Current, changed: make(chan struct{}), turns: new(pacer)})
	return s
}

// Phase returns the member's phase.
func (s *Signal) Phase() Phase { return s.latest.Load().phase }

// Set publishes a phase.
func (s *Signal) Set(phase Phase) {
	previous := s.latest.Load()
	if previous.phase == phase {
		return
	}
	next := &publishedPhase{phase: phase, changed: make(chan struct{}), since: time.Now(), turns: new(pacer)}
	if previous.phase == Stale && phase == QuorumLost {
		next.turns = previous.turns
	}
	s.latest.Store(next)
	close(previous.changed)
}
