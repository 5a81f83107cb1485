package node

import (
	"context"
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/conclave-dev/conclave/internal/node/ops/cluster"
	"github.com/conclave-dev/conclave/internal/node/serving/forward"
	"github.com/conclave-dev/conclave/internal/system/metric"
	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// A member that can't serve a linearizable read in time forwards it to a peer that is current (up to date). This
// file connects both ends of package forward to the peer transport.

// This fails to compile unless a forwarded response fits one frame.
const _ uint = wire.MaxExchangeBytes - forward.MaxResponseBytes

// newForwarder returns the client that forwards this member's reads over the peer port.
func (n *node) newForwarder() *forward.Client {
	send := func(ctx context.Context, to uint64, request []byte) ([]byte, error) {
		return n.network.Transport.Forward(ctx, raft.MemberID(to), request)
	}
	return &forward.Client{Monitor: n.staleness, Send: send, PeerTLS: n.options.PeerTLS != ""}
}

// newForwardHandler returns transport.Options.Forward, which serves the reads of peers.
func (n *node) newForwardHandler() func(context.Context, raft.MemberID, []byte) []byte {
	server := &forward.Server{
		Handle:      n.ports.API.ServeForwarded,
		CheckSender: n.checkForwardingMember,
		PeerTLS:     n.options.PeerTLS != "",
		Logger:      n.options.Logger,
	}
	return func(ctx context.Context, from raft.MemberID, request []byte) []byte {
		return server.Serve(ctx, uint64(from), request)
	}
}

// checkForwardingMember implements forward.Server.CheckSender. It checks the membership, because the transport
// also accepts connections from removed members.
func (n *node) checkForwardingMember(id uint64) error {
	if !cluster.ContainsMember(n.replicator.Members(), raft.MemberID(id)) {
		return errors.New("the sender is not a member")
	}
	if !n.isCurrent() {
		return errors.New("this member is not current")
	}
	return nil
}

var forwardedSample = metric.Counter("conclave_forwarded_reads_total",
	"Attempts to forward a read to a peer.", "result")

func collectForwarding(ch chan<- prometheus.Metric, counts forward.Counts) {
	forwardedSample.Emit(ch, float64(counts.Served), "served")
	forwardedSample.Emit(ch, float64(counts.Failed), "failed")
	forwardedSample.Emit(ch, float64(counts.Limited), "limited")
}
