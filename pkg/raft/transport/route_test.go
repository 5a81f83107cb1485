package transport_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

func TestAMovedPeerIsReachedWithoutWaitingForTheDialToItsOldAddress(t *testing.T) {
	d := newDirectory()
	b := start(t, d, 2, func(o *transport.Options) {
		o.Gossip = func() wire.Gossip { return wire.Gossip{Locations: []wire.Location{{IP: "127.0.0.1"}}} }
	})
	_, port, _ := net.SplitHostPort(b.Address().String())
	d.set(b.id, "stale:1")
	var location atomic.Value
	location.Store("")
	dialing := make(chan struct{}, 16)
	a := start(t, d, 1, func(o *transport.Options) {
		o.HandshakeTimeout = 10 * testTimeout
		o.ReceiveGossip = func(g wire.Gossip) { location.Store(net.JoinHostPort(g.Locations[0].IP, port)) }
		o.Locate = func(string) string { return location.Load().(string) }
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == "stale:1" {
				dialing <- struct{}{}
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}
	})
	a.KeepOpen([]raft.MemberID{b.id})
	<-dialing
	deliver(t, b, a)
	deliver(t, a, b)
}

func TestALocationThatAnotherNodeTookOverIsTriedOnce(t *testing.T) {
	d := newDirectory()
	b, other := start(t, d, 2, nil), start(t, d, 3, nil)
	a := start(t, d, 1, func(o *transport.Options) {
		o.Locate = func(string) string { return other.Address().String() }
	})
	for _, m := range []raft.Message{heartbeat(a, b, 1), appendTo(a, b, 1, nil)} {
		a.Send([]raft.Message{m})
		b.next(t)
	}
	eventually(t, "one refusal", func() bool { return other.Stats().Refused == 1 })
}

func TestProbeIdentifiesTheMember(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, func(o *transport.Options) { o.Gossip = func() wire.Gossip { return wire.Gossip{Process: 7} } })
	start(t, d, 2, func(o *transport.Options) { o.Gossip = func() wire.Gossip { return wire.Gossip{Process: 8} } })
	for id, want := range map[raft.MemberID]uint64{1: 7, 2: 8} {
		m, _ := d.resolve(id)
		if answer, err := a.Probe(t.Context(), m); err != nil || answer.Process != want {
			t.Errorf("%v answers %v, %v", id, answer, err)
		}
		m.ID = 9
		if _, err := a.Probe(t.Context(), m); err == nil {
			t.Errorf("%v passed for another member", id)
		}
	}
}
