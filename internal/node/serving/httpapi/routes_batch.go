package httpapi

import (
	"fmt"
	"net/http"

	"github.com/conclave-dev/conclave/internal/node/problem"
	"github.com/conclave-dev/conclave/internal/node/serving/gate"
	"github.com/conclave-dev/conclave/pkg/config"
)

const (
	// maxBatchItems limits the keys and prefixes in one batch.
	maxBatchItems = 256
	// maxBatchBytes limits a batch's body. It fits maxBatchItems of the longest names, escaped.
	maxBatchBytes = 1 << 20
	// maxReplyBytes bounds a reply that isn't streamed.
	maxReplyBytes = 16 << 20
)

// batchBody is the body of a batch.
type batchBody struct {
	Items []batchItem `json:"items"`
}

// batchItem asks for a key, or for all keys with a prefix, which may be empty.
type batchItem struct {
	Namespace string  `json:"namespace"`
	Key       *string `json:"key"`
	Prefix    *string `json:"prefix"`
}

func (i *batchItem) check() error {
	if (i.Key == nil) == (i.Prefix == nil) {
		return problem.Malformed.Because("give either a key or a prefix")
	}
	if err := config.CheckNamespace(i.Namespace); err != nil {
		return err
	}
	if i.Key != nil {
		return config.CheckKey(*i.Key)
	}
	return config.CheckPrefix(*i.Prefix)
}

func (b *batchBody) check() error {
	if n := len(b.Items); n == 0 || n > maxBatchItems {
		return problem.Malformed.Because("items has %d elements and must have 1 to %d", n, maxBatchItems)
	}
	for i := range b.Items {
		if err := b.Items[i].check(); err != nil {
			return fmt.Errorf("items[%d]: %w", i, err)
		}
	}
	return nil
}

// batchParameters are the query parameters of a batch.
var batchParameters = append([]string{"revision", "release"}, readParameters...)

// readBatch serves /v1/batch: {"revision":N,"results":[...]} with a result for
// each item in order, {"entry":...} for a key, null when it is absent, and
// {"entries":[...]} for a prefix. All of it is as of one revision.
func (h *Handler) readBatch(w http.ResponseWriter, r *http.Request, to target) error {
	readOpts, err := readOptions(to.query)
	if err != nil {
		return err
	}
	if _, err = readAsOf(to, &readOpts); err != nil {
		return err
	}
	var batch batchBody
	if err := h.readJSON(r, maxBatchBytes, &batch); err != nil {
		return err
	}
	if err := batch.check(); err != nil {
		return err
	}
	if err := to.call.Admit(r.Context(), batch.needs()); err != nil {
		return err
	}
	// The parameter release names a release in the first item's namespace.
	readOpts.ReleaseNamespace = batch.Items[0].Namespace
	view, meta, err := to.call.View(r.Context(), readOpts)
	if err != nil {
		return fmt.Errorf("read a batch: %w", err)
	}
	reply := replyBuffer{gate: h.gate, hides: sensitiveFilter(r, to)}
	defer reply.release()
	if err := reply.batch(&batch, view, meta.Revision); err != nil {
		return err
	}
	setMetaHeaders(w.Header(), meta)
	w.Header().Set("Content-Type", "application/json")
	setLength(w.Header(), len(reply.bytes))
	_, _ = w.Write(reply.bytes) // A write error means that the client has disconnected.
	return nil
}

// batch writes a batch's results at a revision, which must be readable in the view.
func (b *replyBuffer) batch(batch *batchBody, view *config.View, revision uint64) error {
	b.text(fmt.Sprintf(`{"revision":%d,"results":[`, revision))
	for i := range batch.Items {
		if i > 0 {
			b.text(",")
		}
		b.result(&batch.Items[i], view, revision)
	}
	b.text("]}\n")
	return b.err
}

// result writes one item's result: {"entry":...} for a key, or {"entries":[...]} for a prefix.
func (b *replyBuffer) result(item *batchItem, view *config.View, revision uint64) {
	if item.Key != nil {
		entry, err := view.GetAt(item.Namespace, *item.Key, revision)
		if err != nil {
			b.fail(err)
			return
		}
		b.text(`{"entry":`)
		if entry != nil {
			b.entry(item.Namespace, entry)
		} else {
			b.text("null")
		}
		b.text("}")
		return
	}
	entries, err := view.Scan(item.Namespace, *item.Prefix, revision)
	if err != nil {
		b.fail(err)
		return
	}
	b.text(`{"entries":[`)
	comma := ""
	for entry := range entries {
		b.text(comma)
		b.entry(item.Namespace, entry)
		comma = ","
		if b.err != nil {
			return
		}
	}
	b.text("]}")
}

// replyBuffer buffers a response, within maxReplyBytes and the gate's limit on all buffered responses. After the
// first error it ignores further writes.
type replyBuffer struct {
	gate  *gate.Gate
	hides hideFunc
	bytes []byte
	err   error
}

func (b *replyBuffer) fail(err error) {
	if b.err == nil {
		b.err = err
	}
}

// release frees the reply's reservation.
func (b *replyBuffer) release() { b.gate.ReleaseReply(len(b.bytes)) }

func (b *replyBuffer) text(s string) { b.append([]byte(s)) }

// entry adds an entry with its value.
func (b *replyBuffer) entry(namespace string, e *config.Entry) {
	head := mustEncode(newEntryBody(namespace, e))
	b.append(head[:len(head)-1]) // without the brace
	if b.hides(namespace, e.Key) {
		b.text(hiddenValue)
		return
	}
	_ = writeValue(b, e.Value) // b.err keeps the error.
}

// Write implements io.Writer.
func (b *replyBuffer) Write(chunk []byte) (int, error) {
	b.append(chunk)
	return len(chunk), b.err
}

func (b *replyBuffer) append(chunk []byte) {
	switch {
	case b.err != nil:
	case len(b.bytes)+len(chunk) > maxReplyBytes:
		b.fail(problem.ReplyTooLarge.Because("the reply exceeds %d bytes", maxReplyBytes))
	default:
		b.err = b.gate.ReserveReply(len(chunk))
		if b.err == nil {
			b.bytes = append(b.bytes, chunk...)
		}
	}
}
