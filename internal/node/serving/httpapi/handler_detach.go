package httpapi

import (
	"context"
	"errors"
	"net/http"
	"runtime/debug"

	"github.com/conclave-dev/conclave/internal/system/httpserver"
)

// errDetached signals to a handler's callers that another goroutine now owns the call and the reply.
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
// detach returns nil if it can't take the connection, as in tests that have no connection.
func (h *Handler) detach(w http.ResponseWriter, r *http.Request) *detachedConn {
	h.detached.Add(1) // Count it while net/http still tracks the request, so that End can't miss it.
	conn := httpserver.Detach(w, r)
	if conn == nil {
		h.detached.Done()
		return nil
	}
	return &detachedConn{Detached: conn, handler: h, stopAbort: context.AfterFunc(h.shutdownCtx, conn.Abort)}
}

// release ends a detached request. panicValue is the result of recover. After a panic, release closes the
// connection, as net/http does.
func (c *detachedConn) release(panicValue any) {
	if panicValue != nil {
		c.Abort()
		httpserver.CountPanic()
		c.handler.Logger.Error("a waiting request panicked", "cause", panicValue, "stack", string(debug.Stack()))
	}
	c.stopAbort()
	c.handler.detached.Done()
}
