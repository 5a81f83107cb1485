package httpserver

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// reply writes the HTTP/1 reply to a parked request (RFC 9112). A body without a
// Content-Length is chunked. Unlike net/http, reply never guesses a Content-Type.
type reply struct {
	conn   net.Conn
	header http.Header
	// out is borrowed from the first write to the next flush.
	out     *bufio.Writer
	observe func(status int)
	// left is the rest of Content-Length, or negative without one.
	left int64
	// head and http10 describe the request. last is set if the connection closes after the reply.
	head, http10, last       bool
	begun, bodiless, chunked bool
}

// replyBuffers have the size of a TLS record, so that most replies take one write.
var replyBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, 16<<10) }}

func (r *reply) buffer() *bufio.Writer {
	if r.out == nil {
		r.out = replyBuffers.Get().(*bufio.Writer)
		r.out.Reset(r.conn)
	}
	return r.out
}

// Header implements http.ResponseWriter.
func (r *reply) Header() http.Header { return r.header }

// WriteHeader implements http.ResponseWriter. The next flush reports a failed write.
func (r *reply) WriteHeader(status int) {
	if r.begun {
		return
	}
	r.begun = true
	if r.observe != nil {
		r.observe(status)
	}
	r.frame(status)
	version := "HTTP/1.1"
	if r.http10 {
		version = "HTTP/1.0"
	}
	out := r.buffer()
	_, _ = fmt.Fprintf(out, "%s %d %s\r\nDate: %s\r\n", version, status, http.StatusText(status), time.Now().UTC().Format(http.TimeFormat))
	_ = r.header.Write(out)
	_, _ = out.WriteString("\r\n")
	r.header, r.observe = nil, nil // A watch or an idle connection needs neither.
}

// frame decides how the client finds the end of the body.
func (r *reply) frame(status int) {
	r.bodiless = r.head || status == http.StatusNotModified || status == http.StatusNoContent
	r.last = r.last || r.header.Get("Connection") == "close"
	length, err := strconv.ParseInt(r.header.Get("Content-Length"), 10, 64)
	r.left = -1
	switch {
	case r.bodiless:
	case err == nil:
		r.left = length
	case r.http10:
		r.last = true
	default:
		r.chunked = true
		r.header.Set("Transfer-Encoding", "chunked")
	}
	if r.last {
		r.header.Set("Connection", "close")
	} else if r.http10 {
		r.header.Set("Connection", "keep-alive")
	}
}

// Write implements http.ResponseWriter.
func (r *reply) Write(data []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	if r.bodiless || len(data) == 0 {
		return len(data), nil
	}
	if r.left >= 0 && int64(len(data)) > r.left {
		return 0, http.ErrContentLength
	}
	out := r.buffer()
	if r.chunked {
		_, _ = fmt.Fprintf(out, "%x\r\n", len(data)) // The writer keeps its first error.
	}
	n, err := out.Write(data)
	if r.chunked {
		_, err = out.WriteString("\r\n")
	} else if r.left >= 0 {
		r.left -= int64(n)
	}
	return n, err
}

func (r *reply) flush() error {
	r.WriteHeader(http.StatusOK)
	if r.out == nil {
		return nil
	}
	if err := r.out.Flush(); err != nil {
		return err // The writer stays, so that later writes fail too.
	}
	r.out.Reset(nil)
	replyBuffers.Put(r.out)
	r.out = nil
	return nil
}

// SetWriteDeadline limits the time of writes. Any goroutine may call it.
func (r *reply) SetWriteDeadline(t time.Time) error { return r.conn.SetWriteDeadline(t) }

var errShortBody = errors.New("the body is shorter than its Content-Length")

// end sends the rest of the reply.
func (r *reply) end() error {
	r.WriteHeader(http.StatusOK)
	if r.chunked {
		_, _ = r.buffer().WriteString("0\r\n\r\n")
	}
	if err := r.flush(); err != nil || r.left <= 0 {
		return err
	}
	return errShortBody
}
