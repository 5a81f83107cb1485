package staleness

import (
	"context"
	"log/slog"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
)

// A member's staleness is the age of its last successful read barrier. Up to a threshold the member is current,
// and above it stale. A Monitor runs four loops: one passes barriers, one probes the peers on demand, one notices a
// lack of CPU, and one decides on the member's Phase and readiness.

const (
	// barrierInterval is the time between the starts of two read barriers.
	barrierInterval = 500 * time.Millisecond
	// barrierTimeout equals the timeout of a client's read.
	barrierTimeout = 5 * time.Second
	// decisionInterval is the time between two decisions.
	decisionInterval = 250 * time.Millisecond
	// pauseThreshold is the gap between two decisions above which the process is assumed to have been suspended.
	pauseThreshold = time.Second
	// probeInterval is the least time between two rounds of probes.
	probeInterval = 500 * time.Millisecond
	// quorumLostProbeInterval replaces probeInterval in the phase QuorumLost, which may last for days.
	quorumLostProbeInterval = 2 * time.Second
	// laggingWindow is how long a member still lags after it was stale. Overloaded members take turns at being
	// current, so one barrier proves little.
	laggingWindow = 5 * time.Second
	// causeLogInterval is the least time between two log lines if only the cause has changed.
	causeLogInterval = 10 * time.Second
)

// Member is the node that a Monitor observes. Its methods are called concurrently.
type Member interface {
	// Barrier passes a read barrier.
	Barrier(context.Context) error
	// Staleness returns the age of the last successful barrier, if the member has one.
	Staleness() (age time.Duration, known bool)
	// ProbePeers probes all peers within a timeout, and calls record as each reply arrives.
	ProbePeers(ctx context.Context, record func(Peer))
	// Cluster returns the member's view of its cluster. It must not block.
	Cluster() Cluster
	// Diagnose returns the likely cause of the member's staleness.
	Diagnose(ctx context.Context, peerCurrent bool) string
}

// Status is a Monitor's latest decision.
type Status struct {
	Stale bool
	// Cause is the result of Member.Diagnose while Stale is set.
	Cause string
	// Age is the member's staleness while Stale is set.
	Age time.Duration
	// Unready is set while the member is stale and a peer is current, unless the member holds. It stays set for a
	// delay after the member recovers.
	Unready bool
}

// Monitor measures a member's staleness and publishes the decision. It is safe for concurrent use.
type Monitor struct {
	member    Member
	threshold time.Duration
	logger    *slog.Logger

	signal *Signal
	status atomic.Pointer[Status]
	peers  peerTable
	// staleAt is when a decision last found the member stale, or nil.
	staleAt atomic.Pointer[time.Time]
	// starvedAt is when the member last waited longer than starvedDelay for a CPU, or nil.
	starvedAt atomic.Pointer[time.Time]
	// yield waits behind the other runnable goroutines. Tests replace it, because that takes no virtual time.
	yield func()
	// probeRequests holds a token if a round of probes is wanted. A healthy member sends no probes.
	probeRequests chan struct{}
	// loggedCause and loggedAt describe the last log line. Only runDecisions uses them.
	loggedCause string
	loggedAt    time.Time
}

// NewMonitor returns a Monitor that reports a current member until Run decides otherwise.
func NewMonitor(member Member, threshold time.Duration, logger *slog.Logger) *Monitor {
	m := &Monitor{
		member: member, threshold: threshold, logger: logger,
		signal: NewSignal(), probeRequests: make(chan struct{}, 1), yield: runtime.Gosched,
	}
	m.status.Store(new(Status))
	return m
}

// Signal returns the signal on which the monitor publishes the phase.
func (m *Monitor) Signal() *Signal { return m.signal }

// Status returns the latest decision.
func (m *Monitor) Status() Status { return *m.status.Load() }

// IsCurrent reports whether the member has passed a barrier within the threshold. Unlike Status,
// it measures now, so it is also right immediately after a pause of the process.
func (m *Monitor) IsCurrent() bool {
	age, known := m.member.Staleness()
	return known && age <= m.threshold
}

// IsLagging reports whether the member is stale now, or was within laggingWindow.
func (m *Monitor) IsLagging() bool {
	age, known := m.member.Staleness()
	if known && age > m.threshold {
		return true
	}
	staleAt := m.staleAt.Load()
	return staleAt != nil && time.Since(*staleAt) < laggingWindow
}

// CurrentPeers returns the peers that have recently proved that they are current.
func (m *Monitor) CurrentPeers() []Peer { return m.peers.current(time.Now()) }

// HasSteadyPeer reports whether a peer has recently proved that it is steady. Only the peer's own reply counts, so
// that two members can't keep an outdated report alive by repeating it to each other.
func (m *Monitor) HasSteadyPeer() bool { return slices.ContainsFunc(m.CurrentPeers(), Peer.isSteady) }

// RequestProbe schedules a round of probes, which updates CurrentPeers. It returns at once.
func (m *Monitor) RequestProbe() {
	select {
	case m.probeRequests <- struct{}{}:
	default:
	}
}

// Run monitors the member until ctx ends. Call it after the member's first barrier.
func (m *Monitor) Run(ctx context.Context) {
	var loops sync.WaitGroup
	loops.Go(func() { m.runBarriers(ctx) })
	loops.Go(func() { m.runProbes(ctx) })
	loops.Go(func() { m.runStarvationChecks(ctx) })
	m.runDecisions(ctx)
	loops.Wait()
}

// runBarriers keeps the staleness low on a member without readers. Slow barriers overlap.
func (m *Monitor) runBarriers(ctx context.Context) {
	var barriers sync.WaitGroup
	for bounded.SleepAligned(ctx, barrierInterval) {
		barriers.Go(func() { m.tryBarrier(ctx) })
	}
	barriers.Wait()
}

func (m *Monitor) tryBarrier(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, barrierTimeout)
	defer cancel()
	_ = m.member.Barrier(ctx) // A failure shows as growing staleness.
}

// runProbes serves RequestProbe. Rounds overlap, so that an unreachable peer doesn't delay the probes of the
// others.
func (m *Monitor) runProbes(ctx context.Context) {
	var rounds sync.WaitGroup
	defer rounds.Wait()
	record := func(peer Peer) { m.peers.record(peer, time.Now()) }
	for {
		select {
		case <-m.probeRequests:
		case <-ctx.Done():
			return
		}
		rounds.Go(func() { m.member.ProbePeers(ctx, record) })
		interval := probeInterval
		if m.signal.Phase() == QuorumLost {
			interval = quorumLostProbeInterval
		}
		if !bounded.Sleep(ctx, interval) {
			return
		}
	}
}

// runDecisions periodically observes the member, and publishes its phase and readiness, until ctx ends.
func (m *Monitor) runDecisions(ctx context.Context) {
	var current state
	decidedAt := time.Now()
	for bounded.SleepAligned(ctx, decisionInterval) {
		observed := m.observe()
		wasPaused := observed.now.Sub(decidedAt) > pauseThreshold
		if wasPaused && observed.stale && current.phase == Current {
			// A stopped or starved process ran no barriers, so its staleness proves no fault yet.
			m.tryBarrier(ctx)
			observed = m.observe()
		}
		next := decide(current, observed)
		m.publish(ctx, next, observed)
		m.logChange(current, next)
		current = next
		decidedAt = observed.now
		if next.unready || m.isFallingBehind() {
			m.RequestProbe()
		}
	}
}

// isFallingBehind reports whether the staleness has reached half the threshold. Probes start then, so that the
// member already knows its current peers when it turns stale.
func (m *Monitor) isFallingBehind() bool {
	age, known := m.member.Staleness()
	return known && age > m.threshold/2
}

func (m *Monitor) observe() observation {
	age, known := m.member.Staleness()
	now := time.Now()
	cluster := m.member.Cluster()
	current := m.peers.current(now)
	return observation{
		now:             now,
		stale:           known && age > m.threshold,
		age:             age,
		allStarved:      m.IsStarved() && m.peers.allOverloaded(now),
		peerCurrent:     len(current) > 0,
		peerSteady:      m.peers.anyRecent(now, func(p Peer) bool { return p.isSteady() || p.HasSteadyPeer }),
		majorityServing: cluster.isMajority(readyIDs(current)),
		majorityLagging: cluster.isMajority(append(m.peers.laggingIDs(now), cluster.Self)),
		hearsLeader:     cluster.HearsLeader,
		peerHasLeader:   m.peers.anyRecent(now, func(p Peer) bool { return p.HasLeader }),

		longestTurnDelay: m.signal.latest.Load().turns.longestDelay(),
	}
}

func (m *Monitor) publish(ctx context.Context, s state, o observation) {
	if o.stale {
		m.staleAt.Store(new(o.now))
	}
	m.signal.Set(s.phase)
	status := Status{Stale: o.stale, Unready: s.unready}
	if status.Stale {
		status.Age, _ = m.member.Staleness()
		status.Cause = m.member.Diagnose(ctx, o.peerCurrent)
	}
	m.status.Store(&status)
}

// logChange logs a change of the phase or the readiness at once, and a new cause at most every causeLogInterval.
func (m *Monitor) logChange(before, after state) {
	cause := m.Status().Cause
	stateChanged := before.phase != after.phase || before.unready != after.unready
	causeChanged := cause != m.loggedCause && time.Since(m.loggedAt) >= causeLogInterval
	if !stateChanged && !causeChanged {
		return
	}
	m.loggedCause = cause
	m.loggedAt = time.Now()
	switch {
	case after.phase == Waiting:
		m.logger.Warn("this member is stale", "cause", cause, "ready", !after.unready)
	case after.phase == Holding:
		m.logger.Warn("this member is stale, but keeps its clients, because its peers are slow too",
			"cause", cause, "ready", !after.unready)
	case after.phase == Stale:
		m.logger.Warn("this member is stale, and sends its clients away", "cause", cause, "ready", !after.unready)
	case after.phase == QuorumLost:
		m.logger.Warn("no peer is current; assuming a lost quorum", "cause", cause)
	case after.unready:
		m.logger.Info("this member is current again", "readyAfter", after.readyDelay)
	default:
		m.logger.Info("this member is current and ready again")
	}
}
