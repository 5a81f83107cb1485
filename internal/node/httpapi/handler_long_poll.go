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

// errParked tells a handler's callers that another goroutine now owns the call and the reply.
var errParked = errors.New("the request is parked")

// parked is a poll or watch that goes on outside its server. See httpserver.Parked.
type parked struct {
	*httpserver.Parked
	handler *Handler
	// unwatch stops End from closing the connection.
	unwatch func() bool
}

// park returns nil if the request can't be parked, as in tests without a connection. Otherwise call leave last.
func (h *Handler) park(w http.ResponseWriter, r *http.Request) *parked {
	h.parked.Add(1) // while the server still knows of the request
	conn := httpserver.Park(w, r)
	if conn == nil {
		h.parked.Done()
		return nil
	}
	return &parked{conn, h, context.AfterFunc(h.ending, conn.Abort)}
}

// leave ends a parked request. After a panic, which cause holds, it closes the connection as net/http does.
func (p *parked) leave(cause any) {
	if cause != nil {
		p.Abort()
		p.handler.Logger.Error("a waiting request panicked", "cause", cause, "stack", string(debug.Stack()))
	}
	p.unwatch()
	p.handler.parked.Done()
}

// poller is a read that may wait for a change. It must not refer to its http.Request.
type poller interface {
	// look reads, keeps the result, and reports whether that is new to the client.
	// An unchanged result may be dropped, so it must need no release.
	look(ctx context.Context, call *gate.Call, fresh config.ReadOptions) (changed bool, err error)
	// reply sends the last result, or returns an error and has written nothing.
	reply(w http.ResponseWriter) error
}

// poll serves a read when its result is new to the client, or when the wait is over.
func (h *Handler) poll(w http.ResponseWriter, r *http.Request, to target, o gate.WaitOptions, read poller) error {
	wait, err := to.call.Wait(o)
	if err != nil {
		return err
	}
	p := &longPoll{call: to.call, hedge: to.hedge, wait: wait, read: read, method: r.Method, path: r.URL.Path}
	if p.hedge != nil {
		p.hedge.detach()
	}
	h.allowWait(w, o.Longest)
	defer func() {
		if wait != nil {
			wait.Close()
		}
	}()
	for {
		done, err := p.look(r.Context())
		// A poll that is done parks too, or a fleet that is behind would fill the server with idle connections.
		p.parked = h.park(w, r)
		if p.parked != nil {
			wait = nil
			h.gate.Rejoin()
			if done {
				go p.proceed(func(context.Context) (bool, error) { return true, err })
			} else {
				go p.sleep()
			}
			return errParked
		}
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
	*parked
	call         *gate.Call
	wait         *gate.Wait
	read         poller
	method, path string
	// hedge is nil unless the read is linearizable.
	hedge *hedge
}

func (p *longPoll) look(ctx context.Context) (done bool, err error) {
	done, err = p.wait.Look(func(fresh config.ReadOptions) (bool, error) { return p.read.look(ctx, p.call, fresh) })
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

// sleep needs a goroutine of its own, because a goroutine keeps the stack that a read has grown.
func (p *longPoll) sleep() {
	p.wait.Sleep(p.Context())
	p.handler.gate.Leave() // A fleet in the queue would exceed MaxRequests, and its next polls would get 503.
	endTurn := p.Wake()
	defer endTurn()
	p.handler.gate.Rejoin()
	p.proceed(p.look)
}

// proceed replies if look is done, and otherwise sleeps again.
func (p *longPoll) proceed(look func(context.Context) (done bool, err error)) {
	again := false
	closeWait := sync.OnceFunc(p.wait.Close)
	defer func() {
		if again {
			go p.sleep()
			return
		}
		closeWait()
		p.handler.gate.Leave()
		p.leave(recover())
	}()
	done, err := look(p.Context())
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
		err = p.read.reply(p.Parked)
	} else if errors.Is(err, gate.ErrForwarded) {
		err = p.hedge.relay(p.Parked)
	}
	if err = p.call.End(err); err != nil {
		p.handler.refuse(p.Parked, &http.Request{Method: p.method, URL: &url.URL{Path: p.path}, Body: http.NoBody}, err)
	}
	p.Finish()
}
