package httpserver

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

// connectionKey finds a request's limitedConnection in its context.
type connectionKey struct{}

// Listen returns a listener that accepts from l within the limits. It must be the
// server's only listener, and the server must be configured. The server may add TLS.
func (c *Connections) Listen(server *http.Server, l net.Listener) net.Listener {
	server.ConnState = c.changed
	addValues := server.ConnContext
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		one := limitedOf(conn)
		if one.ctx == nil { // A connection that was parked keeps its values.
			one.ctx = context.WithValue(ctx, connectionKey{}, one)
			if addValues != nil {
				one.ctx = addValues(one.ctx, conn)
			}
		}
		return one.ctx
	}
	return &limitedListener{
		Listener: l, connections: c, server: server, secure: server.TLSConfig != nil,
		resumed: make(chan *resumedConn), ended: make(chan struct{}),
	}
}

// limitedOf returns the limitedConnection below a connection that a server got from Listen.
func limitedOf(conn net.Conn) *limitedConnection {
	if wrapped, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = wrapped.NetConn()
	}
	return conn.(*limitedConnection) // the server has no other listener
}

type limitedListener struct {
	net.Listener
	connections *Connections
	server      *http.Server
	secure      bool

	resumed      chan *resumedConn
	serveResumed sync.Once

	ended   chan struct{}
	endOnce sync.Once
}

// Accept accepts a connection and waits until it has a place.
func (l *limitedListener) Accept() (net.Conn, error) {
	if l.secure {
		// While handshakes queue, further clients wait in the kernel, where they cost less.
		l.connections.greeting.take()()
	}
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	limitUnsent(conn)
	one := &limitedConnection{
		Conn: conn, connections: l.connections, listener: l, reads: deadline{conn: conn}, writes: deadline{conn: conn, writes: true},
	}
	one.greeting.Store(l.secure)
	if err := l.awaitPlace(one); err != nil {
		return nil, err
	}
	return one, nil
}

// awaitPlace waits until the server may serve a connection. If the listener closes first, it closes the connection.
func (l *limitedListener) awaitPlace(one *limitedConnection) error {
	for {
		displaced, wait, most := l.connections.admit(one)
		for _, other := range displaced {
			_ = other.Close() // Its reader finds it closed.
		}
		if wait == nil {
			return nil
		}
		var late <-chan time.Time
		if most > 0 {
			late = time.After(most)
		}
		select {
		case <-wait:
		case <-late:
		case <-l.ended:
			_ = one.Close()
			return net.ErrClosed
		}
	}
}

// Close closes the listener and its idle parked connections, which the server doesn't know.
func (l *limitedListener) Close() (err error) {
	l.endOnce.Do(func() {
		close(l.ended)
		err = l.Listener.Close()
		for _, one := range l.connections.oldestFirst(func(one *limitedConnection) bool { return one.listener == l && one.parked && !one.busy.Load() }) {
			_ = one.Close()
		}
	})
	return err
}
