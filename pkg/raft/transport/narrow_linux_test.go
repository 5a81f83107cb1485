package transport_test

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A block needs three timeouts to cross a narrow link.
const (
	narrowBytesPerSecond = 1 << 20
	narrowBlockBytes     = 3 << 20
	narrowTimeout        = time.Second
)

// narrowListener accepts connections that carry narrowBytesPerSecond.
type narrowListener struct{ net.Listener }

func (l narrowListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	// As on a real link, the bytes wait at the sender.
	return narrowConn{conn}, conn.(*net.TCPConn).SetReadBuffer(64 << 10)
}

type narrowConn struct{ net.Conn }

func (c narrowConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	time.Sleep(time.Duration(n) * time.Second / narrowBytesPerSecond)
	return n, err
}

func (c narrowConn) Write(p []byte) (int, error) {
	time.Sleep(time.Duration(len(p)) * time.Second / narrowBytesPerSecond)
	return c.Conn.Write(p)
}

// startNarrowPair starts two nodes with TLS and a narrow link. change adjusts the options of the first.
func startNarrowPair(t *testing.T, change func(*transport.Options)) (a, b *node) {
	d, ca := newDirectory(), newAuthority(t)
	a = start(t, d, 1, func(o *transport.Options) {
		ca.options(t, "node-1")(o)
		change(o)
	})
	b = start(t, d, 2, func(o *transport.Options) {
		ca.options(t, "node-2")(o)
		echoing(o)
		l, _ := listen(t)
		o.Listener, o.ListenAddress = narrowListener{l}, ""
	})
	return a, b
}

// dialWithSmallBuffer opens a connection on which a large write blocks.
func dialWithSmallBuffer(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return conn, conn.(*net.TCPConn).SetWriteBuffer(64 << 10)
}

func TestNarrowLinkKeepsItsConnection(t *testing.T) {
	tier.Long(t)
	for name, change := range map[string]func(*transport.Options){
		"a ping behind a block": func(o *transport.Options) { o.PeerTimeout = narrowTimeout },
		"a long write":          func(o *transport.Options) { o.WriteTimeout, o.Dial = narrowTimeout, dialWithSmallBuffer },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a, b := startNarrowPair(t, change)
			a.Send([]raft.Message{appendTo(a, b, 1, make([]byte, narrowBlockBytes))})
			for i := range uint64(30) {
				time.Sleep(100 * time.Millisecond)
				a.Send([]raft.Message{appendTo(a, b, i+2, nil)})
			}
			for want := range raft.Index(31) {
				if got := b.next(t).LogIndex; got != want {
					t.Fatalf("the append after %d arrived, want the one after %d; log:\n%s", got, want, a.log)
				}
			}
			if got := a.peer(2).Connects; got != 1 {
				t.Errorf("Connects = %d, want 1; log:\n%s", got, a.log)
			}
		})
	}
}

func TestExchangeOutlastsTimeoutWhileBytesMove(t *testing.T) {
	tier.Long(t)
	a, _ := startNarrowPair(t, func(o *transport.Options) {
		o.HandshakeTimeout, o.Dial = narrowTimeout, dialWithSmallBuffer
	})
	reply, err := a.Exchange(t.Context(), 2, make([]byte, narrowBlockBytes))
	if want := len("1:") + narrowBlockBytes; err != nil || len(reply) != want {
		t.Errorf("Exchange() = %d bytes, %v; want %d bytes", len(reply), err, want)
	}
}

// The peer's kernel accepts the first bytes, and then nothing moves.
func TestFrozenPeerLosesItsLogConnection(t *testing.T) {
	d := newDirectory()
	a := start(t, d, 1, func(o *transport.Options) { o.PeerTimeout, o.WriteTimeout = 50*time.Millisecond, time.Hour })
	accepted := startStalledPeer(t, d, 3)
	data := make([]byte, 256<<10)
	eventually(t, "a second connection", func() bool {
		a.Send([]raft.Message{appendTo(a, &node{id: 3}, 1, data)})
		return accepted.Load() >= 2
	})
}
