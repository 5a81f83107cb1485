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
	// streamPieceBytes are written at a time, and streamGrace is how long the
	// client may take to accept them.
	streamPieceBytes = 64 << 10
	streamGrace      = 30 * time.Second
	// maxStream is the longest that one stream may take, since it keeps the
	// state of its revision in memory.
	maxStream = 10 * time.Minute
)

// streamEnd is the last line of a stream of entries. Without it the stream was
// cut short.
type streamEnd struct {
	End      bool   `json:"end"`
	Revision uint64 `json:"revision"`
	// Entries is the number of lines before this one.
	Entries int `json:"entries"`
}

// streamKeys answers a listing with a line for each entry, all of them as of one
// revision, however many they are. Nothing is gathered: a line is made when
// the lines before it are on their way. Since its client may take its time, a stream
// counts among the streams and not among the requests.
func (h *Handler) streamKeys(w http.ResponseWriter, r *http.Request, to target, list config.ListOptions, fresh config.ReadOptions) error {
	for _, name := range []string{"limit", "cursor", "delimiter", "search"} {
		if to.query.Has(name) {
			return problem.Unsupported.Because("query parameter %s is not supported with %s, which has no pages", name, streamMediaType)
		}
	}
	if err := config.CheckPrefix(list.Prefix); err != nil {
		return err
	}
	view, standing, err := to.call.View(r.Context(), fresh)
	if err != nil {
		return fmt.Errorf("stream %s/%s: %w", to.namespace, list.Prefix, err)
	}
	entries, err := view.Scan(to.namespace, list.Prefix, standing.Revision)
	if err != nil {
		return fmt.Errorf("stream %s/%s: %w", to.namespace, list.Prefix, err)
	}
	if err := h.gate.EnterStream(); err != nil {
		return err
	}
	defer h.gate.LeaveStream()
	setStanding(w.Header(), standing)
	reply := h.newListingReply(w, r)
	reply.begin(worthCompressing(entries, list.Values))
	w.Header()["Content-Type"] = linesType
	w.WriteHeader(http.StatusOK)
	if r.Method == http.MethodHead {
		return nil
	}
	h.gate.Leave()
	defer h.gate.Rejoin()
	lines := newLineWriter(reply)
	count := 0
	for entry := range entries {
		count++
		if to.call.Recheck() != nil || lines.entry(to.namespace, entry, list.Values) != nil {
			lines.cut()
		}
	}
	if err := errors.Join(lines.write(streamEnd{End: true, Revision: standing.Revision, Entries: count}), lines.buffer.Flush()); err != nil {
		lines.cut()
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

// lineWriter writes a stream of lines and moves the deadline of the connection
// on with each piece that is accepted.
type lineWriter struct {
	to         http.ResponseWriter
	controller *http.ResponseController
	buffer     *bufio.Writer
	began      time.Time
}

func newLineWriter(w http.ResponseWriter) *lineWriter {
	l := &lineWriter{to: w, controller: http.NewResponseController(w), began: time.Now()}
	l.buffer = bufio.NewWriterSize(l, streamPieceBytes)
	return l
}

// entry adds an entry as a line. A long value goes on its way piece by piece.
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
	for written < len(data) {
		now := time.Now()
		if now.Sub(l.began) > maxStream {
			return written, fmt.Errorf("the stream took longer than %v", maxStream)
		}
		// A writer without deadlines, as in a test, is waited for.
		_ = l.controller.SetWriteDeadline(now.Add(streamGrace))
		n, err := l.to.Write(data[written:min(len(data), written+streamPieceBytes)])
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}

// cut ends the connection without the end that HTTP gives a whole reply, so that
// the client sees that lines are missing.
func (l *lineWriter) cut() { panic(http.ErrAbortHandler) }
