package transport_test

import (
	"context"
	"net"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
)

func TestStalledPeersShareTheSendBudgetAndLeaveRoomForTheLargestMessage(t *testing.T) {
	const budget, each = 2 << 20, 100 << 10
	d := newDirectory()
	healthy, stalled := start(t, d, 2, nil), []*node{start(t, d, 3, nil), start(t, d, 4, nil)}
	dialing := make(chan struct{}, 16)
	a := start(t, d, 1, func(o *transport.Options) {
		o.SendBytes, o.HandshakeTimeout = budget, 10*testTimeout
		o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if address != healthy.Address().String() {
				dialing <- struct{}{}
				<-ctx.Done()
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}
	})
	data := make([]byte, each)
	for _, to := range stalled {
		a.Send([]raft.Message{appendTo(a, to, 1, data)})
		<-dialing
	}
	for _, to := range stalled {
		for i := range uint64(100) {
			a.Send([]raft.Message{appendTo(a, to, 2+i, data)})
		}
		full := a.peer(to.id)
		if held := full.QueuedBytes + each; held > budget/2 || held < budget/2-each {
			t.Errorf("%v holds %d bytes, want just under %d", to.id, held, budget/2)
		}
		a.Send([]raft.Message{{Kind: raft.KindAppendEntriesReply, From: a.id, To: to.id}})
		if a.peer(to.id).DroppedFull != full.DroppedFull {
			t.Error("the budget dropped an acknowledgement")
		}
	}
	for i := range uint64(3) {
		a.Send([]raft.Message{appendTo(a, healthy, 1+i, make([]byte, raft.DefaultMaxCommandBytes))})
		if got := len(healthy.next(t).Entries[0].Data); got != raft.DefaultMaxCommandBytes {
			t.Errorf("received %d bytes", got)
		}
	}
}
