package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// bufferBytes is the size of the buffers on both sides of a connection.
const bufferBytes = 64 << 10

// traffic counts the bytes of a peer's connections.
type traffic struct {
	in, out atomic.Uint64
}

// stream wraps a connection to count its bytes, and to apply a timeout to each read and write.
type stream struct {
	net.Conn
	traffic *traffic
	// readTimeout and writeTimeout are the limits; 0 leaves the deadline alone.
	readTimeout  time.Duration
	writeTimeout time.Duration
	// writeFailed is set once a write has failed.
	writeFailed atomic.Bool
}

func (s *stream) Read(p []byte) (int, error) {
	if s.readTimeout > 0 {
		if err := s.SetReadDeadline(time.Now().Add(s.readTimeout)); err != nil {
			return 0, err
		}
	}
	n, err := s.Conn.Read(p)
	s.traffic.in.Add(uint64(n))
	return n, err
}

func (s *stream) Write(p []byte) (int, error) {
	if s.writeTimeout > 0 {
		if err := s.SetWriteDeadline(time.Now().Add(s.writeTimeout)); err != nil {
			return 0, err
		}
	}
	n, err := s.Conn.Write(p)
	s.traffic.out.Add(uint64(n))
	if err != nil {
		s.writeFailed.Store(true)
	}
	return n, err
}

// Close closes the connection. After a failed write it skips TLS's close_notify alert, which could block for
// seconds and delay the next dial.
func (s *stream) Close() error {
	if tlsConn, ok := s.Conn.(*tls.Conn); ok && s.writeFailed.Load() {
		return tlsConn.NetConn().Close()
	}
	return s.Conn.Close()
}

// session is a connection with a peer, before or after the handshake. One
// goroutine may read while another one writes.
type session struct {
	stream   *stream
	buffered *bufio.Writer
	reader   *wire.Reader
	writer   *wire.Writer
	// gossip is what the accepting side sent with its Welcome.
	gossip wire.Gossip
	// stopAutoClose cancels the closing of the connection at the end of newSession's context.
	stopAutoClose func() bool
}

// newSession wraps conn. It closes conn when ctx ends, which unblocks pending reads and writes.
func newSession(ctx context.Context, conn net.Conn) *session {
	s := &session{stream: &stream{Conn: conn, traffic: new(traffic)}}
	s.buffered = bufio.NewWriterSize(s.stream, bufferBytes)
	s.writer = wire.NewWriter(s.buffered)
	s.reader = wire.NewReader(bufio.NewReaderSize(s.stream, bufferBytes), wire.MaxHelloBytes)
	s.stopAutoClose = context.AfterFunc(ctx, func() { _ = s.stream.Close() })
	return s
}

// finishHandshake replaces the handshake's deadline and frame size limit with the given timeouts and limit. From
// then on, t counts the session's bytes, including the handshake.
func (s *session) finishHandshake(t *traffic, limit int, readTimeout, writeTimeout time.Duration) error {
	t.in.Add(s.stream.traffic.in.Load())
	t.out.Add(s.stream.traffic.out.Load())
	s.stream.traffic = t
	s.stream.readTimeout = readTimeout
	s.stream.writeTimeout = writeTimeout
	s.reader.SetLimit(limit)
	return s.stream.SetDeadline(time.Time{})
}

// send calls write and flushes the connection's buffer.
func (s *session) send(write func(*wire.Writer) error) error {
	if err := write(s.writer); err != nil {
		return err
	}
	return s.buffered.Flush()
}

func (s *session) close() {
	s.stopAutoClose()
	_ = s.stream.Close()
}

// withContextCause adds ctx's cause to err if ctx has ended, because err is then probably just a consequence.
func withContextCause(ctx context.Context, err error) error {
	cause := context.Cause(ctx)
	if err == nil || cause == nil || errors.Is(err, cause) {
		return err
	}
	return fmt.Errorf("%w: %w", cause, err)
}
