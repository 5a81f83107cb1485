package httpserver

import (
	"crypto/tls"
	"net"
	"time"
)

// This file returns a detached connection to net/http. A detached connection counts for less memory, so its next
// request first needs a permit, which paces a burst, and a slot within the limits on connections.
//
// A reader's next request is read in order of arrival. Delaying it until a change has reached all readers would
// speed up the last ones. But that request may reject the change, which the node can't know before it reads it.

// resume serves the next request of a detached connection. If none has begun to arrive, the client has
// disconnected or timed out, and resume closes the connection.
func (l *limitedListener) resume(conn *hijackedConn) {
	if len(conn.unread) == 0 {
		_ = conn.Close()
		return
	}
	conn.limited.busy.Store(true)
	if err := l.readmit(conn.limited); err != nil {
		_ = conn.Close()
		return
	}
	l.returnToServer(conn)
}

// readmit waits until a detached connection has a permit and a slot. Connections get them in order.
func (l *limitedListener) readmit(lc *limitedConnection) error {
	select {
	case l.readmitting <- struct{}{}:
		defer func() { <-l.readmitting }()
	case <-l.closed:
		return net.ErrClosed
	}
	lc.acquirePermit(l.connections.resuming)
	return l.awaitSlot(lc)
}

// returnToServer gives a connection that has a slot back to net/http, which parses conn.unread again.
func (l *limitedListener) returnToServer(conn *hijackedConn) {
	_ = conn.SetReadDeadline(time.Time{})
	// net/http only takes connections from a listener, so serve a second listener that yields them.
	l.serveReturning.Do(func() {
		go func() { _ = l.server.Serve(returnListener{l}) }() // It ends with l.
	})
	select {
	case l.returning <- conn:
	case <-l.closed:
		_ = conn.Close()
	}
}

// returnListener accepts the connections that return to net/http. They are past their TLS handshake.
type returnListener struct{ *limitedListener }

// Accept implements net.Listener.
func (l returnListener) Accept() (net.Conn, error) {
	select {
	case conn := <-l.returning:
		if secure, ok := conn.Conn.(*tls.Conn); ok {
			return hijackedTLS{hijackedConn: conn, secure: secure}, nil
		}
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}
