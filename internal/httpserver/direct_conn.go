package httpserver

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"log"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"sync"
	"time"
)

const (
	// requestStartBytes is how much of a request ends a connection's idle time, as in net/http.
	requestStartBytes = 4
	// headerRestTimeout is how long Direct waits in its second read of a header. A slower or more fragmented
	// header goes to net/http, which applies readHeaderTimeout.
	headerRestTimeout = 100 * time.Millisecond
)

var inputBuffers = sync.Pool{New: func() any { return new([maxSimpleBytes]byte) }}

// directConn is a connection while Direct serves it. It keeps its slot and its weight in Connections, like a
// connection in net/http. One goroutine uses it, apart from awaitHangUp.
type directConn struct {
	// conn is nil once it has another owner.
	conn    *hijackedConn
	handler http.Handler
	// errorLog is the server's log.
	errorLog *log.Logger
	// buffer receives the input. conn.unread may point into it, until giveUp.
	buffer     *[maxSimpleBytes]byte
	remoteAddr string
	tlsState   *tls.ConnectionState
	// header is the header of each reply in turn, because a new map would have to grow every time.
	header http.Header

	// cancel ends the context of the running request. It is nil between requests, and after stopHangUpWatch.
	cancel context.CancelFunc
	// hangUpTimer runs awaitHangUp, which sends to hangUpDone when it ends.
	hangUpTimer *time.Timer
	hangUpDone  chan struct{}
}

func newDirectConn(conn *hijackedConn, handler http.Handler) *directConn {
	c := &directConn{
		conn:       conn,
		handler:    handler,
		errorLog:   cmp.Or(conn.limited.listener.server.ErrorLog, log.Default()),
		buffer:     inputBuffers.Get().(*[maxSimpleBytes]byte),
		remoteAddr: conn.RemoteAddr().String(),
		header:     http.Header{},
		hangUpDone: make(chan struct{}, 1),
	}
	if secure, ok := conn.Conn.(*tls.Conn); ok {
		c.tlsState = new(secure.ConnectionState())
	}
	conn.limited.direct.Store(true)
	return c
}

// nextRequest waits for a simple request. It returns nil if the connection must close, and after it has returned
// the connection to net/http.
func (c *directConn) nextRequest() *http.Request {
	lc := c.conn.limited
	// The connection is marked as direct and idle before this check. So either the check sees a closed listener,
	// or the listener's Close sees the connection, and closes it.
	if lc.listener.isClosed() {
		return nil
	}
	if err := c.awaitInput(); err != nil {
		return nil
	}
	r, size := parseSimple(c.conn.unread)
	if r == nil {
		lc.listener.returnToServer(c.giveUp())
		return nil
	}
	c.conn.unread = c.conn.unread[size:]
	lc.busy.Store(true)
	// The listener's Close may have seen the connection as idle. Don't start a request that it would interrupt.
	if lc.listener.isClosed() {
		return nil
	}
	return r
}

// awaitInput waits until a request has begun, and briefly for the rest of its header.
func (c *directConn) awaitInput() error {
	_ = c.conn.SetReadDeadline(time.Now().Add(idleTimeout))
	for len(c.conn.unread) < requestStartBytes {
		if err := c.fill(); err != nil {
			return err
		}
	}
	// A second read is the rule after Detach, which reads only a request's first bytes.
	if len(c.conn.unread) < maxSimpleBytes && !bytes.Contains(c.conn.unread, headerEnd) {
		_ = c.conn.SetReadDeadline(time.Now().Add(headerRestTimeout))
		_ = c.fill() // net/http's next read repeats any error other than the timeout.
	}
	return nil
}

// fill appends input to conn.unread, which must be shorter than the buffer. It returns an error only if it got none.
func (c *directConn) fill() error {
	kept := copy(c.buffer[:], c.conn.unread)
	n, err := c.conn.Conn.Read(c.buffer[kept:])
	c.conn.unread = c.buffer[:kept+n]
	if n > 0 {
		return nil
	}
	return err
}

// respond runs the handler and sends its reply. It reports whether c may serve another request. Each request gets
// a new context and reply, and an empty header, so nothing passes from one caller to the next.
func (c *directConn) respond(r *http.Request) (keepServing bool) {
	lc := c.conn.limited
	ctx, cancel := context.WithCancel(lc.ctx)
	defer cancel()
	*r = *r.WithContext(ctx) // Copying it back saves an allocation.
	r.RemoteAddr = c.remoteAddr
	r.TLS = c.tlsState
	w := &directReply{owner: c, reply: newReply(c.conn, r, c.header)}

	_ = c.conn.SetWriteDeadline(time.Now().Add(writeTimeout))
	c.startHangUpWatch(cancel)
	c.handler.ServeHTTP(w, r)
	c.stopHangUpWatch()
	if c.conn == nil {
		return false // The handler has called Detach.
	}
	if err := w.end(); err != nil || w.closeAfter {
		return false
	}
	clear(c.header)
	_ = c.conn.SetWriteDeadline(time.Time{})
	lc.releasePermit()
	lc.connections.markIdle(lc)
	return true
}

// startHangUpWatch arranges to call cancel if the client disconnects. Most requests end within maxDelay, and need
// neither a goroutine nor a read for that. Until stopHangUpWatch, only awaitHangUp may use conn.unread.
func (c *directConn) startHangUpWatch(cancel context.CancelFunc) {
	c.cancel = cancel
	_ = c.conn.SetReadDeadline(time.Time{})
	if c.hangUpTimer == nil {
		c.hangUpTimer = time.AfterFunc(maxDelay, c.awaitHangUp)
	} else {
		c.hangUpTimer.Reset(maxDelay)
	}
}

// awaitHangUp reads until the client disconnects or sends more, or until stopHangUpWatch.
func (c *directConn) awaitHangUp() {
	err := c.conn.readAhead()
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.cancel() // Don't close: a client that has only half-closed still gets the reply.
	}
	c.hangUpDone <- struct{}{}
}

// stopHangUpWatch returns when awaitHangUp has ended or can't start any more. It may be called repeatedly.
func (c *directConn) stopHangUpWatch() {
	if c.cancel == nil {
		return
	}
	prevented := c.hangUpTimer.Stop()
	if !prevented {
		_ = c.conn.SetReadDeadline(longAgo)
		<-c.hangUpDone
	}
	c.cancel = nil
}

// giveUp returns the connection for its next owner, without deadlines and without a reference to the buffer.
func (c *directConn) giveUp() *hijackedConn {
	c.stopHangUpWatch()
	conn := c.conn
	c.conn = nil
	conn.unread = append([]byte(nil), conn.unread...)
	_ = conn.SetDeadline(time.Time{})
	conn.limited.direct.Store(false)
	return conn
}

// end closes the connection, unless it has another owner. panicValue is the result of recover. After a panic, the
// reply stays incomplete, so that the client can't mistake it for a whole one.
func (c *directConn) end(panicValue any) {
	if panicValue != nil && panicValue != http.ErrAbortHandler { //nolint:errorlint // net/http compares it so too.
		c.errorLog.Printf("http: panic serving %s: %v\n%s", c.remoteAddr, panicValue, debug.Stack())
	}
	if c.conn != nil {
		_ = c.giveUp().Close()
	}
	inputBuffers.Put(c.buffer)
}

// directReply is the http.ResponseWriter of a direct request.
type directReply struct {
	reply
	owner *directConn
}

// FlushError sends what was written. http.ResponseController calls it.
func (w *directReply) FlushError() error { return w.flush() }

// Hijack implements http.Hijacker, so that Detach works on both paths. The connection itself holds the unread
// input, so the buffers are empty and minimal.
func (w *directReply) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	if w.owner.conn == nil {
		return nil, nil, http.ErrHijacked
	}
	conn := w.owner.giveUp()
	return conn, bufio.NewReadWriter(bufio.NewReaderSize(conn, 1), bufio.NewWriterSize(conn, 1)), nil
}
