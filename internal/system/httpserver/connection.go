package httpserver

import (
	"container/list"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

// limitedConnection is a connection that counts against the limits of Connections until it is closed.
type limitedConnection struct {
	net.Conn
	connections *Connections
	listener    *limitedListener
	// ctx holds the values of the server's ConnContext.
	ctx context.Context // Reused when the connection returns to the server after Detach.
	// handshaking is set on a TLS connection until the server's first write, which follows the costly part of
	// the handshake.
	handshaking atomic.Bool
	// sentHello is set once the client has begun a TLS handshake. Only readHello uses it.
	sentHello bool
	// permitRelease releases the semaphore permit that the connection holds, if any. Permits limit how many connections
	// compute a handshake, or return to the server, at a time.
	permitRelease atomic.Pointer[func()]
	// earlyRead is set by Detach, which takes a waiting request out of net/http and may read nothing until input
	// arrives. Calling earlyRead starts that read now, so that it notices a Close or its deadline.
	earlyRead atomic.Pointer[func()]
	// readDeadline and writeDeadline are applied lazily, and track the operations in flight.
	readDeadline, writeDeadline deadline
	// busy is set while a request is in progress.
	busy atomic.Bool
	// reply tracks the current reply, so that ShedSlow can find slow clients.
	reply replyProgress

	// Connections.mu guards the remaining fields.
	//
	// counted is set while the connection is in Connections.open: from its admission until it is closed or
	// evicted. Only a counted connection can be detached or arriving.
	counted bool
	// admittedAt is when the connection's firstRequestGrace began.
	admittedAt time.Time
	// detached is set while the connection is outside its server (see Detach). returned is set once it has come
	// back.
	detached, returned bool
	// arriving is set on a TLS connection from its first byte until its first request ends or is detached.
	// Connections expects such a connection to need less memory soon, and may wait for that instead of evicting.
	arriving bool
	// list and element locate the connection in one of the idle lists. element is nil if it is in none.
	list    *list.List
	element *list.Element
	// idleOrder orders connections across those lists. A lower value became idle earlier.
	idleOrder uint64
}

// Close closes the connection; a second call does no harm.
func (c *limitedConnection) Close() error {
	err := c.Conn.Close()
	c.releasePermit()
	c.startRead()
	c.connections.release(c)
	return err
}

// Read implements net.Conn.
func (c *limitedConnection) Read(p []byte) (int, error) {
	if c.handshaking.Load() {
		return c.readHello(p)
	}
	return c.read(p)
}

func (c *limitedConnection) read(p []byte) (int, error) {
	if len(p) == 1 {
		// While a handler runs, net/http reads one byte in the background to notice a disconnect. Most requests
		// end quickly, so delaying that read usually saves its system call.
		c.readDeadline.delay()
	}
	if err := c.readDeadline.begin(); err != nil {
		return 0, err
	}
	defer c.readDeadline.end()
	return c.Conn.Read(p)
}

// startRead starts the read that Detach has postponed, if any; see earlyRead.
func (c *limitedConnection) startRead() {
	if start := c.earlyRead.Load(); start != nil {
		(*start)()
	}
}

func (c *limitedConnection) acquirePermit(s semaphore) {
	release := s.acquire()
	c.permitRelease.Store(&release)
}

func (c *limitedConnection) releasePermit() {
	if release := c.permitRelease.Swap(nil); release != nil {
		(*release)()
	}
}

// Write implements net.Conn.
func (c *limitedConnection) Write(p []byte) (int, error) {
	if c.handshaking.Load() {
		// The server's first write follows the costly part of the handshake.
		c.handshaking.Store(false)
		c.releasePermit()
	}
	if err := c.writeDeadline.begin(); err != nil {
		return 0, err
	}
	defer c.writeDeadline.end()
	c.reply.add(len(p))
	c.connections.writesInFlight.Add(1)
	defer c.connections.writesInFlight.Add(-1)
	return c.Conn.Write(p)
}

// CloseWrite half-closes the connection, so that the client can still read the response. net/http calls this
// method if it exists.
func (c *limitedConnection) CloseWrite() error { return closeWrite(c.Conn) }

func closeWrite(conn net.Conn) error {
	if conn, ok := conn.(interface{ CloseWrite() error }); ok {
		return conn.CloseWrite()
	}
	return nil
}

// SetReadDeadline implements net.Conn; see deadline.
func (c *limitedConnection) SetReadDeadline(t time.Time) error { return c.readDeadline.change(t) }

// SetWriteDeadline implements net.Conn; see deadline.
func (c *limitedConnection) SetWriteDeadline(t time.Time) error { return c.writeDeadline.change(t) }

// SetDeadline implements net.Conn.
func (c *limitedConnection) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}
