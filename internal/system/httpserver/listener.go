package httpserver

import (
	"context"
	"net"
	"net/http"
	"sync"
	"time"
)

// connectionKey is the context key for a request's limitedConnection.
type connectionKey struct{}

// Listen returns a listener that accepts from l within the limits. It must be the
// server's only listener, and the server must be configured. The server may add TLS.
func (c *Connections) Listen(server *http.Server, l net.Listener) net.Listener {
	server.ConnState = c.onConnState
	addValues := server.ConnContext
	server.ConnContext = func(ctx context.Context, conn net.Conn) context.Context {
		lc := limitedOf(conn)
		if lc.ctx == nil { // A connection that returns after Detach keeps its values.
			lc.ctx = context.WithValue(ctx, connectionKey{}, lc)
			if addValues != nil {
				lc.ctx = addValues(lc.ctx, conn)
			}
		}
		return lc.ctx
	}
	return &limitedListener{
		Listener:    l,
		connections: c,
		server:      server,
		secure:      server.TLSConfig != nil,
		readmitting: make(chan struct{}, 1),
		returning:   make(chan *hijackedConn),
		closed:      make(chan struct{}),
	}
}

// limitedOf returns the limitedConnection below a connection that a server got from Listen.
func limitedOf(conn net.Conn) *limitedConnection {
	if wrapped, ok := conn.(interface{ NetConn() net.Conn }); ok {
		conn = wrapped.NetConn()
	}
	return conn.(*limitedConnection) // the server has no other listener
}

// limitedListener accepts connections within the limits of Connections.
type limitedListener struct {
	net.Listener
	connections *Connections
	server      *http.Server
	secure      bool

	// readmitting is a lock that lets one detached connection at a time wait for a slot.
	readmitting chan struct{}
	// returning passes connections back to net/http, through returnListener.
	returning      chan *hijackedConn
	serveReturning sync.Once

	closed    chan struct{}
	closeOnce sync.Once
}

// Accept accepts a connection and waits until it has a slot.
func (l *limitedListener) Accept() (net.Conn, error) {
	if l.secure {
		// Wait until a TLS handshake could run, by acquiring a permit and releasing it at once. Meanwhile
		// further clients stay in the kernel's backlog, where they cost less than accepted connections.
		release := l.connections.handshakes.acquire()
		release()
	}
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	limitUnsent(conn)
	lc := &limitedConnection{
		Conn:          conn,
		connections:   l.connections,
		listener:      l,
		readDeadline:  deadline{conn: conn},
		writeDeadline: deadline{conn: conn, isWrite: true},
	}
	lc.handshaking.Store(l.secure)
	if err := l.awaitSlot(lc); err != nil {
		return nil, err
	}
	return lc, nil
}

// awaitSlot waits until the server may serve a connection. If the listener closes first, it closes the connection.
func (l *limitedListener) awaitSlot(lc *limitedConnection) error {
	for {
		evicted, wait, retryAfter := l.connections.admit(lc)
		for _, other := range evicted {
			_ = other.Close() // The goroutine that reads from it gets an error and ends.
		}
		if wait == nil {
			return nil
		}
		// Without retryAfter, retry stays nil and never fires.
		var retry <-chan time.Time
		if retryAfter > 0 {
			retry = time.After(retryAfter)
		}
		select {
		case <-wait:
		case <-retry:
		case <-l.closed:
			_ = lc.Close()
			return net.ErrClosed
		}
	}
}

func (l *limitedListener) isClosed() bool {
	select {
	case <-l.closed:
		return true
	default:
		return false
	}
}

// Close closes the listener and its idle detached connections, which the server doesn't track.
func (l *limitedListener) Close() (err error) {
	l.closeOnce.Do(func() {
		close(l.closed)
		err = l.Listener.Close()
		idle := l.connections.oldestFirst(func(lc *limitedConnection) bool {
			return lc.listener == l && lc.detached && !lc.busy.Load()
		})
		for _, lc := range idle {
			_ = lc.Close()
		}
	})
	return err
}
