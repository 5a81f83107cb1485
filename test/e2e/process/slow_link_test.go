//go:build linux

package process

import (
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

// A slowLink is a TCP proxy that is slow, but loses nothing. Its connections share the bandwidth of each direction.
// It needs no root, and no kernel with netem.
type slowLink struct {
	address string
	// megabits is the rate in Mbit/s, or 0 for no limit.
	megabits  int
	roundTrip time.Duration
	// bytes counts both directions.
	bytes atomic.Int64
	// inbound leads to the target, and outbound back.
	inbound, outbound wire
}

// A wire is one direction of a slowLink.
type wire struct {
	mu     sync.Mutex
	freeAt time.Time
}

// transmit waits until the wire has carried a number of bytes.
func (w *wire) transmit(bytes, megabits int) {
	w.mu.Lock()
	// A sender that wakes late may catch up, so that a busy machine doesn't lower the rate.
	earliest := time.Now().Add(-50 * time.Millisecond)
	if w.freeAt.Before(earliest) {
		w.freeAt = earliest
	}
	w.freeAt = w.freeAt.Add(time.Duration(8*bytes) * time.Microsecond / time.Duration(megabits))
	done := w.freeAt
	w.mu.Unlock()
	time.Sleep(time.Until(done))
}

// start listens on the target's host, and forwards to the target until the test ends.
func (l *slowLink) start(t *testing.T, target string) {
	t.Helper()
	host, _, _ := net.SplitHostPort(target)
	// With loopback's large buffers and segments, the sender would see megabytes acknowledged at once.
	config := net.ListenConfig{Control: func(_, _ string, conn syscall.RawConn) error {
		return conn.Control(func(fd uintptr) {
			syscall.SetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_RCVBUF, 64<<10)
			syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_MAXSEG, 1400)
		})
	}}
	config.SetMultipathTCP(false)
	listener, err := config.Listen(t.Context(), "tcp", net.JoinHostPort(host, "0"))
	mustSucceed(t, err)
	l.address = listener.Addr().String()
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", target)
			if err != nil {
				near.Close()
				continue
			}
			go l.forward(near, far, &l.inbound)
			go l.forward(far, near, &l.outbound)
		}
	}()
}

// forward copies one direction of a connection, until either side ends.
func (l *slowLink) forward(from, to net.Conn, w *wire) {
	type packet struct {
		data    []byte
		arrival time.Time
	}
	inFlight := make(chan packet, 128)
	defer close(inFlight)
	go func() {
		defer to.Close()
		for p := range inFlight {
			time.Sleep(time.Until(p.arrival))
			if _, err := to.Write(p.data); err != nil {
				from.Close()
			}
		}
	}()
	for {
		data := make([]byte, 16<<10)
		n, err := from.Read(data)
		if err != nil {
			return
		}
		if l.megabits > 0 {
			w.transmit(n, l.megabits)
		}
		l.bytes.Add(int64(n))
		inFlight <- packet{data[:n], time.Now().Add(l.roundTrip / 2)}
	}
}
