package httpserver

import (
	"bufio"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"time"
)

// maxHeldBytes is the size of the largest body that gets a Content-Length without its handler's help, as in
// net/http.
const maxHeldBytes = 2 << 10

// reply writes an HTTP/1 reply outside net/http (RFC 9112). It frames and labels a body as net/http does, so that a
// client gets the same from both. It sends neither informational (1xx) responses nor trailers.
//
// WriteHeader buffers the handler's header fields. The fields that depend on the body follow in endHeader, once the
// body is complete, is flushed, or exceeds maxHeldBytes.
type reply struct {
	conn   *hijackedConn
	header http.Header
	// out is taken from replyBuffers at the first write, and returned at the next flush.
	out *replyBuffer
	// observe, if not nil, is called once with the status, before the header is written.
	observe func(status int)
	// length is the Content-Length, or negative if the length is unknown. written counts the bytes that the handler wrote.
	length, written int64
	// head is set for a HEAD request, and http10 for HTTP/1.0. closeAfter is set if the connection closes after
	// the reply.
	head, http10, closeAfter bool
	// wroteHeader is set by WriteHeader, and endedHeader by endHeader.
	wroteHeader, endedHeader bool
	// bodiless is set if the status allows no body, and chunked if the body is sent in chunks. needsType is set
	// if the Content-Type must be detected.
	bodiless, chunked, needsType bool
}

func newReply(conn *hijackedConn, r *http.Request, header http.Header) reply {
	return reply{
		conn:       conn,
		header:     header,
		head:       r.Method == http.MethodHead,
		http10:     !r.ProtoAtLeast(1, 1),
		closeAfter: r.Close,
	}
}

// replyBuffer buffers a reply's output. It keeps its first error, so only the last of several writes needs a check.
type replyBuffer struct {
	*bufio.Writer
	// held is the start of the body, until endHeader.
	held []byte
}

// replyBuffers have the size of a TLS record, so that most replies take one write.
var replyBuffers = sync.Pool{New: func() any { return &replyBuffer{Writer: bufio.NewWriterSize(nil, 16<<10)} }}

func (r *reply) buffer() *replyBuffer {
	if r.out == nil {
		r.out = replyBuffers.Get().(*replyBuffer)
		// Bypass the wrapper, because its call frame would double the stack of every watch over TLS.
		r.out.Reset(r.conn.Conn)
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
	if status < 100 || status > 999 {
		panic(fmt.Sprintf("invalid WriteHeader code %d", status))
	}
	if status < http.StatusOK {
		return
	}
	r.wroteHeader = true
	if r.observe != nil {
		r.observe(status)
		r.observe = nil // Free it, because the connection may live long.
	}
	r.readFraming(status)
	r.writeStatusLine(status)
	if status == http.StatusNotModified {
		r.header.Del("Content-Type")
	}
	out := r.buffer()
	_ = r.header.WriteSubset(out.Writer, framingFields)
	if _, hasDate := r.header["Date"]; !hasDate {
		line := append(out.AvailableBuffer(), "Date: "...)
		line = time.Now().UTC().AppendFormat(line, http.TimeFormat)
		_, _ = out.Write(append(line, "\r\n"...))
	}
}

// framingFields are written only by endHeader, so that they never contradict each other.
var framingFields = map[string]bool{"Connection": true, "Content-Length": true, "Transfer-Encoding": true}

// readFraming notes what the status and the handler's header say about the body and the connection.
func (r *reply) readFraming(status int) {
	r.bodiless = status == http.StatusNotModified || status == http.StatusNoContent
	r.closeAfter = r.closeAfter || r.header.Get("Connection") == "close"
	_, hasType := r.header["Content-Type"]
	r.needsType = !hasType && r.header.Get("Content-Encoding") == ""
	r.length = -1
	if text := r.header.Get("Content-Length"); text != "" && !r.bodiless {
		if length, err := strconv.ParseInt(text, 10, 64); err == nil {
			r.length = length
		}
	}
}

func (r *reply) writeStatusLine(status int) {
	version := "HTTP/1.1 "
	if r.http10 {
		version = "HTTP/1.0 "
	}
	out := r.buffer()
	line := append(out.AvailableBuffer(), version...)
	line = strconv.AppendInt(line, int64(status), 10)
	line = append(line, ' ')
	line = append(line, http.StatusText(status)...)
	_, _ = out.Write(append(line, "\r\n"...))
}

// endHeader writes the fields that depend on the body, and then the held start of the body.
func (r *reply) endHeader() {
	r.endedHeader = true
	out := r.buffer()
	switch {
	case r.length >= 0:
		line := append(out.AvailableBuffer(), "Content-Length: "...)
		line = strconv.AppendInt(line, r.length, 10)
		_, _ = out.Write(append(line, "\r\n"...))
	case r.bodiless || r.head:
	case r.http10:
		// HTTP/1.0 has no chunks, so closing the connection ends the body.
		r.closeAfter = true
	default:
		r.chunked = true
		_, _ = out.WriteString("Transfer-Encoding: chunked\r\n")
	}
	if r.needsType && len(out.held) > 0 {
		_, _ = out.WriteString("Content-Type: " + http.DetectContentType(out.held) + "\r\n")
	}
	r.closeAfter = r.closeAfter || r.conn.limited.listener.isClosed()
	if r.closeAfter {
		_, _ = out.WriteString("Connection: close\r\n")
	} else if r.http10 {
		_, _ = out.WriteString("Connection: keep-alive\r\n")
	}
	_, _ = out.WriteString("\r\n")
	_, _ = r.writeBody(out.held)
	out.held = out.held[:0]
}

// Write implements http.ResponseWriter.
func (r *reply) Write(data []byte) (int, error) {
	r.WriteHeader(http.StatusOK)
	if len(data) == 0 {
		return 0, nil
	}
	if r.bodiless {
		return 0, http.ErrBodyNotAllowed
	}
	r.written += int64(len(data))
	if r.length >= 0 && r.written > r.length {
		return 0, http.ErrContentLength
	}
	held := 0
	if !r.endedHeader {
		out := r.buffer()
		held = min(len(data), maxHeldBytes-len(out.held))
		out.held = append(out.held, data[:held]...)
		if held == len(data) {
			return held, nil
		}
		r.endHeader()
	}
	n, err := r.writeBody(data[held:])
	return held + n, err
}

// writeBody writes a part of the body after the header.
func (r *reply) writeBody(data []byte) (int, error) {
	if r.head || len(data) == 0 { // An empty chunk would end the body.
		return len(data), nil
	}
	out := r.buffer()
	if !r.chunked {
		return out.Write(data)
	}
	_, _ = fmt.Fprintf(out, "%x\r\n", len(data))
	n, _ := out.Write(data)
	_, err := out.WriteString("\r\n")
	return n, err
}

// flush sends the buffered bytes, and returns the buffer to the pool.
func (r *reply) flush() error {
	r.WriteHeader(http.StatusOK)
	if !r.endedHeader {
		r.endHeader()
	}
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

var errWrongLength = errors.New("the body's size differs from its Content-Length")

// end sends the rest of the reply. After an error, the caller must close the connection.
func (r *reply) end() error {
	r.WriteHeader(http.StatusOK)
	// The handler of a HEAD request may have skipped a body that isn't empty.
	sizeIsKnown := !r.bodiless && (!r.head || r.written > 0)
	if !r.endedHeader && r.length < 0 && sizeIsKnown {
		r.length = r.written
	}
	if r.chunked {
		_, _ = r.buffer().WriteString("0\r\n\r\n")
	}
	if err := r.flush(); err != nil {
		return err
	}
	if !r.head && r.length >= 0 && r.written != r.length {
		return errWrongLength
	}
	return nil
}
