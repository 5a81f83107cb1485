package httpserver

import (
	"log/slog"
	"strings"
	"sync/atomic"
)

var panics atomic.Uint64

// Panics returns the number of requests whose handler has panicked in this process.
func Panics() uint64 { return panics.Load() }

// CountPanic counts a panic that the caller has recovered and logged. A server from [New] counts its own.
func CountPanic() { panics.Add(1) }

// errorLogWriter receives the lines of a server's ErrorLog, which is where net/http reports a panic.
type errorLogWriter struct{ logger *slog.Logger }

// Write logs a panic as an error. The other lines are mostly about clients' connections, and get the debug level.
func (w errorLogWriter) Write(line []byte) (int, error) {
	message := strings.TrimSuffix(string(line), "\n")
	isPanic := strings.HasPrefix(message, "http: panic serving") || strings.HasPrefix(message, "http2: panic serving")
	if isPanic {
		CountPanic()
		cause, stack, _ := strings.Cut(message, "\n")
		w.logger.Error("a request panicked", "cause", cause, "stack", stack)
	} else {
		w.logger.Debug(message)
	}
	return len(line), nil
}
