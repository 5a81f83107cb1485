package httpapi

import (
	"bufio"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"time"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// streamMediaType is newline-delimited JSON: one document a line.
	streamMediaType = "application/x-ndjson"
	// streamChunkBytes is the size of one write to the client.
	streamChunkBytes = 64 << 10
	// streamGrace is how long the client may take to accept one chunk.
	streamGrace = 30 * time.Second
	// maxStreamDuration is the longest that one stream may take, since it keeps the
	// state of its revision in memory.
	maxStreamDuration = 10 * time.Minute
)

// streamEnd is the last line of a stream of entries. Without it the stream was
// cut short.
type streamEnd struct {
	End      bool   `json:"end"`
	Revision uint64 `json:"revision"`
	// Entries is the number of lines before this one.
	Entries int `json:"entries"`
}

// streamKeys sends a whole listing at one revision, with one line for each entry. It encodes lines only as fast
// as the client reads them. Because that may take long, the request counts against MaxStreams instead of
// MaxRequests.
func (h *Handler) streamKeys(
	w http.ResponseWriter, r *http.Request, to target, list config.ListOptions, readOpts config.ReadOptions,
) error {
	for _, name := range []string{"limit", "cursor", "delimiter", "search"} {
		if to.query.Has(name) {
			return problem.Unsupported.Because("query parameter %s is not supported with %s, which has no pages",
				name, streamMediaType)
		}
	}
	if err := config.CheckPrefix(list.Prefix); err != nil {
		return err
	}
	view, meta, err := to.call.View(r.Context(), readOpts)
	if err != nil {
		return fmt.Errorf("stream %s/%s: %w", to.namespace, list.Prefix, err)
	}
	entries, err := view.Scan(to.namespace, list.Prefix, meta.Revision)
	if err != nil {
		return fmt.Errorf("stream %s/%s: %w", to.namespace, list.Prefix, err)
	}
	if err := h.gate.EnterStream(); err != nil {
		return err
	}
	defer h.gate.LeaveStream()
	setMetaHeaders(w.Header(), meta)
	reply := h.newListingReply(w, r)
	reply.begin(worthCompressing(entries, list.Values))
	w.Header()["Content-Type"] = ndjsonType
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return nil
	}
	h.gate.Leave()
	defer h.gate.Rejoin()
	lines := newLineWriter(reply, h.encoders)
	defer lines.yieldSlot()
	count := 0
	for entry := range entries {
		lines.takeSlot()
		count++
		// The status is already sent, so a lost permission or a failed write can only abort the response.
		if to.call.Recheck() != nil || lines.entry(to.namespace, entry, list.Values) != nil {
			lines.abort()
		}
	}
	if err := errors.Join(lines.write(streamEnd{End: true, Revision: meta.Revision, Entries: count}),
		lines.buffer.Flush()); err != nil {
		lines.abort()
	}
	reply.end()
	return nil
}

// worthCompressing estimates from the first entries whether a stream reaches minGzipBytes.
func worthCompressing(entries iter.Seq[*config.Entry], withValues bool) bool {
	const lineBytes = 100
	size := 0
	for entry := range entries {
		size += lineBytes + len(entry.Key)
		if withValues {
			size += len(entry.Value)
		}
		if size >= minGzipBytes {
			return true
		}
	}
	return false
}

// lineWriter writes newline-delimited JSON. It extends the connection's write deadline for each chunk.
type lineWriter struct {
	to         http.ResponseWriter
	controller *http.ResponseController
	buffer     *bufio.Writer
	began      time.Time
	// encoders is Handler.encoders.
	encoders chan struct{}
	hasSlot  bool
}

func newLineWriter(w http.ResponseWriter, encoders chan struct{}) *lineWriter {
	l := &lineWriter{to: w, controller: http.NewResponseController(w), began: time.Now(), encoders: encoders}
	l.buffer = bufio.NewWriterSize(l, streamChunkBytes)
	return l
}

func (l *lineWriter) takeSlot() {
	if !l.hasSlot {
		l.encoders <- struct{}{}
		l.hasSlot = true
	}
}

func (l *lineWriter) yieldSlot() {
	if l.hasSlot {
		<-l.encoders
		l.hasSlot = false
	}
}

// entry writes an entry as one line. A long value is sent in chunks.
func (l *lineWriter) entry(namespace string, e *config.Entry, withValue bool) error {
	if !withValue {
		return l.write(newEntryBody(namespace, e))
	}
	head, err := marshalLine(newEntryBody(namespace, e))
	if err != nil {
		return err
	}
	if _, err := l.buffer.Write(head[:len(head)-1]); err != nil { // without the brace
		return err
	}
	if err := writeValue(l.buffer, e.Value); err != nil {
		return err
	}
	return l.buffer.WriteByte('\n')
}

// write adds a line.
func (l *lineWriter) write(document any) error {
	line, err := marshalLine(document)
	if err != nil {
		return err
	}
	_, err = l.buffer.Write(append(line, '\n'))
	return err
}

// Write implements io.Writer for the buffer.
func (l *lineWriter) Write(data []byte) (written int, err error) {
	l.yieldSlot()
	for written < len(data) {
		now := time.Now()
		if now.Sub(l.began) > maxStreamDuration {
			return written, fmt.Errorf("the stream took longer than %v", maxStreamDuration)
		}
		// A writer without deadlines, as in a test, just blocks.
		_ = l.controller.SetWriteDeadline(now.Add(streamGrace))
		n, err := l.to.Write(data[written:min(len(data), written+streamChunkBytes)])
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// abort closes the connection without completing the HTTP response, so that the client notices the missing
// lines. It doesn't return.
func (l *lineWriter) abort() { panic(http.ErrAbortHandler) }
