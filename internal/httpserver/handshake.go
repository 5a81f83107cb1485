package httpserver

import (
	"errors"
	"net"
)

// recordTypeHandshake is the first byte that a TLS client sends (RFC 8446, section 5.1).
const recordTypeHandshake = 22

var errClientGone = errors.New("the client disconnected while its TLS handshake was queued")

// readHello reads a part of a TLS connection's first message, and waits for the permit to compute the handshake.
//
// A client that gave up while it was queued has left its ClientHello behind. If the server answered those, the
// queue could stay longer than the clients' timeout, and nobody would connect again. So readHello fails if the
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
	if n > 0 && p[0] == recordTypeHandshake {
		c.sentHello = true
	}
	c.acquirePermit(c.connections.handshakes)
	if c.sentHello && hasHungUp(c.Conn) {
		c.releasePermit()
		return 0, errClientGone
	}
	return n, nil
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
