package httpserver

import (
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"time"
)

// longAgo is a deadline that makes a read or write fail at once.
var longAgo = time.Unix(1, 0)

// hijackedConn is a connection outside net/http. It has one owner at a time: a Detached, or its server once it
// has returned. The owner passes it on between two requests, so unread always starts a request.
type hijackedConn struct {
	// Conn is limited itself, or the TLS connection above it.
	net.Conn
	limited *limitedConnection
	// unread holds the input that was read from Conn, but not parsed yet.
	unread []byte
}

// hijack takes a request's connection from net/http. The request must have no body.
func hijack(w http.ResponseWriter, lc *limitedConnection) (*hijackedConn, error) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, err
	}
	var hijacked *hijackedConn
	// Unwrap a connection that was hijacked before, so that wrappers don't pile up.
	switch conn := conn.(type) {
	case *hijackedConn:
		hijacked = conn
	case hijackedTLS:
		hijacked = conn.hijackedConn
	default:
		hijacked = &hijackedConn{Conn: conn, limited: lc}
	}
	input, _ := buffered.Peek(buffered.Reader.Buffered()) // Peeking at buffered bytes can't fail.
	hijacked.unread = slices.Concat(input, hijacked.unread)
	return hijacked, nil
}

// readAhead appends a few bytes of input to unread. It returns an error only if it got none.
func (c *hijackedConn) readAhead() error {
	var buffer [16]byte
	n, err := c.Conn.Read(buffer[:])
	c.unread = append(c.unread, buffer[:n]...)
	if n > 0 {
		return nil
	}
	return err
}

// Read implements net.Conn. It yields unread first.
func (c *hijackedConn) Read(p []byte) (int, error) {
	if len(c.unread) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.unread)
	c.unread = c.unread[n:]
	if len(c.unread) == 0 {
		c.unread = nil // Free the array, because the connection may live long.
	}
	return n, nil
}

// CloseWrite half-closes the connection. net/http calls this method if it exists.
func (c *hijackedConn) CloseWrite() error { return closeWrite(c.Conn) }

// NetConn returns the connection below TLS, as tls.Conn does.
func (c *hijackedConn) NetConn() net.Conn { return c.limited }

// hijackedTLS makes net/http set Request.TLS.
type hijackedTLS struct {
	*hijackedConn
	secure *tls.Conn
}

// ConnectionState returns the result of the handshake.
func (c hijackedTLS) ConnectionState() tls.ConnectionState { return c.secure.ConnectionState() }
