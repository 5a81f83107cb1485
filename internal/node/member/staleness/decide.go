package staleness

import "time"

// A member is current if it has recently passed a read barrier, which proves that it is up to date. Otherwise it
// is stale. This file decides from that, and from the peers' states, whether the member keeps its clients and
// stays in the Kubernetes Service.
//
// A member that reaches no peer sends its clients away, even though the other members may all be dead. It can't
// distinguish a partition from dead peers, not even by refused connections, which a firewall can produce too. If it
// kept its clients, they would get no updates during every partition. If the peers are really dead, the clients come
// back, and the only cost is their new TLS handshakes, whose rate is limited. Without a quorum, the member couldn't
// have served them a linearizable read anyway.
//
// A member lags while it is stale, and for 5 s afterwards. A peer that replies but isn't current, such as a peer that
// is starting, lags too. The only voter of a cluster is a majority, so it always keeps its clients. Learners count
// towards no majority.

const (
	// minThreshold is the least staleness at which a member is stale.
	minThreshold = 2 * time.Second
	// waitBeforeLeaving is the duration of the phase Waiting.
	waitBeforeLeaving = 2 * time.Second
	// maxHold is how long a member that is stale without a break keeps its clients, if a peer is steady or only its
	// peers have a leader.
	maxHold = 10 * time.Second
	// maxStarvedAge is the staleness up to which a member that lacks CPU keeps its clients, if its up-to-date peers
	// lack CPU too. Such a member falls up to about 12 s behind, and catches up again. Beyond the limit, it may have a
	// second fault, such as a hung disk.
	maxStarvedAge = 20 * time.Second
	// quorumLostAfter is how long a member sends clients away without a current peer before it assumes a lost
	// quorum, if no client has to wait for its turn.
	quorumLostAfter = 10 * time.Second
	// departureRounds extends quorumLostAfter by this many times the longest wait for a turn. A member that is cut
	// off stays ready, so a load balancer returns some of its clients, and each of them needs another turn. The
	// member can't wait until no client is left: after a real loss of the quorum, all of them come back.
	departureRounds = 3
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
	// age is the member's staleness.
	age time.Duration
	// allStarved is set if this member lacks CPU, and each peer that replies lacks CPU too or lags.
	allStarved bool
	// peerCurrent is set if a peer has recently proved that it is current.
	peerCurrent bool
	// peerSteady is set if a peer is steady: current, ready, and not lagging. Another peer's report counts too,
	// because this member may be cut off from the only steady one.
	peerSteady bool
	// majorityServing is set if a majority of the voters is current and ready, not counting this member.
	majorityServing bool
	// majorityLagging is set if a majority of the voters lags, counting this member.
	majorityLagging bool
	// hearsLeader is set if the member leads, or follows a leader.
	hearsLeader bool
	// peerHasLeader is set if a peer has recently said that it leads, or follows a leader.
	peerHasLeader bool
	// longestTurnDelay is the longest wait for a turn since the member began to send clients away.
	longestTurnDelay time.Duration
}

// state is the result of decide. The zero value is a current member.
type state struct {
	phase Phase
	// unready is set while the member must fail its readiness probe.
	unready bool
	// staleSince is when the member last turned stale.
	staleSince time.Time
	// waitingSince is when the member last entered the phase Waiting.
	waitingSince time.Time
	// aloneSince is when the member last had a current peer, or else when it began to send clients away.
	aloneSince time.Time
	// cutOffSince is the start of the period in which the member has had no leader, while a peer has had one.
	cutOffSince time.Time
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
	if s.phase == Current {
		s.staleSince = o.now
	}
	if s.phase != Waiting {
		s.waitingSince = o.now
	}
	if !s.phase.MayBeCutOff() || o.peerCurrent {
		s.aloneSince = o.now
	}
	isCutOff := !o.hearsLeader && o.peerHasLeader
	if s.phase == Current || !isCutOff {
		s.cutOffSince = o.now
	}
	s.phase = stalePhase(s, o)
	if s.phase == Holding {
		// A hold makes no member unready. It doesn't cut the delay after an earlier relapse short either, as
		// long as the Service has a majority.
		s.unready = s.unready && o.majorityServing
		return s
	}
	// Readiness doesn't wait in the phase Waiting, because the kubelet acts only after several failed probes.
	s.unready = o.peerCurrent
	if s.unready && !s.delayRaised {
		s.readyDelay = min(max(2*s.readyDelay, minReadyDelay), maxReadyDelay)
		s.delayRaised = true
	}
	return s
}

// stalePhase returns the next phase of a stale member. Holding requires that the peers report being slow. Unanswered
// probes aren't enough: a member behind a slow or one-way link still receives its leader's messages, but its probes
// fail even if the peers are healthy.
func stalePhase(s state, o observation) Phase {
	peerKeepsUp := o.peerSteady && o.now.Sub(s.staleSince) >= maxHold
	// A peer that is still starting doesn't say whether the leader is steady.
	staysCutOff := o.now.Sub(s.cutOffSince) >= maxHold
	if o.majorityLagging && !peerKeepsUp && !staysCutOff {
		return Holding
	}
	if o.allStarved && o.hearsLeader && o.age < maxStarvedAge {
		return Holding
	}
	isLeaving := s.phase.MayBeCutOff()
	hasWaited := o.now.Sub(s.waitingSince) >= waitBeforeLeaving
	if o.hearsLeader && !isLeaving && !hasWaited {
		return Waiting
	}
	fleetHadTime := o.now.Sub(s.aloneSince) >= quorumLostAfter+departureRounds*o.longestTurnDelay
	isStillAlone := s.phase == QuorumLost && !o.peerCurrent
	if fleetHadTime || isStillAlone {
		return QuorumLost
	}
	return Stale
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
	// The delay must never leave all clients to a minority of the members.
	if currentFor >= s.readyDelay || !o.majorityServing {
		s.unready = false
	}
	if currentFor >= relapseWindow {
		s.readyDelay = 0
	}
	return s
}
