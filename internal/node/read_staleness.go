package node

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/contract/admin"
	"github.com/conclave-dev/conclave/internal/node/member/peers"
	"github.com/conclave-dev/conclave/internal/node/member/replicator"
	"github.com/conclave-dev/conclave/internal/node/member/staleness"
	"github.com/conclave-dev/conclave/internal/system/metric"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// This file connects the node to package staleness. A member is current if it has recently passed a read
// barrier, which proves that it is up to date. Otherwise it is stale. Its staleness is the age of that barrier.
// A stale member reports not ready while a peer is current, so that clients move to the peer.

const (
	// diagnosisTimeout limits the wait for the replica's status, which delays the monitor's next decision.
	diagnosisTimeout = 200 * time.Millisecond
	// slowWrite is the age of a pending log write from which the disk is the likely cause of staleness.
	slowWrite = 500 * time.Millisecond
	// hungWrite is the age of a pending log write from which the member is reported as stale, even if it is current.
	hungWrite = 10 * time.Second

	slowDiskCause = "its disk is slow or hung"
)

// monitoredMember implements staleness.Member.
type monitoredMember struct{ *node }

// Barrier implements staleness.Member.
func (m monitoredMember) Barrier(ctx context.Context) error { return m.store.Refresh(ctx) }

// Staleness implements staleness.Member. It is unknown for a removed member, which has no cluster to lag behind.
func (m monitoredMember) Staleness() (age time.Duration, known bool) {
	age = m.store.Standing().Staleness
	return age, age != config.NeverFresh && m.lifecycleState() != admin.StateRemoved
}

// ProbePeers implements staleness.Member.
func (m monitoredMember) ProbePeers(ctx context.Context, record func(staleness.Peer)) {
	m.network.ProbeEach(ctx, m.replicator.Members(), func(peer raft.Member, reply wire.Gossip) {
		record(staleness.Peer{
			ID:            uint64(peer.ID),
			Name:          peer.Name,
			Current:       reply.Current,
			Ready:         reply.Ready,
			Lagging:       reply.Lagging,
			HasSteadyPeer: reply.HasSteadyPeer,
			HasLeader:     reply.HasLeader,
			Starved:       reply.Starved,
		})
	})
}

// Cluster implements staleness.Member. During a change of membership, the new voters count.
func (m monitoredMember) Cluster() staleness.Cluster {
	running := m.replicator.Replica.Load()
	cluster := staleness.Cluster{Self: uint64(m.replicator.Self.ID), HearsLeader: running.Leader() != raft.NoMember}
	for _, voter := range running.Membership().Membership.Voters {
		cluster.Voters = append(cluster.Voters, uint64(voter))
	}
	return cluster
}

// Diagnose implements staleness.Member. It returns the likely cause of this member's staleness. peerCurrent is
// set if a peer has recently proved that it is current.
func (m monitoredMember) Diagnose(ctx context.Context, peerCurrent bool) string {
	if m.replicator.DataDirDeleted.Load() {
		return replicator.DataDirDeletedCause
	}
	ctx, cancel := context.WithTimeout(ctx, diagnosisTimeout)
	defer cancel()
	status, err := m.replicator.Replica.Load().Status(ctx)
	if err != nil {
		return "its Raft loop is blocked or starved of CPU"
	}
	return staleCause(&status, peerCurrent)
}

// staleCause returns the likely reason why a member with this status is stale.
func staleCause(s *raft.Status, peerCurrent bool) string {
	switch {
	// A parked member has quarantined itself, because its state may be wrong.
	case s.Parked != raft.ParkNone:
		return "it is parked"
	case s.Space == raft.SpaceFull:
		return "its disk is full"
	case s.Stalled || time.Duration(s.WriteTicks)*replicator.Tick >= slowWrite:
		return slowDiskCause
	case s.Leader == raft.NoMember && peerCurrent:
		return "it is cut off from the leader"
	case s.Leader == raft.NoMember:
		return "it is cut off from its peers, or the quorum is lost"
	case s.Applied < s.Committed:
		return "it applies the log too slowly, for lack of CPU or memory"
	case s.Role == raft.Leader:
		return "its followers respond too slowly"
	}
	return "its link to the leader is slow or broken"
}

// isCurrent reports whether this member is running and up to date. Stale peers then turn unready, and forward
// their reads to it.
func (n *node) isCurrent() bool {
	parked := n.state.Fault() != nil || n.replicator.CheckParked() != nil
	return n.lifecycleState() == admin.StateRunning && !parked && n.staleness.IsCurrent()
}

// health returns the flags that the member sends in its reply to a peer's probe.
func (n *node) health() peers.Health {
	current := n.isCurrent()
	return peers.Health{
		Current:       current,
		Ready:         current && n.ready.passedBarrier.Load() && !n.staleness.Status().Unready,
		Lagging:       n.lifecycleState() == admin.StateRunning && n.staleness.IsLagging(),
		HasSteadyPeer: n.staleness.HasSteadyPeer(),
		Starved:       n.staleness.IsStarved(),
	}
}

// reportedStaleness returns the staleness for the status and the metrics. A member that can't write is reported as
// stale even while it is current, because the cluster can't count on it.
func (n *node) reportedStaleness() staleness.Status {
	status := n.staleness.Status()
	savingSince := n.replicator.SavingSince.Load()
	switch {
	case n.replicator.DataDirDeleted.Load():
		// The member falls behind only at the next write, which may be days away.
		status.Stale = true
		status.Cause = replicator.DataDirDeletedCause
	case savingSince != nil && time.Since(*savingSince) >= hungWrite:
		// A leader stays current without its own disk, and keeps leading while no majority syncs quickly.
		status.Stale = true
		status.Cause = slowDiskCause
	}
	return status
}

// stalenessReason explains why staleness makes the member unready, or returns "" if it doesn't.
func (n *node) stalenessReason() string {
	status := n.reportedStaleness()
	switch {
	case !status.Unready:
		return ""
	case status.Stale:
		return "stale while a peer is current: " + status.Cause
	}
	return "was stale; turns ready within a minute if it stays current"
}

// describeStaleness adds the member's staleness to its status.
func (n *node) describeStaleness(s *admin.Status) {
	age, known := monitoredMember{n}.Staleness()
	if known {
		s.StalenessMillis = new(age.Milliseconds())
	}
	status := n.reportedStaleness()
	s.Stale = status.Stale
	s.StaleCause = status.Cause
}

var (
	stalenessSample = metric.Gauge("conclave_staleness_seconds", "Age of the node's last successful read barrier.")
	staleSample     = metric.Gauge("conclave_stale", "1 while the node is stale.")
)

func (n *node) collectStaleness(ch chan<- prometheus.Metric) {
	age, known := monitoredMember{n}.Staleness()
	if known {
		stalenessSample.Emit(ch, age.Seconds())
	}
	staleSample.Emit(ch, metric.Bool(n.reportedStaleness().Stale))
}
