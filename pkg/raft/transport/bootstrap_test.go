package transport_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// introduction is what a node with the given ID says in a bootstrap exchange.
func introduction(id raft.MemberID) wire.Bootstrap {
	return wire.Bootstrap{
		Name: nameOf(id), MemberID: id, Address: "somewhere:1", ClusterID: "cluster",
		Members: []raft.Member{{ID: id, Name: nameOf(id), Address: "somewhere:1"}},
	}
}

func TestNodesIntroduceThemselves(t *testing.T) {
	d := newDirectory()
	asked := make(chan wire.Bootstrap, 1)
	answer := introduction(2)
	answer.Initialized = true
	answer.FirstMembership = &raft.Membership{Members: answer.Members, Voters: []raft.MemberID{2}}
	a := start(t, d, 1, nil)
	b := start(t, d, 2, func(o *transport.Options) {
		o.Bootstrap = func(_ context.Context, b wire.Bootstrap) wire.Bootstrap { asked <- b; return answer }
	})
	got, err := a.Announce(context.Background(), "node-2", b.Address().String(), introduction(1))
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, answer) {
		t.Errorf("answered %+v, want %+v", got, answer)
	}
	if got := <-asked; !reflect.DeepEqual(got, introduction(1)) {
		t.Errorf("asked %+v, want %+v", got, introduction(1))
	}
}

func TestAnnounceErrors(t *testing.T) {
	d := newDirectory()
	answering := func(b wire.Bootstrap) func(*transport.Options) {
		return func(o *transport.Options) {
			o.Bootstrap = func(context.Context, wire.Bootstrap) wire.Bootstrap { return b }
		}
	}
	a := start(t, d, 1, answering(introduction(1)))
	elsewhere := start(t, d, 2, func(o *transport.Options) { answering(introduction(2))(o); o.ClusterID = "elsewhere" })
	closed := start(t, d, 3, nil)
	impostor := start(t, d, 4, answering(introduction(5)))
	nobody, nowhere := listen(t)
	_ = nobody.Close()
	for _, test := range []struct {
		name, address string
		b             wire.Bootstrap
		want          error
		text          []string
	}{
		{"another cluster", elsewhere.Address().String(), introduction(1),
			transport.ErrClusterMismatch, []string{`"cluster"`, `"elsewhere"`}},
		{"itself", a.Address().String(), introduction(1), transport.ErrWrongMember, []string{"both sides are"}},
		{"not served", closed.Address().String(), introduction(1), transport.ErrNotServed, []string{"bootstrap"}},
		{"another's answer", impostor.Address().String(), introduction(1), transport.ErrProtocol, nil},
		{"nobody there", nowhere, introduction(1), nil, []string{nowhere}},
	} {
		t.Run(test.name, func(t *testing.T) {
			_, err := a.Announce(context.Background(), "node-2", test.address, test.b)
			if err == nil || (test.want != nil && !errors.Is(err, test.want)) {
				t.Fatalf("got %v, want %v", err, test.want)
			}
			for _, text := range append(test.text, test.address) {
				if !strings.Contains(err.Error(), text) {
					t.Errorf("%q doesn't name %s", err, text)
				}
			}
		})
	}
}

func TestANodeCannotIntroduceAnother(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, nil)
	b := start(t, d, 2, func(o *transport.Options) {
		o.Bootstrap = func(context.Context, wire.Bootstrap) wire.Bootstrap {
			t.Error("the Bootstrap handler was called")
			return introduction(2)
		}
	})
	if _, err := a.Announce(context.Background(), "node-2", b.Address().String(), introduction(7)); err == nil {
		t.Error("Announce succeeded, want an error")
	}
}

func TestAnnounceEndsWithItsContext(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, nil)
	silent, address := listen(t)
	defer silent.Close()
	cause := errors.New("called off")
	ctx, cancel := context.WithCancelCause(context.Background())
	go func() {
		conn, err := silent.Accept()
		cancel(cause)
		if err == nil {
			defer conn.Close()
			_, _ = conn.Read(make([]byte, 1<<10))
			_, _ = conn.Read(make([]byte, 1))
		}
	}()
	if _, err := a.Announce(ctx, "node-2", address, introduction(1)); !errors.Is(err, cause) {
		t.Errorf("got %v, want the context's cause", err)
	}
}

func TestAnnounceReportsTheDiallersError(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, func(o *transport.Options) {
		o.Dial = func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("no way out") }
	})
	if _, err := a.Announce(context.Background(), "node-2", "peer:1", introduction(1)); err == nil ||
		!strings.Contains(err.Error(), "no way out") {
		t.Errorf("got %v, want the dialler's error", err)
	}
}

func TestConcurrentAnnouncementsAreAllAnswered(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, nil)
	b := start(t, d, 2, func(o *transport.Options) {
		o.Bootstrap = func(_ context.Context, asked wire.Bootstrap) wire.Bootstrap {
			time.Sleep(5 * time.Millisecond) // lets the calls overlap
			answer := introduction(2)
			answer.Address = asked.Address
			return answer
		}
	})
	var calls sync.WaitGroup
	for i := range 20 {
		calls.Go(func() {
			own := introduction(1)
			own.Address = fmt.Sprintf("call:%d", i)
			if got, err := a.Announce(t.Context(), "node-2", b.Address().String(), own); err != nil ||
				got.Address != own.Address {
				t.Errorf("%s got the answer to %q and the error %v", own.Address, got.Address, err)
			}
		})
	}
	calls.Wait()
}

func TestAStalledAnnouncementDelaysOnlyItsOwnAddress(t *testing.T) {
	d := newDirectory()
	stalled, resume := make(chan struct{}), make(chan struct{})
	a := start(t, d, 1, func(o *transport.Options) { o.HandshakeTimeout = testTimeout })
	slow := start(t, d, 2, func(o *transport.Options) {
		o.HandshakeTimeout = testTimeout
		stall := sync.OnceFunc(func() { close(stalled); <-resume })
		o.Bootstrap = func(context.Context, wire.Bootstrap) wire.Bootstrap { stall(); return introduction(2) }
	})
	other := start(t, d, 3, func(o *transport.Options) {
		o.Bootstrap = func(context.Context, wire.Bootstrap) wire.Bootstrap { return introduction(3) }
	})
	announce := func(ctx context.Context, to *node) error {
		_, err := a.Announce(ctx, nameOf(to.id), to.Address().String(), introduction(1))
		return err
	}
	first := make(chan error)
	go func() { first <- announce(t.Context(), slow) }()
	<-stalled
	if err := announce(t.Context(), other); err != nil {
		t.Errorf("the call to another node: %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if err := announce(ctx, slow); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("the waiting call got %v, want its timeout", err)
	}
	close(resume)
	if err := errors.Join(<-first, announce(t.Context(), slow)); err != nil {
		t.Errorf("after the stall: %v", err)
	}
}
