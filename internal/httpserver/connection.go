package httpserver

import (
	"container/list"
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

// limitedConnection gives its place back when it is closed.
type limitedConnection struct {
	net.Conn
	connections *Connections
	listener    *limitedListener
	// ctx holds the values of the server's ConnContext.
	ctx context.Context // it outlives each stay in the server
	// greeting is set on a TLS connection until the server's first write, which follows the costly part of the handshake.
	greeting atomic.Bool
	// inTurn ends the turn that the connection holds, if any.
	inTurn atomic.Pointer[func()]
	// readNow starts the read of a parked connection, which then notices a Close or its deadline.
	readNow       atomic.Pointer[func()]
	reads, writes deadline
	// busy is set while it has a request.
	busy  atomic.Bool
	reply replyProgress

	// What follows is under Connections.mu. counted is set while it is among the open
	// ones, since admitted.
	counted  bool
	admitted time.Time
	// parked is set while it is outside its server, and returned once it has come back.
	parked, returned bool
	// arriving is set while Connections.arriving counts it.
	arriving bool
	// place is where it stands in a list of those without a request, nil if it is in
	// none, and turn tells who of two lists has been there for longer.
	list  *list.List
	place *list.Element
	turn  uint64
}

// Close closes the connection; a second call does no harm.
func (c *limitedConnection) Close() error {
	err := c.Conn.Close()
	c.endTurn()
	c.startRead()
	c.connections.forget(c)
	return err
}

// Read implements net.Conn. A server of net/http reads a single byte while it serves a request,
// to notice that the client goes. Most requests end before that is worth a call to the system.
func (c *limitedConnection) Read(p []byte) (int, error) {
	if c.greeting.Load() {
		c.endTurn()
		defer c.beginTurn(c.connections.greeting)
		defer c.connections.arrive(c)
	}
	if len(p) == 1 {
		c.reads.hold()
	}
	if err := c.reads.begin(); err != nil {
		return 0, err
	}
	defer c.reads.end()
	return c.Conn.Read(p)
}

func (c *limitedConnection) startRead() {
	if now := c.readNow.Load(); now != nil {
		(*now)()
	}
}

func (c *limitedConnection) beginTurn(t turns) { c.inTurn.Store(new(t.take())) }

func (c *limitedConnection) endTurn() {
	if end := c.inTurn.Swap(nil); end != nil {
		(*end)()
	}
}

// Write implements net.Conn.
func (c *limitedConnection) Write(p []byte) (int, error) {
	if c.greeting.Load() {
		c.greeting.Store(false)
		c.endTurn()
	}
	if err := c.writes.begin(); err != nil {
		return 0, err
	}
	defer c.writes.end()
	c.reply.add(len(p))
	c.connections.sending.Add(1)
	defer c.connections.sending.Add(-1)
	return c.Conn.Write(p)
}

// CloseWrite ends what the server has to say and leaves the client time to read it. A server of
// net/http looks for it.
func (c *limitedConnection) CloseWrite() error { return closeWrite(c.Conn) }

func closeWrite(conn net.Conn) error {
	if conn, can := conn.(interface{ CloseWrite() error }); can {
		return conn.CloseWrite()
	}
	return nil
}

// SetReadDeadline implements net.Conn; see deadline.
func (c *limitedConnection) SetReadDeadline(t time.Time) error { return c.reads.change(t) }

// SetWriteDeadline implements net.Conn; see deadline.
func (c *limitedConnection) SetWriteDeadline(t time.Time) error { return c.writes.change(t) }

// SetDeadline implements net.Conn.
func (c *limitedConnection) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}
