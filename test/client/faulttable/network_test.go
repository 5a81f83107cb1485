package faulttable

import (
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// This file models TCP. Real sockets can't run in virtual time, and net.Pipe has neither buffers nor a rate.

const (
	segmentBytes = 8 << 10
	// unsentBytes stands for TCP_NOTSENT_LOWAT, which the client and the node both set.
	unsentBytes = 32 << 10
	// windowBytes is how much the kernel of a frozen process still takes.
	windowBytes = 128 << 10
	// proxyBytes is how much a proxy, a tunnel or a plain dialer takes at once.
	proxyBytes = 4 << 20
	// alertBytesMax is more than the size of a TLS alert.
	alertBytesMax = 64
)

// A link is one direction of a path. Its connections take turns, one segment each.
type link struct {
	mu sync.Mutex
	// rate returns the bytes per second, given the bytes so far. nil means no limit.
	rate         func(carriedBytes int) float64
	carriedBytes int
	freeAt       time.Time
}

// carry waits until the link has carried a number of bytes.
func (l *link) carry(bytes int) {
	l.mu.Lock()
	if l.freeAt.Before(time.Now()) {
		l.freeAt = time.Now()
	}
	if l.rate != nil {
		seconds := float64(bytes) / l.rate(l.carriedBytes)
		l.freeAt = l.freeAt.Add(time.Duration(seconds * float64(time.Second)))
	}
	l.carriedBytes += bytes
	wait := time.Until(l.freeAt)
	l.mu.Unlock()
	time.Sleep(wait)
}

type segment struct {
	// data is the unread part of buffer.
	data      []byte
	buffer    *[segmentBytes]byte
	arrivesAt time.Time
}

// segmentBuffers spares the garbage collector the gigabytes that the table transfers.
var segmentBuffers = sync.Pool{New: func() any { return new([segmentBytes]byte) }}

// A flow is one direction of a connection: a send buffer, a link and a receive buffer.
type flow struct {
	link            *link
	sendBufferBytes int
	latency         time.Duration
	// totalBytes counts the bytes that have crossed the link.
	totalBytes *atomic.Int64

	mu                         sync.Mutex
	changed                    sync.Cond
	unsent, unread             []segment
	unsentSize, unreadSize     int
	writerClosed, readerClosed bool
	readDeadline               time.Time
	deadlineTimer              *time.Timer
}

func newFlow(l *link, sendBufferBytes int, latency time.Duration, totalBytes *atomic.Int64) *flow {
	f := &flow{link: l, sendBufferBytes: sendBufferBytes, latency: latency, totalBytes: totalBytes}
	f.changed.L = &f.mu
	go f.transmit()
	return f
}

// transmit moves segments from the send buffer to the receive buffer, until the flow ends.
func (f *flow) transmit() {
	f.mu.Lock()
	defer f.mu.Unlock()
	for !f.readerClosed && !f.hasSentAll() {
		if len(f.unsent) == 0 || f.unreadSize >= windowBytes {
			f.changed.Wait()
			continue
		}
		next := f.unsent[0]
		f.mu.Unlock()
		f.link.carry(len(next.data))
		f.totalBytes.Add(int64(len(next.data)))
		f.mu.Lock()
		next.arrivesAt = time.Now().Add(f.latency)
		f.unsent = f.unsent[1:]
		f.unsentSize -= len(next.data)
		f.unread = append(f.unread, next)
		f.unreadSize += len(next.data)
		f.changed.Broadcast()
	}
}

func (f *flow) hasSentAll() bool { return f.writerClosed && len(f.unsent) == 0 }

// update calls change under the lock, and wakes all waiters.
func (f *flow) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
	f.changed.Broadcast()
}

func (f *flow) read(p []byte) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for len(f.unread) == 0 || f.readerClosed {
		switch {
		case f.readerClosed:
			return 0, net.ErrClosed
		case f.hasSentAll():
			return 0, io.EOF
		case !f.readDeadline.IsZero() && !time.Now().Before(f.readDeadline):
			return 0, os.ErrDeadlineExceeded
		}
		f.changed.Wait()
	}
	if wait := time.Until(f.unread[0].arrivesAt); wait > 0 {
		f.mu.Unlock()
		time.Sleep(wait)
		f.mu.Lock()
	}
	oldest := &f.unread[0]
	n := copy(p, oldest.data)
	oldest.data = oldest.data[n:]
	f.unreadSize -= n
	if len(oldest.data) == 0 {
		segmentBuffers.Put(oldest.buffer)
		f.unread = f.unread[1:]
		f.changed.Broadcast()
	}
	return n, nil
}

func (f *flow) write(p []byte) (written int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	// A TLS alert never waits: its writer holds a mutex, and a goroutine that waits for a mutex stops virtual time.
	mayWait := len(p) > alertBytesMax
	for written < len(p) {
		if f.writerClosed || f.readerClosed {
			return written, &net.OpError{Op: "write", Err: syscall.EPIPE}
		}
		if mayWait && f.unsentSize >= f.sendBufferBytes {
			f.changed.Wait()
			continue
		}
		buffer := segmentBuffers.Get().(*[segmentBytes]byte)
		size := copy(buffer[:], p[written:])
		f.unsent = append(f.unsent, segment{data: buffer[:size], buffer: buffer})
		f.unsentSize += size
		written += size
		f.changed.Broadcast()
	}
	return written, nil
}

func (f *flow) setReadDeadline(deadline time.Time) {
	f.update(func() {
		if f.deadlineTimer != nil {
			f.deadlineTimer.Stop()
		}
		f.readDeadline = deadline
		if deadline.After(time.Now()) {
			wakeReader := func() { f.update(func() {}) }
			f.deadlineTimer = time.AfterFunc(time.Until(deadline), wakeReader)
		}
	})
}

// A conn is one end of a connection. It ignores write deadlines.
type conn struct {
	in, out *flow
	// reader, if not nil, is the member whose process reads this end.
	reader *member
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.in.read(p)
	if c.reader != nil && n > 0 {
		c.reader.waitWhileFrozen()
	}
	return n, err
}

func (c *conn) Write(p []byte) (int, error) { return c.out.write(p) }

// Close lets written bytes drain, as TCP does, and discards the bytes that are on their way here.
func (c *conn) Close() error {
	c.out.update(func() { c.out.writerClosed = true })
	c.in.update(func() { c.in.readerClosed = true })
	return nil
}

func (c *conn) SetReadDeadline(deadline time.Time) error {
	c.in.setReadDeadline(deadline)
	return nil
}

func (c *conn) SetDeadline(deadline time.Time) error { return c.SetReadDeadline(deadline) }
func (*conn) SetWriteDeadline(time.Time) error       { return nil }
func (*conn) LocalAddr() net.Addr                    { return &net.TCPAddr{} }
func (*conn) RemoteAddr() net.Addr                   { return &net.TCPAddr{} }

// A listener accepts the connections that are sent to it, until it gets nil.
type listener chan net.Conn

func (l listener) Accept() (net.Conn, error) {
	accepted := <-l
	if accepted == nil {
		return nil, net.ErrClosed
	}
	return accepted, nil
}

func (l listener) Close() error {
	l <- nil
	return nil
}

func (listener) Addr() net.Addr { return &net.TCPAddr{} }
