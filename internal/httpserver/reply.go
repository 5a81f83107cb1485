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

// reply writes the HTTP/1 reply to a detached request (RFC 9112). A body without a
// Content-Length is chunked. Unlike net/http, reply never guesses a Content-Type.
type reply struct {
	conn   net.Conn
	header http.Header
	// out is taken from replyBuffers at the first write, and returned at the next flush.
	out *bufio.Writer
	// observe, if not nil, is called once with the status, before the header is written.
	observe func(status int)
	// remaining is the number of body bytes still to write, or negative without a Content-Length.
	remaining int64
	// head is set for a HEAD request, and http10 for HTTP/1.0. closeAfter is set if the connection closes after
	// the reply.
	head, http10, closeAfter bool
	// bodiless is set if the method or status allows no body, and chunked if the body is sent in chunks.
	wroteHeader, bodiless, chunked bool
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
	if r.wroteHeader {
		return
	}
	r.wroteHeader = true
	if r.observe != nil {
		r.observe(status)
	}
	r.chooseFraming(status)
	version := "HTTP/1.1"
	if r.http10 {
		version = "HTTP/1.0"
	}
	out := r.buffer()
	_, _ = fmt.Fprintf(out, "%s %d %s\r\nDate: %s\r\n",
		version, status, http.StatusText(status), time.Now().UTC().Format(http.TimeFormat))
	_ = r.header.Write(out)
	_, _ = out.WriteString("\r\n")
	r.header, r.observe = nil, nil // Free both, because the connection may live long.
}

// chooseFraming decides how the client finds the end of the body.
func (r *reply) chooseFraming(status int) {
	r.bodiless = r.head || status == http.StatusNotModified || status == http.StatusNoContent
	r.closeAfter = r.closeAfter || r.header.Get("Connection") == "close"
	length, err := strconv.ParseInt(r.header.Get("Content-Length"), 10, 64)
	r.remaining = -1
	switch {
	case r.bodiless:
	case err == nil:
		r.remaining = length
	case r.http10:
		// HTTP/1.0 has no chunks, so closing the connection ends the body.
		r.closeAfter = true
	default:
		r.chunked = true
		r.header.Set("Transfer-Encoding", "chunked")
	}
	if r.closeAfter {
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
	if r.remaining >= 0 && int64(len(data)) > r.remaining {
		return 0, http.ErrContentLength
	}
	out := r.buffer()
	if r.chunked {
		_, _ = fmt.Fprintf(out, "%x\r\n", len(data)) // The writer keeps its first error.
	}
	n, err := out.Write(data)
	if r.chunked {
		_, err = out.WriteString("\r\n")
	} else if r.remaining >= 0 {
		r.remaining -= int64(n)
	}
	return n, err
}

// flush sends the buffered bytes, and returns the buffer to the pool.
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
	if err := r.flush(); err != nil {
		return err
	}
	if r.remaining > 0 {
		return errShortBody
	}
	return nil
}
