package httpserver

import (
	"errors"
	"net"
	"time"
)

// recordTypeHandshake is the first byte that a TLS client sends (RFC 8446, section 5.1).
const recordTypeHandshake = 22

// handshakeTimeout is how long a TLS handshake may take from the client's first byte. When a member dies, all its
// clients queue at the others. A handshake that is discarded there has cost its CPU time, and its client queues again.
const handshakeTimeout = 30 * time.Second

var errClientGone = errors.New("the client disconnected while its TLS handshake was queued")

// readHello reads a part of a TLS connection's first message, and waits for the permit to compute the handshake.
//
// A client that gave up while it was queued has left its ClientHello behind. If the server answered those, the
// queue could stay longer than the clients' timeout, and no client would connect again. So readHello fails if the
// client has closed its side. That loses no request, because a TLS client can't send one before the server's
// first write: crypto/tls accepts no early data.
func (c *limitedConnection) readHello(p []byte) (int, error) {
	// Hold a permit only while computing, not while waiting for the client.
	c.releasePermit()
	n, err := c.read(p)
	if err != nil {
		return n, err
	}
	c.connections.beginArrival(c)
	// net/http answers a plain request to this port with an explanation, even after a half-close.
	if n > 0 && p[0] == recordTypeHandshake && !c.sentHello {
		c.sentHello = true
		c.extendHandshake()
	}
	c.acquirePermit(c.connections.handshakes)
	if c.sentHello && hasHungUp(c.Conn) {
		c.releasePermit()
		return 0, errClientGone
	}
	return n, nil
}

// extendHandshake replaces the deadline that net/http derives from ReadHeaderTimeout. net/http clears the deadline
// after the handshake, but only if it has set one itself.
func (c *limitedConnection) extendHandshake() {
	if c.listener.server.ReadHeaderTimeout > 0 {
		_ = c.SetDeadline(time.Now().Add(handshakeTimeout)) // It fails only on a closed connection.
	}
}

// hasHungUp reports whether the client is known to have closed its side of a connection.
func hasHungUp(conn net.Conn) (hungUp bool) {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return false
	}
	// Both calls fail only for a closed connection, which the next read or write reports.
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { hungUp = socketHungUp(fd) })
	}
	return hungUp
}
