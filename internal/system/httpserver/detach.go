package httpserver

import (
	"context"
	"crypto/tls"
	"maps"
	"net/http"
	"sync/atomic"
	"time"
)

// Detached is a long-waiting request whose connection was hijacked from its server, to save memory. net/http
// keeps two deep stacks and three buffers for each request, and a waiting request needs none of them.
//
// Detached is the request's http.ResponseWriter. After Finish, the connection stays detached until the client's
// next request arrives. The server then serves that request.
type Detached struct {
	reply

	ctx    context.Context // Replaces the request's context, which ends when the handler returns.
	cancel context.CancelFunc
	// pending counts down two events: Finish, and the arrival of input. The later event resumes the connection.
	pending   atomic.Int32
	idleTimer *time.Timer
}

// Detach hijacks a request without a body from its server. The handler must return at once, and not use w, its
// header, or r again. Another goroutine then calls Finish or Abort. Detach returns nil if the request didn't come
// through [Connections.Listen], or can't be hijacked.
func Detach(w http.ResponseWriter, r *http.Request) *Detached {
	lc, _ := r.Context().Value(connectionKey{}).(*limitedConnection)
	if lc == nil {
		return nil
	}
	conn, err := hijack(w, lc)
	if err != nil {
		return nil
	}
	d := &Detached{reply: newReply(conn, r, maps.Clone(w.Header()))}
	d.observe = observerOf(w)
	d.ctx, d.cancel = context.WithCancel(context.Background())
	d.pending.Store(2)
	// A connection that has just been resumed holds a permit that paces resumptions.
	lc.releasePermit()
	lc.connections.markDetached(lc)
	d.watchInput()
	return d
}

// watchInput makes pending count down when the client sends its next request or disconnects. It doesn't block.
func (d *Detached) watchInput() {
	if _, secure := d.conn.Conn.(*tls.Conn); secure && len(d.conn.unread) == 0 {
		// The TLS layer may have buffered input, which polling the socket would miss. A read with an expired
		// deadline returns that input without blocking.
		_ = d.conn.SetReadDeadline(longAgo)
		_ = d.conn.readAhead() // The next read repeats any error other than the timeout.
		_ = d.conn.SetReadDeadline(time.Time{})
	}
	if len(d.conn.unread) > 0 {
		d.pending.Add(-1) // The input has already arrived.
		return
	}
	// Run awaitInput when the socket has input. earlyRead lets Close and the idle timer run it earlier.
	startNow := whenReadable(d.conn.limited.Conn, d.awaitInput)
	d.conn.limited.earlyRead.Store(&startNow)
}

// Observer is a ResponseWriter that wants the status of a detached request.
type Observer interface {
	// ObserveLater is called by Detach. The function that it returns is called when the reply begins.
	ObserveLater() func(status int)
}

func observerOf(w http.ResponseWriter) func(int) {
	if o, ok := w.(Observer); ok {
		return o.ObserveLater()
	}
	return nil
}

// Context ends when the client has closed the connection, and after Finish or Abort.
func (d *Detached) Context() context.Context { return d.ctx }

// Wake waits for a permit to work on the request. One change can wake all detached requests, and each needs a
// deep stack while it works, so only a few may work at a time. The caller calls release when it waits again or
// has replied. Wake grows the goroutine's stack, so the next wait belongs in a new goroutine.
func (d *Detached) Wake() (release func()) {
	release = d.conn.limited.connections.waking.acquire()
	growStack()
	return release
}

// BeginSend waits for a permit to encode and send a stream's next events. One change can wake all streams, and each
// holds buffers until its client has read them, so the others must wait before they take any. The caller calls release
// after its flush. The permit lasts for at most slowAfter, so that stalled clients can't stop the others.
func (d *Detached) BeginSend() (release func()) {
	c := d.conn.limited.connections
	c.sending <- struct{}{}
	for c.mustDelaySends() {
		time.Sleep(shedInterval)
	}
	return c.sending.startLease(slowAfter)
}

// Header implements http.ResponseWriter. It is empty once the reply's header is sent.
func (d *Detached) Header() http.Header {
	if d.header == nil {
		return http.Header{}
	}
	return d.header
}

// Write implements http.ResponseWriter.
func (d *Detached) Write(data []byte) (int, error) {
	d.conn.limited.connections.beginDetachedWrite()
	defer d.conn.limited.connections.detachedWrites.Add(-1)
	return d.reply.Write(data)
}

// FlushError sends what was written. http.ResponseController calls it.
func (d *Detached) FlushError() error {
	d.conn.limited.connections.beginDetachedWrite()
	defer d.conn.limited.connections.detachedWrites.Add(-1)
	err := d.flush()
	d.header = nil // Free it, because a stream may last long.
	return err
}

// Finish ends the reply. The connection stays open if the client may send another request.
func (d *Detached) Finish() {
	if err := d.end(); err != nil || d.closeAfter {
		d.Abort()
		return
	}
	d.header = nil // Free it, because the connection may stay idle for long.
	d.cancel()
	_ = d.conn.SetWriteDeadline(time.Time{})
	_ = d.conn.SetReadDeadline(time.Now().Add(idleTimeout))
	lc := d.conn.limited
	lc.connections.markIdle(lc)
	// Either this check sees a closed listener, or the listener's Close sees the idle connection.
	if lc.listener.isClosed() {
		d.Abort()
		return
	}
	// The read deadline above affects only a running read, and an idle connection may have no such read. So the timer
	// starts the read, which then fails and closes the connection.
	d.idleTimer = time.AfterFunc(idleTimeout, lc.startRead)
	if d.pending.Add(-1) == 0 {
		go d.resume()
	}
}

// Abort closes the connection without completing the reply. Any goroutine may call it.
func (d *Detached) Abort() {
	d.cancel()
	_ = d.conn.Close()
}

// awaitInput waits until the client sends its next request or closes the connection.
func (d *Detached) awaitInput() {
	if d.conn.readAhead() != nil {
		d.cancel() // Don't close: a client that has only half-closed still gets the reply.
	}
	if d.pending.Add(-1) == 0 {
		d.resume()
	}
}

func (d *Detached) resume() {
	d.idleTimer.Stop()
	d.conn.limited.listener.resume(d.conn)
}
