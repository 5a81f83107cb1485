package transport_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
)

func TestForwardUsesFourConnections(t *testing.T) {
	d := newDirectory()
	var arrived atomic.Int64
	fourArrived := make(chan struct{})
	a := start(t, d, 1, nil)
	b := start(t, d, 2, func(o *transport.Options) {
		o.Forward = func(ctx context.Context, _ raft.MemberID, request []byte) []byte {
			if arrived.Add(1) == 4 {
				close(fourArrived)
			}
			select {
			case <-fourArrived:
				return request
			case <-ctx.Done():
				return nil
			}
		}
	})
	var calls sync.WaitGroup
	for i := range 20 {
		calls.Go(func() {
			reply, err := a.Forward(t.Context(), 2, fmt.Append(nil, i))
			if want := fmt.Sprint(i); err != nil || string(reply) != want {
				t.Errorf("Forward = %q, %v; want %q", reply, err, want)
			}
		})
	}
	calls.Wait()
	if got := b.Stats().Connections; got != 4 {
		t.Errorf("%d connections, want 4", got)
	}
	if _, err := b.Forward(t.Context(), 1, nil); !errors.Is(err, transport.ErrNotServed) {
		t.Errorf("Forward without a handler = %v, want %v", err, transport.ErrNotServed)
	}
}
