package httpapi

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/config"
)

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

	mustCloseWait := true
	defer func() {
		if mustCloseWait {
			wait.Close()
		}
	}()
	for {
		done, err := p.readAndCheck(r.Context())
		// Detach even if the poll is already done. A connection costs more memory while net/http holds it. If
		// many clients lag, all their polls end at once, and their idle connections would fill the server.
		p.conn = h.detach(w, r)
		if p.conn != nil {
			mustCloseWait = false // The new goroutine will close it.
			p.continueDetached(done, err)
			return errDetached
		}
		// The connection can't be detached, so respond or wait in this goroutine.
		if err != nil {
			p.delayUnchanged(r.Context(), err)
			return err
		}
		if done {
			wait.Close()
			mustCloseWait = false
			return read.reply(w)
		}
		wait.Sleep(r.Context())
	}
}

// longPoll is the state of a waiting read.
type longPoll struct {
	// conn is nil while net/http owns the connection.
	conn *detachedConn
	call *gate.Call
	wait *gate.Wait
	read polledRead
	// method and path stand in for the http.Request in an error response.
	method, path string
	// hedge forwards a slow linearizable read to a peer, which ends the read with gate.ErrForwarded. It is nil
	// for reads that can't be forwarded.
	hedge *hedge
}

// continueDetached hands the poll to a new goroutine. done and err are the result of its last readAndCheck.
func (p *longPoll) continueDetached(done bool, err error) {
	p.call.SetReplyHeader(p.conn.Header())
	// Handler.serve stops counting the request against MaxRequests when it returns, so count it again for the
	// new goroutine.
	p.conn.handler.gate.Rejoin()
	if !done {
		go p.sleep()
		return
	}
	// Respond with the result that was just read, instead of reading again.
	lastResult := func(context.Context) (bool, error) { return true, err }
	go p.respondOrSleep(lastResult)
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
	p.wait.Sleep(p.conn.Context())
	// One change can wake thousands of polls, so Wake queues them for a limited number of permits. Queued polls
	// must not count against MaxRequests, or new requests would fail with 503. Leave and Rejoin suspend the
	// count.
	p.conn.handler.gate.Leave()
	releasePermit := p.conn.Wake()
	defer releasePermit()
	p.conn.handler.gate.Rejoin()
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
		p.conn.handler.gate.Leave()
		p.conn.release(recover())
	}()
	done, err := readAndCheck(p.conn.Context())
	if !done {
		sleepsAgain = true
		return
	}
	p.delayUnchanged(p.conn.Context(), err)
	closeWait()
	p.respond(err)
}

// respond sends the poll's response on its detached connection, and ends the call. err is the last read's error.
func (p *longPoll) respond(err error) {
	w := p.conn.Detached
	_ = w.SetWriteDeadline(time.Now().Add(replyGrace))
	if p.conn.handler.isDraining() || p.wait.IsSentAway() {
		w.Header()["Connection"] = closeConnection
	}
	if err == nil {
		err = p.read.reply(w)
	} else if errors.Is(err, gate.ErrForwarded) {
		err = p.hedge.relay(w)
	}
	if err = p.call.End(err); err != nil {
		request := &http.Request{Method: p.method, URL: &url.URL{Path: p.path}, Body: http.NoBody}
		p.conn.handler.writeError(w, request, err)
	}
	w.Finish()
}
