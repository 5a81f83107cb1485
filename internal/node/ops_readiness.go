package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/internal/admin"
	"github.com/conclave-dev/conclave/internal/bounded"
	"github.com/conclave-dev/conclave/internal/httpserver"
	"github.com/conclave-dev/conclave/internal/node/peers"
	"github.com/conclave-dev/conclave/pkg/config"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// readiness is what /readyz tells.
type readiness struct {
	// caughtUp is set once the node may serve local reads, and inTouch once it has
	// passed a read barrier.
	caughtUp, inTouch atomic.Bool
	// outOfTouch is the latest result of the function of that name.
	outOfTouch atomic.Pointer[string]
	stopped    atomic.Bool
}

func (r *readiness) stop()          { r.stopped.Store(true) }
func (r *readiness) stopping() bool { return r.stopped.Load() }

const (
	// leaderPatience is how long a node waits for a leader before it serves local
	// reads without one.
	leaderPatience = 10 * time.Second
	// dnsPatience is how long a voter that doesn't answer may merely be hidden by a
	// stale DNS record. Kubernetes caches records for 30 s.
	dnsPatience = 45 * time.Second
	// quorumInterval is the pause between two rounds of probes without a leader.
	quorumInterval = time.Second
)

// awaited returns what keeps a running member from being ready, or "".
func (n *node) awaited() string {
	if n.ready.inTouch.Load() {
		return n.stalenessReason()
	}
	if err := n.network.CheckNoCopy(); err != nil {
		return err.Error()
	}
	if reason := n.ready.outOfTouch.Load(); reason != nil {
		return *reason
	}
	return "catching up with the leader"
}

// notifyReady tells systemd when /readyz first succeeds.
func (n *node) notifyReady(ctx context.Context) {
	for bounded.Sleep(ctx, 100*time.Millisecond) {
		if ready, _ := (operations{n}).Ready(); ready {
			httpserver.NotifyReady(n.options.Logger)
			return
		}
	}
}

// becomeReady waits until the node holds everything that was committed when it
// came, which a read barrier proves.
func (n *node) becomeReady(ctx context.Context, running *replica.Replica) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	watching.Go(func() { n.serveWithoutLeader(ctx, running) })
	for {
		attempt, cancel := context.WithTimeout(ctx, time.Second)
		err := n.store.Refresh(attempt)
		cancel()
		if err == nil {
			n.ready.caughtUp.Store(true)
			n.ready.inTouch.Store(true)
			return
		}
		if errors.Is(err, config.ErrStopping) || !bounded.Sleep(ctx, 20*time.Millisecond) {
			return
		}
	}
}

// serveWithoutLeader lets local reads survive the loss of the quorum. The node serves
// them after leaderPatience. It reports ready only while the quorum appears lost:
// beside a live quorum, a disruption budget would count it and admit an eviction.
func (n *node) serveWithoutLeader(ctx context.Context, running *replica.Replica) {
	began := time.Now()
	for delay := leaderPatience; bounded.Sleep(ctx, delay); delay = quorumInterval {
		// One that lost its log holds less than it has served before.
		status, err := running.Status(ctx)
		if err != nil || status.Leader != raft.NoMember || status.Faulty || n.stage() != admin.StateRunning {
			continue
		}
		if !n.ready.caughtUp.Swap(true) {
			n.options.Logger.Warn("no leader is reachable; serving local reads without one")
		}
		if n.network.CheckNoCopy() == nil {
			answers := n.network.Probe(ctx, status.Membership.Members)
			reason := outOfTouch(n.self.ID, &status.Membership, answers, time.Since(began))
			n.ready.outOfTouch.Store(&reason)
		}
	}
}

// outOfTouch explains why a quorum may be working without this member. It returns ""
// if the answers to its probes indicate that the quorum is lost.
func outOfTouch(self raft.MemberID, m *raft.Membership, answers map[raft.MemberID]wire.Gossip, waited time.Duration) string {
	var unknown []string
	for _, peer := range m.Members {
		answer, answered := answers[peer.ID]
		switch {
		case answer.HasLeader:
			return fmt.Sprintf("out of touch: %s has a leader, but that leader doesn't reach this member; check DNS and the peer port", peer.Name)
		case peer.ID == self, !slices.Contains(m.Voters, peer.ID), answer.Process != 0:
		case answered, peers.MayHaveMoved(peer.Address): // an older release, or perhaps a stale record
			unknown = append(unknown, peer.Name)
		}
	}
	if len(unknown) > len(m.Voters)/2 && waited < dnsPatience {
		return fmt.Sprintf("out of touch: %s may have a leader; waiting up to %v for DNS caches to expire", strings.Join(unknown, ", "), dnsPatience)
	}
	return ""
}
