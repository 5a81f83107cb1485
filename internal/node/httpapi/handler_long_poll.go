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
	// stopAbort keeps Handler.End from closing the connection.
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

// release ends a detached request. cause is the result of recover. After a panic, release closes the connection,
// as net/http does.
func (c *detachedConn) release(cause any) {
	if cause != nil {
		c.Abort()
		c.handler.Logger.Error("a waiting request panicked", "cause", cause, "stack", string(debug.Stack()))
	}
	c.stopAbort()
	c.handler.detached.Done()
}

// poller is a read that may wait for a change. It must not refer to its http.Request.
type poller interface {
	// readOnce reads from the store, saves the result, and reports whether the result is new to the client. An
	// unchanged result may be dropped, so it must hold nothing that needs releasing.
	readOnce(ctx context.Context, call *gate.Call, readOpts config.ReadOptions) (changed bool, err error)
	// reply sends the last result, or returns an error and has written nothing.
	reply(w http.ResponseWriter) error
}

// poll serves a long poll: it responds when the read's result is new to the client, or when the wait times out.
// It returns errDetached if another goroutine will respond.
func (h *Handler) poll(w http.ResponseWriter, r *http.Request, to target, o gate.WaitOptions, read poller) error {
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
		done, err := p.readOnce(r.Context())
		// Detach even if the poll is already done. Otherwise many lagging readers would fill the server with
		// idle connections.
		p.detachedConn = h.detach(w, r)
		if p.detachedConn != nil {
			// The new goroutine now closes the wait. It also needs its own count against MaxRequests, because
			// Handler.serve releases the request's count on return.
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
	read poller
	// method and path stand in for the http.Request in an error response.
	method, path string
	// hedge is nil unless the read is linearizable.
	hedge *hedge
}

// readOnce reads from the store, and reports whether the poll should respond now.
func (p *longPoll) readOnce(ctx context.Context) (done bool, err error) {
	done, err = p.wait.Poll(func(readOpts config.ReadOptions) (bool, error) {
		return p.read.readOnce(ctx, p.call, readOpts)
	})
	if p.hedge != nil {
		p.hedge.reported = true
	}
	return done, err
}

// delayUnchanged delays a peer's 304, so that the client doesn't poll in a tight loop. err is the read's error.
func (p *longPoll) delayUnchanged(ctx context.Context, err error) {
	if errors.Is(err, gate.ErrForwarded) && p.hedge.response.Status == http.StatusNotModified {
		p.wait.SleepMinimum(ctx)
	}
}

// sleep waits until the result may have changed, and then reads again. Run it in a new goroutine, because a
// goroutine that has done a read keeps its grown stack.
func (p *longPoll) sleep() {
	p.wait.Sleep(p.Context())
	// Wake limits how many polls work at once. Don't count against MaxRequests while queued there, or many
	// waking polls would make new requests fail with 503.
	p.handler.gate.Leave()
	releasePermit := p.Wake()
	defer releasePermit()
	p.handler.gate.Rejoin()
	p.respondOrSleep(p.readOnce)
}

// respondOrSleep calls readOnce. It sends the response if the poll is done, and otherwise sleeps again.
func (p *longPoll) respondOrSleep(readOnce func(context.Context) (done bool, err error)) {
	again := false
	closeWait := sync.OnceFunc(p.wait.Close)
	defer func() {
		if again {
			go p.sleep()
			return
		}
		closeWait()
		p.handler.gate.Leave()
		p.release(recover())
	}()
	done, err := readOnce(p.Context())
	again = !done
	if again {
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
