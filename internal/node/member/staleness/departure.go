package staleness

import (
	"math/rand/v2"
	"sync"
	"time"
)

// Each client that a stale member sends away costs a peer a TLS handshake. So clients leave in turns.

const (
	// turnInterval is the time between two turns.
	turnInterval = 10 * time.Millisecond
	// maxDepartureDelay limits the wait for a turn. A larger fleet leaves faster, but it also has larger members.
	maxDepartureDelay = 30 * time.Second
)

// pacer hands out one turn in each turnInterval. It is safe for concurrent use.
type pacer struct {
	mu sync.Mutex
	// next is the time of the first free turn.
	next time.Time
	// longest is the longest delay of a turn so far. It is at most maxDepartureDelay.
	longest time.Duration
}

// takeTurn takes the first free turn, and returns the time until then. If all turns within maxDepartureDelay are
// taken, it returns a random delay below that limit.
func (p *pacer) takeTurn() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	delay := max(p.next.Sub(now), 0)
	if delay > maxDepartureDelay {
		return rand.N(maxDepartureDelay)
	}
	p.next = now.Add(delay + turnInterval)
	p.longest = max(p.longest, delay)
	return delay
}

// longestDelay returns the longest delay of a turn so far, which is how long the whole fleet needs to leave once.
func (p *pacer) longestDelay() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.longest
}

// Departure tells one watch or long poll when to leave the member. The zero value never fires.
type Departure struct {
	// seen is the phase at the last Update.
	seen *publishedPhase
	due  <-chan time.Time
}

// Update follows the member's phase, and returns it. Call it first, and again when PhaseChanged fires. If the
// member has begun to send clients away, Update takes a turn. The client leaves no sooner than after minDelay.
func (d *Departure) Update(signal *Signal, minDelay time.Duration) Phase {
	latest := signal.latest.Load()
	if latest == d.seen {
		return latest.phase
	}
	d.seen = latest
	switch latest.phase {
	case Current, Waiting, Holding:
		d.due = nil
	case Stale:
		d.Schedule(max(latest.turns.takeTurn(), minDelay))
	case QuorumLost:
		// The client keeps its turn, because the member may only be cut off.
	}
	return latest.phase
}

// Schedule makes the client leave after a delay, unless the member recovers or holds before then.
func (d *Departure) Schedule(delay time.Duration) { d.due = time.After(delay) }

// PhaseChanged returns a channel that is closed when Update must be called again.
func (d *Departure) PhaseChanged() <-chan struct{} {
	if d.seen == nil {
		return nil
	}
	return d.seen.changed
}

// Due returns a channel that fires when the client must leave, or nil if it stays.
func (d *Departure) Due() <-chan time.Time { return d.due }
