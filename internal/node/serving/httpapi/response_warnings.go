package httpapi

import (
	"net/http"

	"github.com/conclave-dev/conclave/internal/contract/remedy"
)

// maxWriteHeaderBytes limits the headers that the handler of a write sets. By default, nginx turns a response with
// over 4 KiB of headers into a 502, although the write was applied. The rest is for the status line, Date, and the
// headers of an error.
const maxWriteHeaderBytes = 4<<10 - 576

// warningLimiter drops the warnings that don't fit, just before the headers are sent.
type warningLimiter struct{ http.ResponseWriter }

func (w warningLimiter) WriteHeader(status int) {
	limitWarnings(w.Header())
	w.ResponseWriter.WriteHeader(status)
}

func (w warningLimiter) Write(body []byte) (int, error) {
	limitWarnings(w.Header())
	return w.ResponseWriter.Write(body)
}

// Unwrap serves http.ResponseController.
func (w warningLimiter) Unwrap() http.ResponseWriter { return w.ResponseWriter }

// limitWarnings replaces the last warnings with their count if the headers exceed maxWriteHeaderBytes.
func limitWarnings(header http.Header) {
	const name = "Conclave-Warning"
	if len(header[name]) == 0 {
		return
	}
	room := maxWriteHeaderBytes
	for other := range header {
		if other != name {
			room -= headerBytes(header, other)
		}
	}
	if headerBytes(header, name) > room {
		header[name] = remedy.TruncateWarnings(header[name], room, "run conclave check before a write")
	}
}

// headerBytes returns the size of a header's lines in HTTP/1.1.
func headerBytes(header http.Header, name string) (size int) {
	for _, value := range header[name] {
		size += len(name) + len(": \r\n") + len(value)
	}
	return size
}
