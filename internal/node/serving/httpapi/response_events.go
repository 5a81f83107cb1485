package httpapi

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/conclave-dev/conclave/pkg/config"
)

// eventChunkBytes is how much of a value is encoded at a time, so that large values need no more memory than
// small ones. It is a multiple of 3, so base64 adds no padding between chunks.
const eventChunkBytes = 12 << 10

var (
	// Without the charset, Python's requests decodes a text type as Latin-1.
	eventsType  = []string{eventsMediaType + "; charset=utf-8"}
	ndjsonType  = []string{streamMediaType}
	noBuffering = []string{"no"}
)

// changeBody is a changed key in a watch event, without its value.
type changeBody struct {
	Op             string `json:"op"`
	Key            string `json:"key"`
	Revision       uint64 `json:"revision"`
	CreateRevision uint64 `json:"createRevision,omitempty"`
	Version        uint64 `json:"version,omitempty"`
	Type           string `json:"type,omitempty"`
	By             string `json:"by,omitempty"`
}

// operationName returns "delete" for a tombstone, and otherwise "put".
func operationName(e *config.Entry) string {
	if e.Deleted() {
		return "delete"
	}
	return "put"
}

// marshalLine returns JSON that no client splits into several lines. json.Marshal escapes all
// Unicode line separators except U+0085.
func marshalLine(value any) ([]byte, error) {
	const nextLine = "\u0085"
	line, err := json.Marshal(value)
	if err != nil || !bytes.Contains(line, []byte(nextLine)) {
		return line, err
	}
	return bytes.ReplaceAll(line, []byte(nextLine), []byte(`\u0085`)), nil
}

// writeChange encodes an entry as a change.
func writeChange(w io.Writer, e *config.Entry) error {
	head, err := marshalLine(changeBody{
		Op:             operationName(e),
		Key:            e.Key,
		Revision:       e.ModRevision,
		CreateRevision: e.CreateRevision,
		Version:        e.Version,
		Type:           e.MediaType,
		By:             e.Author,
	})
	if err != nil {
		return err
	}
	if e.Deleted() {
		_, err = w.Write(head)
		return err
	}
	if _, err = w.Write(head[:len(head)-1]); err != nil { // without the brace
		return err
	}
	return writeValue(w, e.Value)
}

// writeValue appends a value to an open JSON object, as the field text or base64, and closes the object.
func writeValue(w io.Writer, value []byte) error {
	if utf8.Valid(value) {
		return writeText(w, value)
	}
	return writeBase64(w, value)
}

// writeText encodes UTF-8 as the field text and closes the object.
func writeText(w io.Writer, value []byte) error {
	if _, err := io.WriteString(w, `,"text":"`); err != nil {
		return err
	}
	for len(value) > 0 {
		n := min(len(value), eventChunkBytes)
		// End the chunk between two characters.
		for n < len(value) && !utf8.RuneStart(value[n]) {
			n--
		}
		chunk, err := marshalLine(string(value[:n]))
		if err != nil {
			return err
		}
		if _, err := w.Write(chunk[1 : len(chunk)-1]); err != nil { // without the quotes
			return err
		}
		value = value[n:]
	}
	_, err := io.WriteString(w, `"}`)
	return err
}

// writeBase64 encodes bytes as the field base64 and closes the object.
func writeBase64(w io.Writer, value []byte) error {
	if _, err := io.WriteString(w, `,"base64":"`); err != nil {
		return err
	}
	for len(value) > 0 {
		n := min(len(value), eventChunkBytes)
		if _, err := w.Write(base64.StdEncoding.AppendEncode(nil, value[:n])); err != nil {
			return err
		}
		value = value[n:]
	}
	_, err := io.WriteString(w, `"}`)
	return err
}

// eventSink is the destination of a watch's events.
type eventSink interface {
	io.Writer
	Flush() error
	SetWriteDeadline(t time.Time) error
}

// replySink adapts an http.ResponseWriter to eventSink.
type replySink struct {
	http.ResponseWriter
	*http.ResponseController
}

// eventWriter writes a watch's events as server-sent events (the HTML standard, section 9.2) or as
// newline-delimited JSON. After the first error it writes nothing more, and flush returns the error.
type eventWriter struct {
	to     eventSink
	ndjson bool
	// timeout is how long the client may take to accept one chunk.
	timeout time.Duration
	// deadline limits the sending of the whole initial state. It is zero at other times.
	deadline time.Time
	err      error
	// buffer holds unwritten output. It is nil after a flush.
	buffer *bytes.Buffer
}

// eventBufferBytes is the size of an eventWriter's buffer.
const eventBufferBytes = 4 << 10

// eventBuffers pools the buffers, because few watches are sending at any one time.
var eventBuffers = sync.Pool{New: func() any { return bytes.NewBuffer(make([]byte, 0, eventBufferBytes)) }}

func newEventWriter(to eventSink, ndjson bool, timeout time.Duration) *eventWriter {
	return &eventWriter{to: to, ndjson: ndjson, timeout: timeout}
}

// Write implements io.Writer. It may return an earlier write's error.
func (e *eventWriter) Write(data []byte) (int, error) {
	if len(data) <= eventBufferBytes {
		e.reserve(len(data)).Write(data)
	} else {
		e.reserve(eventBufferBytes) // Send the buffered output first.
		e.send(data)
	}
	return len(data), e.err
}

// text buffers short strings verbatim.
func (e *eventWriter) text(parts ...string) {
	size := 0
	for _, part := range parts {
		size += len(part)
	}
	buffer := e.reserve(size)
	for _, part := range parts {
		buffer.WriteString(part)
	}
}

// reserve returns the buffer, after sending its contents if size more bytes wouldn't fit. size must be at most
// eventBufferBytes.
func (e *eventWriter) reserve(size int) *bytes.Buffer {
	if e.buffer == nil {
		e.buffer = eventBuffers.Get().(*bytes.Buffer)
	}
	if e.buffer.Len()+size > eventBufferBytes {
		e.send(e.buffer.Bytes())
		e.buffer.Reset()
	}
	return e.buffer
}

// send writes data in chunks, each with its own deadline.
func (e *eventWriter) send(data []byte) {
	for e.err == nil && len(data) > 0 {
		now := time.Now()
		if !e.deadline.IsZero() && now.After(e.deadline) {
			e.err = fmt.Errorf("the initial state took longer than %v", maxStreamDuration)
			break
		}
		_ = e.to.SetWriteDeadline(now.Add(e.timeout))
		n := 0
		n, e.err = e.to.Write(data[:min(len(data), streamChunkBytes)])
		data = data[n:]
	}
}

// flush sends the buffered output to the client, and returns the buffer to the pool.
func (e *eventWriter) flush() error {
	if e.err == nil {
		_ = e.to.SetWriteDeadline(time.Now().Add(e.timeout))
		if e.buffer != nil {
			_, e.err = e.to.Write(e.buffer.Bytes())
		}
		if e.err == nil {
			e.err = e.to.Flush()
		}
		// Clear the deadline between events, or it would end an idle HTTP/2 stream.
		_ = e.to.SetWriteDeadline(time.Time{})
	}
	if e.buffer != nil {
		e.buffer.Reset()
		eventBuffers.Put(e.buffer)
		e.buffer = nil
	}
	return e.err
}

// setFinalDeadline sets the deadline for writing the end of the response.
func (e *eventWriter) setFinalDeadline() { _ = e.to.SetWriteDeadline(time.Now().Add(e.timeout)) }

// beginChanges starts the change event of a revision. Revision 0 starts a part of the initial state, which has
// no ID because a client can't resume from it.
func (e *eventWriter) beginChanges(revision uint64) {
	number := strconv.FormatUint(revision, 10)
	switch {
	case e.ndjson && revision > 0:
		e.text(`{"event":"change","revision":`, number, `,"changes":[`)
	case e.ndjson:
		e.text(`{"event":"change","changes":[`)
	case revision > 0:
		e.text("id: ", number, "\nevent: change\ndata: [")
	default:
		e.text("event: change\ndata: [")
	}
}

// change adds a change to the event that beginChanges started. needsComma is false for the event's first change.
func (e *eventWriter) change(entry *config.Entry, needsComma bool) {
	if needsComma {
		e.text(",")
	}
	if err := writeChange(e, entry); err != nil && e.err == nil {
		e.err = err
	}
}

func (e *eventWriter) endChanges() {
	if e.ndjson {
		e.text("]}\n")
	} else {
		e.text("]\n\n")
	}
}

// progress writes a sync or bookmark event. Both mean that all changes up to the revision were sent, so the
// client can resume from there. A staleness of config.NeverFresh is omitted.
func (e *eventWriter) progress(event string, revision uint64, staleness time.Duration) {
	number := strconv.FormatUint(revision, 10)
	extra := ""
	if staleness != config.NeverFresh {
		extra = `,"stalenessMillis":` + stalenessMillis(staleness)
	}
	if e.ndjson {
		e.text(`{"event":"`, event, `","revision":`, number, extra, "}\n")
	} else {
		e.text("id: ", number, "\nevent: ", event, "\ndata: {\"revision\":", number, extra, "}\n\n")
	}
}

// resync writes the event that makes the client read the whole state again. id, which may be empty, replaces the
// event ID from which a browser would resume.
func (e *eventWriter) resync(oldest uint64, id string) {
	number := strconv.FormatUint(oldest, 10)
	if e.ndjson {
		e.text(`{"event":"resync","oldestRevision":`, number, "}\n")
		return
	}
	if id != "" {
		id = ": " + id
	}
	e.text("id", id, "\nevent: resync\ndata: {\"oldestRevision\":", number, "}\n\n")
}

// bye writes the last event, which says why the stream ends and when to reconnect.
func (e *eventWriter) bye(reason string, after time.Duration) {
	millis := strconv.FormatInt(after.Milliseconds(), 10)
	fields := `"reason":"` + reason + `","reconnectAfterMs":` + millis + "}\n"
	if e.ndjson {
		e.text(`{"event":"bye",`, fields)
	} else {
		e.text("retry: ", millis, "\nevent: bye\ndata: {", fields, "\n")
	}
}

// retryHint sets the client's delay before it reconnects after a lost connection. Only server-sent events have
// such a field.
func (e *eventWriter) retryHint(after time.Duration) {
	if !e.ndjson {
		e.text("retry: ", strconv.FormatInt(after.Milliseconds(), 10), "\n\n")
	}
}
