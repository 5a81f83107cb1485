package transport_test

import (
	"bytes"
	"errors"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/transport"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
	"github.com/conclave-dev/conclave/test/harness/tier"
)

// A sidecar is a listener behind a proxy that takes the sender's bytes at once, and passes them on later. So TCP's
// acknowledgements prove nothing.
type sidecar struct {
	net.Listener
	// bytesPerSecond limits the rate, unless it is 0.
	bytesPerSecond int
	// hangsFirstFlow makes the first connection pass on nothing after its handshake.
	hangsFirstFlow bool
	reading        sync.WaitGroup
}

// sidecarChunkBytes times the capacity of sidecarConn.chunks is more than any test sends.
const sidecarChunkBytes = 16 << 10

func (s *sidecar) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &sidecarConn{Conn: conn, bytesPerSecond: s.bytesPerSecond, chunks: make(chan []byte, 1<<14)}
	hangs := s.hangsFirstFlow
	s.hangsFirstFlow = false
	s.reading.Go(func() { c.receive(hangs) })
	return c, nil
}

type sidecarConn struct {
	net.Conn
	bytesPerSecond int
	chunks         chan []byte
	unread         []byte
}

// receive fills c.chunks until the connection ends.
func (c *sidecarConn) receive(hangs bool) {
	defer close(c.chunks)
	frame, err := wire.NewReader(c.Conn, wire.MaxHelloBytes).Next()
	if err != nil {
		return
	}
	hello, _, err := frame.HelloGossip()
	if err != nil {
		return
	}
	var first bytes.Buffer
	wire.NewWriter(&first).WriteHelloGossip(&hello, wire.Gossip{})
	c.chunks <- first.Bytes()
	for {
		chunk := make([]byte, sidecarChunkBytes)
		n, err := c.Conn.Read(chunk)
		if err != nil {
			return
		}
		if !hangs {
			c.chunks <- chunk[:n]
		}
	}
}

func (c *sidecarConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		chunk, isOpen := <-c.chunks
		if !isOpen {
			return 0, io.EOF
		}
		if c.bytesPerSecond > 0 {
			time.Sleep(time.Duration(len(chunk)) * time.Second / time.Duration(c.bytesPerSecond))
		}
		c.unread = chunk
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// startBehindSidecar starts two nodes, the second behind s.
func startBehindSidecar(t *testing.T, s *sidecar, peerTimeout time.Duration) (a, b *node) {
	t.Cleanup(s.reading.Wait)
	s.Listener, _ = listen(t)
	d := newDirectory()
	a = start(t, d, 1, func(o *transport.Options) { o.PeerTimeout = peerTimeout })
	b = start(t, d, 2, func(o *transport.Options) {
		o.Listener = s
		o.ListenAddress = ""
	})
	return a, b
}

func TestHungFlowBehindProxyIsReplaced(t *testing.T) {
	a, b := startBehindSidecar(t, &sidecar{hangsFirstFlow: true}, 200*time.Millisecond)
	// The proxy takes more than 64 KiB in each timeout.
	data := make([]byte, 128<<10)
	eventually(t, "an append arrives", func() bool {
		a.Send([]raft.Message{appendTo(a, b, 1, data)})
		time.Sleep(10 * time.Millisecond)
		return len(b.inbox) > 0
	})
}

func TestSlowFlowBehindProxyKeepsItsConnection(t *testing.T) {
	tier.Long(t)
	// The block needs four timeouts, and the second ping waits behind it for three.
	a, b := startBehindSidecar(t, &sidecar{bytesPerSecond: 1 << 20}, time.Second)
	a.Send([]raft.Message{appendTo(a, b, 1, make([]byte, 4<<20))})
	const appends = 40
	for i := range uint64(appends) {
		time.Sleep(100 * time.Millisecond)
		a.Send([]raft.Message{appendTo(a, b, i+2, nil)})
	}
	for want := range raft.Index(appends + 1) {
		if got := b.next(t).LogIndex; got != want {
			t.Fatalf("the append after %d arrived, want the one after %d; log:\n%s", got, want, a.log)
		}
	}
	if got := a.peer(2).Connects; got != 1 {
		t.Errorf("Connects = %d, want 1; log:\n%s", got, a.log)
	}
}

func TestOnlyTheLogGetsReceipts(t *testing.T) {
	for purpose, want := range map[wire.Purpose]int{wire.PurposeLog: 4, wire.PurposeControl: 0} {
		b := start(t, newDirectory(), 2, nil)
		h := hello
		h.Purpose = purpose
		conn, _ := sendHello(t, b, h)
		writer := wire.NewWriter(conn)
		// Each message is smaller than 64 KiB, so no read spans two receipts.
		receipts := 0
		for range 8 {
			message := appendTo(&node{id: 1}, b, 1, make([]byte, 33<<10))
			if err := errors.Join(writer.WriteMessage(&message, nil), writer.WritePing()); err != nil {
				t.Fatal(err)
			}
			receipts += countReceiptsBeforePong(t, conn)
		}
		if receipts != want {
			t.Errorf("purpose %v: %d receipts for 264 KiB, want %d", purpose, receipts, want)
		}
	}
}

func countReceiptsBeforePong(t *testing.T, conn net.Conn) int {
	t.Helper()
	reader := wire.NewReader(conn, wire.MaxHelloBytes)
	for receipts := 0; ; receipts++ {
		frame, err := reader.Next()
		if err != nil {
			t.Fatal(err)
		}
		if frame.Kind == wire.KindPong {
			return receipts
		}
		if frame.Kind != wire.KindReceipt {
			t.Fatalf("got a frame of kind %d, want a receipt or a pong", frame.Kind)
		}
	}
}
