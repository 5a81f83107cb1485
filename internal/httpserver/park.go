package httpserver

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

// Parked is a request that waits for a long time, outside its server. net/http keeps two
// deep stacks and three buffers for each request, which is more than a wait itself needs.
//
// Parked is the request's http.ResponseWriter. After Finish, the connection stays parked
// until the client's next request arrives, and then returns to the server.
type Parked struct {
	reply
	one *limitedConnection
	// unread holds the bytes of the next request that were read already.
	unread []byte

	ctx    context.Context // it replaces the request's
	cancel context.CancelFunc
	// pending counts Finish and the arrival of input. The later of them resumes the connection.
	pending atomic.Int32
	idle    *time.Timer
}

// Park takes a request without a body from its server. The handler must return at once,
// and use neither w nor r again. Another goroutine then calls Finish or Abort.
// Park returns nil if the request didn't come through [Connections.Listen].
func Park(w http.ResponseWriter, r *http.Request) *Parked {
	one, _ := r.Context().Value(connectionKey{}).(*limitedConnection)
	if one == nil {
		return nil
	}
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil
	}
	p := &Parked{one: one, reply: reply{
		header: w.Header(), head: r.Method == http.MethodHead, http10: !r.ProtoAtLeast(1, 1), last: r.Close,
	}}
	p.observe = observerOf(w)
	p.ctx, p.cancel = context.WithCancel(context.Background())
	p.pending.Store(2)
	early, _ := buffered.Peek(buffered.Reader.Buffered()) // It has that many.
	p.unread = append(p.unread, early...)
	if again, ok := conn.(interface{ unwrap() (net.Conn, []byte) }); ok {
		conn, early = again.unwrap()
		p.unread = append(p.unread, early...)
	}
	p.conn = conn
	one.endTurn()
	one.connections.park(one)
	if _, secure := conn.(*tls.Conn); secure && len(p.unread) == 0 {
		// TLS may hold input that the socket no longer shows.
		_ = conn.SetReadDeadline(time.Unix(1, 0))
		_ = p.read() // An error other than the timeout comes again.
		_ = conn.SetReadDeadline(time.Time{})
	}
	if len(p.unread) > 0 {
		p.pending.Add(-1)
	} else {
		one.readNow.Store(new(whenReadable(one.Conn, p.awaitInput)))
	}
	return p
}

// Observer is a ResponseWriter that wants the status of a parked request.
type Observer interface {
	// ObserveLater is called by Park. The function that it returns is called when the reply begins.
	ObserveLater() func(status int)
}

func observerOf(w http.ResponseWriter) func(int) {
	if o, ok := w.(Observer); ok {
		return o.ObserveLater()
	}
	return nil
}

// Context ends when the client has closed the connection, and after Finish or Abort.
func (p *Parked) Context() context.Context { return p.ctx }

// Wake waits for a turn to work on the request, so that one change doesn't give every parked
// request a deep stack at once. The caller calls end when it waits again or has replied.
func (p *Parked) Wake() (end func()) { return p.one.connections.waking.take() }

// Write implements http.ResponseWriter.
func (p *Parked) Write(data []byte) (int, error) {
	p.one.connections.beginParkedWrite()
	defer p.one.connections.sendingParked.Add(-1)
	return p.reply.Write(data)
}

// FlushError sends what was written. http.ResponseController calls it.
func (p *Parked) FlushError() error {
	p.one.connections.beginParkedWrite()
	defer p.one.connections.sendingParked.Add(-1)
	return p.flush()
}

// Finish ends the reply. The connection stays open if the client may send another request.
func (p *Parked) Finish() {
	if p.end() != nil || p.last {
		p.Abort()
		return
	}
	p.cancel()
	_ = p.conn.SetWriteDeadline(time.Time{})
	_ = p.conn.SetReadDeadline(time.Now().Add(idleTimeout))
	if !p.one.connections.restParked(p.one) {
		p.Abort()
		return
	}
	p.idle = time.AfterFunc(idleTimeout, p.one.startRead)
	if p.pending.Add(-1) == 0 {
		go p.resume()
	}
}

// Abort closes the connection. A reply that has begun doesn't look complete. Any goroutine may call it.
func (p *Parked) Abort() {
	p.cancel()
	_ = p.conn.Close()
}

// awaitInput waits until the client sends its next request or closes the connection.
func (p *Parked) awaitInput() {
	if p.read() != nil {
		p.cancel() // A client that has closed only its own direction still gets the reply.
	}
	if p.pending.Add(-1) == 0 {
		p.resume()
	}
}

func (p *Parked) resume() {
	p.idle.Stop()
	p.one.listener.resume(p.one, p.conn, p.unread)
}

func (p *Parked) read() error {
	var some [16]byte
	n, err := p.conn.Read(some[:])
	p.unread = append(p.unread, some[:n]...)
	if n > 0 {
		return nil
	}
	return err
}
