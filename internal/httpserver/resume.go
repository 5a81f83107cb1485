package httpserver

import (
	"crypto/tls"
	"net"
	"time"
)

// Detach takes a connection out of net/http while its request waits, to save memory. This file gives it back
// when the next request arrives. It then needs a permit, which paces a burst of returns, and a slot within the
// limits on connections.

// resume returns a detached connection to its server. unread is the start of the next request. If it is empty,
// the client has disconnected or timed out, and resume closes the connection.
func (l *limitedListener) resume(lc *limitedConnection, conn net.Conn, unread []byte) {
	if len(unread) == 0 {
		_ = conn.Close()
		return
	}
	lc.busy.Store(true)
	_ = conn.SetReadDeadline(time.Time{})
	// net/http only takes connections from a listener, so serve a second listener that yields them.
	l.serveResumed.Do(func() {
		go func() { _ = l.server.Serve(resumeListener{l}) }() // It ends with l.
	})
	select {
	case l.resumed <- &resumedConn{Conn: conn, limited: lc, unread: unread}:
	case <-l.closed:
		_ = conn.Close()
	}
}

// resumeListener accepts the detached connections that return to the server. They are past their TLS handshake.
type resumeListener struct{ *limitedListener }

// Accept returns the next connection once it has a permit and a slot.
func (l resumeListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.resumed:
		conn.limited.acquirePermit(l.connections.resuming)
		if err := l.awaitSlot(conn.limited); err != nil {
			return nil, err
		}
		if secure, ok := conn.Conn.(*tls.Conn); ok {
			return resumedTLS{resumedConn: conn, secure: secure}, nil
		}
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// resumedConn is a connection whose first bytes were read while it was detached.
type resumedConn struct {
	net.Conn
	limited *limitedConnection
	unread  []byte
}

// Read implements net.Conn.
func (c *resumedConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// CloseWrite half-closes the connection. net/http calls this method if it exists.
func (c *resumedConn) CloseWrite() error { return closeWrite(c.Conn) }

// NetConn returns the connection below TLS, as tls.Conn does.
func (c *resumedConn) NetConn() net.Conn { return c.limited }

// unwrap returns the inner connection and its unread bytes, for the next Detach.
func (c *resumedConn) unwrap() (net.Conn, []byte) { return c.Conn, c.unread }

// resumedTLS makes net/http set Request.TLS.
type resumedTLS struct {
	*resumedConn
	secure *tls.Conn
}

// ConnectionState returns the result of the handshake.
func (c resumedTLS) ConnectionState() tls.ConnectionState { return c.secure.ConnectionState() }
