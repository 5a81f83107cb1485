package transport_test

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
)

// failDials makes new connections fail while failing is set, as an expired certificate does.
func failDials(failing *atomic.Bool) func(*transport.Options) {
	return func(o *transport.Options) {
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if failing.Load() {
				return nil, errors.New("no new connections")
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}
	}
}

func awaitConnected(t *testing.T, from, to *node) {
	t.Helper()
	eventually(t, "the peer is connected", func() bool {
		from.KeepOpen([]raft.MemberID{to.id})
		return from.peer(to.id).Connected
	})
}

func TestKeepOpenAppendNeedsNoDial(t *testing.T) {
	var failing atomic.Bool
	d := newDirectory()
	a := start(t, d, 1, failDials(&failing))
	b := start(t, d, 2, nil)
	awaitConnected(t, a, b)
	failing.Store(true)
	a.Send([]raft.Message{appendTo(a, b, 1, []byte("value"))})
	if got := b.next(t).Kind; got != raft.KindAppendEntries {
		t.Errorf("got %v, want %v", got, raft.KindAppendEntries)
	}
}

func TestConnectedNeedsLogConnection(t *testing.T) {
	var failing atomic.Bool
	d := newDirectory()
	a := start(t, d, 1, failDials(&failing))
	b := start(t, d, 2, nil)
	deliver(t, a, b)
	failing.Store(true)
	a.KeepOpen([]raft.MemberID{b.id})
	deliver(t, a, b)
	if a.peer(b.id).Connected {
		t.Error("Connected with only the control connection: got true, want false")
	}
	failing.Store(false)
	awaitConnected(t, a, b)
}

func TestKeepOpenTakesNoSendBudget(t *testing.T) {
	const budget, each = 2 << 20, 100 << 10
	d := newDirectory()
	idle := start(t, d, 2, nil)
	stalled := start(t, d, 3, nil)
	dialing := make(chan struct{}, 16)
	a := start(t, d, 1, func(o *transport.Options) {
		o.SendBytes = budget
		o.HandshakeTimeout = 10 * testTimeout
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address == stalled.Address().String() {
				dialing <- struct{}{}
				<-ctx.Done()
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}
	})
	awaitConnected(t, a, idle)
	data := make([]byte, each)
	a.Send([]raft.Message{appendTo(a, stalled, 1, data)})
	<-dialing
	for i := range uint64(100) {
		a.Send([]raft.Message{appendTo(a, stalled, 2+i, data)})
	}
	if got := a.peer(stalled.id).QueuedBytes + each; got > budget || got < budget-each {
		t.Errorf("got %d bytes in the queue, want just under %d", got, budget)
	}
}
