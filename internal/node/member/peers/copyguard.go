package peers

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/system/bounded"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/replica"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

const (
	// selfProbeWait is how long the first connections wait for the first self-probe.
	selfProbeWait = 500 * time.Millisecond
	// The backoff between two self-probes doubles within these bounds.
	selfProbeBackoffMin = 250 * time.Millisecond
	selfProbeBackoffMax = 10 * time.Second
)

// copyGuard keeps a node that runs on a copy of a data directory away from the original cluster, whose members
// would mistake it for the real member.
//
// The real member is the process that the membership's address leads to. Comparing addresses isn't enough: the
// recorded one may be an alias or a proxy of this node, and a copy may run with the original's settings. So the
// node dials its own recorded address (a self-probe). It stays out of the cluster if another process answers, or
// if its address differs and no connection for this member has arrived yet.
type copyGuard struct {
	// checked is closed once dials stop waiting: after the first self-probe, after selfProbeWait, or if no probe is
	// needed.
	checked chan struct{}

	mu sync.Mutex
	// recordedAddress is this member's address in the membership.
	recordedAddress string
	// differingAddress is this node's address or host name if it differs from recordedAddress, and otherwise
	// empty.
	differingAddress string
	// wasDialed is set once a connection meant for this member has arrived here. Peers dial recordedAddress, so
	// that shows that the address leads to this node, even with a differingAddress.
	wasDialed bool
	// otherAnswered is set when another process responds at recordedAddress, and cleared when this process does.
	otherAnswered bool
}

// err explains why the node must not connect to peers, or returns nil.
func (g *copyGuard) err() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	const separate = "set spec.recovery.quorumLoss, or run `node recover --address` on one member"
	switch {
	case g.otherAnswered:
		return fmt.Errorf("this data directory looks like a copy: another process answers as this member at %s, "+
			"so the node stays out of the cluster. Stop this node. Or, to make the copy a cluster of its own, %s",
			g.recordedAddress, separate)
	case g.differingAddress != "" && !g.wasDialed:
		return fmt.Errorf("this member has moved, or its data directory looks like a copy: "+
			"the membership has it at %s, which doesn't lead to this node at %s, so the node stays out of the cluster. "+
			"If it has moved, point the old address at this node; or, while the others have a quorum, "+
			"run `conclave members remove` and add the node again with an empty data directory. "+
			"A recovery would split a running cluster: only for a copy, or if all members have moved, %s",
			g.recordedAddress, g.differingAddress, separate)
	}
	return nil
}

// CheckNoCopy explains why the node must not connect to peers, or returns nil.
func (n *Network) CheckNoCopy() error { return n.guard.err() }

// admit implements transport.Options.Admit. It reports whether to accept an inbound connection, and sets
// wasDialed if the handshake asks for a particular member. A known copy still accepts probes, or no self-probe
// could ever clear otherAnswered.
func (g *copyGuard) admit(h wire.Hello) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	if h.To != raft.NoMember {
		g.wasDialed = true
	}
	return !g.otherAnswered || h.Purpose == wire.PurposeProbe
}

// mayDial implements transport.Options.MayDial. It waits for the first self-probe, and fails if the node may be
// a copy.
func (n *Network) mayDial(ctx context.Context) error {
	if n.Replica.Load() == nil {
		return nil // a node without a log dials only the peers in its settings
	}
	select {
	case <-n.guard.checked:
		return n.guard.err()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// CheckAddress probes this member's recorded address (a self-probe) until this process responds there, or ctx
// ends. Meanwhile it updates the copyGuard, which may block connections to peers.
func (n *Network) CheckAddress(ctx context.Context, running *replica.Replica) {
	g := &n.guard
	unblockDials := sync.OnceFunc(func() { close(g.checked) })
	defer unblockDials()

	self, isMember := n.Resolve(n.Self.ID)
	if !isMember {
		return // The membership has no address to check.
	}
	differingAddress, confirmed := n.compareAddress(self.Address)
	if confirmed {
		return
	}
	g.mu.Lock()
	g.recordedAddress = self.Address
	g.differingAddress = differingAddress
	g.mu.Unlock()

	timer := time.AfterFunc(selfProbeWait, unblockDials)
	defer timer.Stop()
	backoff := bounded.Backoff{Min: selfProbeBackoffMin, Max: selfProbeBackoffMax}
	var loggedError string
	for {
		reachedSelf, otherAnswered := n.probeSelf(ctx, self)
		if reachedSelf {
			return
		}
		unblockDials()
		if err := g.err(); err != nil && err.Error() != loggedError {
			loggedError = err.Error()
			n.Logger.Warn("not connecting to peers", "error", err)
		}
		if !otherAnswered && differingAddress != "" {
			// Behind NAT, a node may be unable to reach itself, and then waits for a peer's connection to set
			// wasDialed. If all members wait like that, none dials. So probe the peers, which sets wasDialed on
			// their side.
			n.Probe(ctx, running.Membership().Membership.Members)
		}
		if !backoff.Wait(ctx) {
			return
		}
	}
}

// compareAddress compares the recorded address with this node's settings and hosts file. It returns the node's
// address or host name if that differs. confirmed means that the address is this node's, and needs no probe.
func (n *Network) compareAddress(recorded string) (differingAddress string, confirmed bool) {
	if recorded != n.Self.Address {
		return n.Self.Address, false
	}
	// In a pod, the hosts file has the pod's own name. A copy in another namespace has it in another domain.
	ip, nameInOtherDomain := findHost(n.gossip.hosts, hostOf(recorded))
	return nameInOtherDomain, ip != ""
}

// probeSelf probes this member's recorded address once. It updates copyGuard.otherAnswered, and returns it.
func (n *Network) probeSelf(ctx context.Context, self raft.Member) (reachedSelf, otherAnswered bool) {
	reply, err := n.Transport.Probe(ctx, self)
	// Each process has a random ID, which it sends in its replies.
	reachedSelf = reply.Process == n.gossip.process

	n.guard.mu.Lock()
	defer n.guard.mu.Unlock()
	switch {
	case reachedSelf:
		n.guard.otherAnswered = false
	case err == nil:
		n.guard.otherAnswered = true
	default:
		// A failed probe proves nothing, and keeps the last result.
	}
	return reachedSelf, n.guard.otherAnswered
}
