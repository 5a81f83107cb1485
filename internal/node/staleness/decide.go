package staleness

import "time"

// A member is current if it has recently passed a read barrier, which proves that it is up to date. Otherwise it
// is stale. This file decides from that, and from the peers' states, whether the member keeps its clients and
// stays in the Kubernetes Service.

// Phase says how a member treats its clients.
type Phase uint8

const (
	// Current means that the member keeps up, or hasn't passed its first read barrier yet.
	Current Phase = iota
	// Stale means that the member sends its clients away, because another member may serve them.
	Stale
	// QuorumLost means that the member is stale and has found no current peer for 10 s. It keeps
	// its clients, who would otherwise reconnect in a loop.
	QuorumLost
)

const (
	// minThreshold is the least staleness at which a member is stale.
	minThreshold = 2 * time.Second
	// quorumLostAfter is how long a stale member looks for a current peer before it assumes a lost quorum.
	quorumLostAfter = 10 * time.Second
	// A recovered member turns ready after a delay. Each relapse doubles the delay, within these bounds.
	minReadyDelay = 5 * time.Second
	maxReadyDelay = time.Minute
	// relapseWindow is how long a member must stay current before its delay starts over.
	relapseWindow = 5 * time.Minute
)

// Threshold returns the staleness above which a member is stale. It leaves time for an election.
func Threshold(electionTimeoutMax time.Duration) time.Duration {
	return max(2*electionTimeoutMax, minThreshold)
}

// observation is the input of decide.
type observation struct {
	now   time.Time
	stale bool
	// peerCurrent is set if a peer has recently proved that it is current.
	peerCurrent bool
	// peerServing is set if such a peer is also ready.
	peerServing bool
}

// state is the result of decide. The zero value is a current member.
type state struct {
	phase Phase
	// unready is set while the member must fail its readiness probe.
	unready bool
	// aloneSince is when a stale member last had a current peer, or else when it became stale.
	aloneSince time.Time
	// recoveredAt is when the member last became current again.
	recoveredAt time.Time
	// readyDelay is how long the member must stay current before it turns ready again.
	readyDelay time.Duration
	// delayRaised is set once this period of staleness has raised readyDelay.
	delayRaised bool
}

// decide returns the state that follows s. It is a pure function.
func decide(s state, o observation) state {
	if o.stale {
		return decideStale(s, o)
	}
	return decideCurrent(s, o)
}

// decideStale handles a member that is stale now. It turns unready only while a peer is current, so that a lost
// quorum doesn't take all members out of the Service.
func decideStale(s state, o observation) state {
	if s.phase == Current || o.peerCurrent {
		s.aloneSince = o.now
	}
	s.phase = Stale
	if o.now.Sub(s.aloneSince) >= quorumLostAfter {
		s.phase = QuorumLost
	}
	s.unready = o.peerCurrent
	if s.unready && !s.delayRaised {
		s.readyDelay = min(max(2*s.readyDelay, minReadyDelay), maxReadyDelay)
		s.delayRaised = true
	}
	return s
}

// decideCurrent handles a member that is current now. If it was unready, it stays so for readyDelay, which
// prevents flapping.
func decideCurrent(s state, o observation) state {
	if s.phase != Current {
		s.phase = Current
		s.recoveredAt = o.now
		s.delayRaised = false
	}
	currentFor := o.now.Sub(s.recoveredAt)
	// The delay must never leave the Service without a member that can serve.
	if currentFor >= s.readyDelay || !o.peerServing {
		s.unready = false
	}
	if currentFor >= relapseWindow {
		s.readyDelay = 0
	}
	return s
}
