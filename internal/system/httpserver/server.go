package httpserver

import (
	"log"
	"log/slog"
	"net/http"
	"time"
)

const (
	// readHeaderTimeout is how long a client may take to send a request's header.
	readHeaderTimeout = 10 * time.Second
	// readTimeout is how long a client may take to send a request with its body. It doesn't limit the handler
	// once the body has arrived.
	readTimeout = 30 * time.Second
	// writeTimeout limits the time from a request's header to the end of its response. Handlers that wait for a
	// change extend it.
	writeTimeout = time.Minute
	// idleTimeout is how long a connection may stay unused. It exceeds the minute that is usual for proxies, so
	// that the proxy closes first.
	idleTimeout = 2 * time.Minute
	// maxHeaderBytes bounds a request's header.
	maxHeaderBytes = 16 << 10
)

// New returns a server for the handler, with timeouts and a limit on header size. ReadTimeout and WriteTimeout
// are the handler's only protection against slow clients, so any other server for it must set them too.
func New(handler http.Handler, logger *slog.Logger) *http.Server {
	server := &http.Server{
		Handler:           handler,
		ReadHeaderTimeout: readHeaderTimeout,
		ReadTimeout:       readTimeout,
		WriteTimeout:      writeTimeout,
		IdleTimeout:       idleTimeout,
		MaxHeaderBytes:    maxHeaderBytes,
	}
	if logger != nil {
		server.ErrorLog = log.New(errorLogWriter{logger}, "", 0)
	}
	return server
}
