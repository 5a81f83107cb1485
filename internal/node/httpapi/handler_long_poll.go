package httpapi

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"runtime/debug"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/httpserver"
	"github.com/conclave-dev/conclave/internal/node/gate"
	"github.com/conclave-dev/conclave/pkg/config"
)

// errDetached tells a handler's callers that another goroutine now owns the call and the reply.
var errDetached = errors.New("the request is detached")

// detachedConn is the connection of a long poll or watch that has been hijacked from net/http, so that waiting
// needs little memory.
type detachedConn struct {
	*httpserver.Detached
	handler *Handler
	// stopAbort unregisters the callback that closes the connection at shutdown.
	stopAbort func() bool
}

// detach takes over a request's connection from net/http. The caller must call release when the request is done.
// detach returns nil if it can't take the connection, as in tests that have none.
func (h *Handler) detach(w http.ResponseWriter, r *http.Request) *detachedConn {
	h.detached.Add(1) // Count it while net/http still tracks the request, so that End can't miss it.
	conn := httpserver.Detach(w, r)
	if conn == nil {
		h.detached.Done()
		return nil
	}
	return &detachedConn{conn, h, context.AfterFunc(h.shutdownCtx, conn.Abort)}
}

// release ends a detached request. panicValue is the result of recover. After a panic, release closes the
// connection, as net/http does.
func (c *detachedConn) release(panicValue any) {
	if panicValue != nil {
		c.Abort()
		c.handler.Logger.Error("a waiting request panicked", "cause", panicValue, "stack", string(debug.Stack()))
	}
	c.stopAbort()
	c.handler.detached.Done()
}

// polledRead is the read that a long poll repeats until its result changes, such as the read of one key. It
// must not refer to its http.Request, so that a waiting poll doesn't keep the request in memory.
type polledRead interface {
	// readOnce reads from the store, saves the result, and reports whether the result is new to the client. An
	// unchanged result may be dropped, so it must hold nothing that needs releasing.
	readOnce(ctx context.Context, call *gate.Call, readOpts config.ReadOptions) (changed bool, err error)
	// reply sends the last result, or returns an error and has written nothing.
	reply(w http.ResponseWriter) error
}

// poll serves a long poll: it responds when the read's result is new to the client, or when the wait times out.
//
// Normally it reads once, takes the connection over from net/http, and returns errDetached. From then on, sleep
// and respondOrSleep alternate in other goroutines until the response is sent. The loop below repeats only if
// the connection can't be taken over.
func (h *Handler) poll(
	w http.ResponseWriter, r *http.Request, to target, o gate.WaitOptions, read polledRead,
) error {
	wait, err := to.call.Wait(o)
	if err != nil {
		return err
	}
	p := &longPoll{call: to.call, hedge: to.hedge, wait: wait, read: read, method: r.Method, path: r.URL.Path}
	if p.hedge != nil {
		p.hedge.releaseRequest()
	}
	h.extendWriteDeadline(w, o.Timeout)
	defer func() {
		if wait != nil {
			wait.Close()
		}
	}()
	for {
		done, err := p.readAndCheck(r.Context())
		// Detach even if the poll is already done. A connection costs more memory while net/http holds it. If
		// many clients lag, all their polls end at once, and their idle connections would fill the server.
		p.detachedConn = h.detach(w, r)
		if p.detachedConn != nil {
			// The new goroutine will close the wait, so disarm the deferred Close. Handler.serve stops counting
			// the request against MaxRequests when it returns, so Rejoin counts it again for that goroutine.
			wait = nil
			h.gate.Rejoin()
			if done {
				// Respond with the result that was just read, instead of reading again.
				go p.respondOrSleep(func(context.Context) (bool, error) { return true, err })
			} else {
				go p.sleep()
			}
			return errDetached
		}
		// The connection can't be detached, so respond or wait in this goroutine.
		if err != nil {
			p.delayUnchanged(r.Context(), err)
			return err
		} else if done {
			wait.Close()
			wait = nil
			return read.reply(w)
		}
		wait.Sleep(r.Context())
	}
}

// longPoll is the state of a waiting read.
type longPoll struct {
	// detachedConn is nil while net/http owns the connection.
	*detachedConn
	call *gate.Call
	wait *gate.Wait
	read polledRead
	// method and path stand in for the http.Request in an error response.
	method, path string
	// hedge forwards a slow linearizable read to a peer, which ends the read with gate.ErrForwarded. It is nil
	// for reads that can't be forwarded.
	hedge *hedge
}

// readAndCheck reads from the store, and reports whether the poll should respond now: the result has changed,
// the read has failed, or the wait is over.
func (p *longPoll) readAndCheck(ctx context.Context) (done bool, err error) {
	done, err = p.wait.Poll(func(readOpts config.ReadOptions) (bool, error) {
		return p.read.readOnce(ctx, p.call, readOpts)
	})
	if p.hedge != nil {
		// The first read has passed the client's Conclave-Reader header on to the leader. A peer must not repeat
		// it.
		p.hedge.reported = true
	}
	return done, err
}

// delayUnchanged sleeps if the read, which returned err, was forwarded and got a 304. A peer doesn't wait for a
// change, so without a delay the client would poll in a tight loop.
func (p *longPoll) delayUnchanged(ctx context.Context, err error) {
	if errors.Is(err, gate.ErrForwarded) && p.hedge.response.Status == http.StatusNotModified {
		p.wait.SleepMinimum(ctx)
	}
}

// sleep waits until the result may have changed, and then reads again. Run it in a new goroutine: a read grows
// its goroutine's stack, and each sleeping poll would otherwise hold that memory.
func (p *longPoll) sleep() {
	p.wait.Sleep(p.Context())
	// One change can wake thousands of polls, so Wake queues them for a limited number of permits. Queued polls
	// must not count against MaxRequests, or new requests would fail with 503. Leave and Rejoin suspend the
	// count.
	p.handler.gate.Leave()
	releasePermit := p.Wake()
	defer releasePermit()
	p.handler.gate.Rejoin()
	p.respondOrSleep(p.readAndCheck)
}

// respondOrSleep calls readAndCheck. It sends the response if the poll is done, and otherwise sleeps again.
func (p *longPoll) respondOrSleep(readAndCheck func(context.Context) (done bool, err error)) {
	sleepsAgain := false
	// The wait is closed before the response is written, so that a slow client holds no watch slot. The deferred
	// call covers a panic before that.
	closeWait := sync.OnceFunc(p.wait.Close)
	defer func() {
		if sleepsAgain {
			go p.sleep()
			return
		}
		closeWait()
		p.handler.gate.Leave()
		p.release(recover())
	}()
	done, err := readAndCheck(p.Context())
	sleepsAgain = !done
	if sleepsAgain {
		return
	}
	p.delayUnchanged(p.Context(), err)
	closeWait()
	_ = p.SetWriteDeadline(time.Now().Add(replyGrace))
	if p.handler.closesConnections() {
		p.Header()["Connection"] = closeConnection
	}
	if err == nil {
		err = p.read.reply(p.Detached)
	} else if errors.Is(err, gate.ErrForwarded) {
		err = p.hedge.relay(p.Detached)
	}
	if err = p.call.End(err); err != nil {
		p.handler.writeError(p.Detached, &http.Request{Method: p.method, URL: &url.URL{Path: p.path}, Body: http.NoBody}, err)
	}
	p.Finish()
}
