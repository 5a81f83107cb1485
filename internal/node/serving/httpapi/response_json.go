package httpapi

import (
	"encoding/json"
	"net/http"
	"strconv"
	"sync"

	"github.com/conclave-dev/conclave/pkg/config"
)

const jsonMediaType = "application/json"

// jsonChunkBytes is how much a jsonWriter buffers before it sends.
const jsonChunkBytes = 32 << 10

// jsonBuffers holds the buffers of ended responses. A new buffer would be half of a listing's allocations.
var jsonBuffers = sync.Pool{New: func() any { return new([jsonChunkBytes]byte) }}

// jsonWriter sends a JSON response in chunks, so that a slow client keeps only one chunk in memory, however
// large the values are. A response that fits one chunk gets a Content-Length. Its methods return no errors,
// except Write: the first one stays in err.
type jsonWriter struct {
	to http.ResponseWriter
	// chunk holds the unsent bytes. They are in buffer, unless a single write was larger.
	chunk  []byte
	buffer *[jsonChunkBytes]byte
	// started is set once a chunk was sent.
	started bool
	// err is the first write error. Nothing is sent after it.
	err error
	// hides, unless nil, selects the values that the response omits.
	hides hideFunc
}

// hideFunc reports whether a reply leaves out a key's value.
type hideFunc func(namespace, key string) bool

// hiddenValue replaces an omitted value, and closes its object.
const hiddenValue = `,"hidden":true}`

// sensitiveFilter returns a function that hides sensitive values if the request has the header Prefer:
// hide-sensitive.
func sensitiveFilter(r *http.Request, to target) hideFunc {
	wanted := hidesSensitive(r)
	return func(namespace, key string) bool { return wanted && to.call.IsSensitive(namespace, key) }
}

func hidesSensitive(r *http.Request) bool {
	_, isPresent := preference(r, "hide-sensitive")
	return isPresent
}

// newJSONWriter sets the headers and starts a response. The handler must not return an error afterwards, and
// must call end.
func newJSONWriter(w http.ResponseWriter, meta config.Standing, mediaType string) *jsonWriter {
	setMetaHeaders(w.Header(), meta)
	w.Header()["Content-Type"] = []string{mediaType}
	buffer := jsonBuffers.Get().(*[jsonChunkBytes]byte)
	return &jsonWriter{to: w, chunk: buffer[:0], buffer: buffer}
}

// withFilter makes the writer omit the values that hides selects.
func (out *jsonWriter) withFilter(hides hideFunc) *jsonWriter {
	out.hides = hides
	return out
}

// Write implements io.Writer. An error means that the client has disconnected, so callers may ignore it.
func (out *jsonWriter) Write(data []byte) (int, error) {
	if out.err != nil {
		return 0, out.err
	}
	if len(out.chunk)+len(data) > jsonChunkBytes {
		out.send()
	}
	out.chunk = append(out.chunk, data...)
	return len(data), out.err
}

func (out *jsonWriter) send() {
	if len(out.chunk) == 0 || out.err != nil {
		return
	}
	out.started = true
	_, out.err = out.to.Write(out.chunk)
	out.chunk = out.chunk[:0]
}

// end sends the rest of the response. The writer is unusable afterwards.
func (out *jsonWriter) end() {
	if !out.started {
		setLength(out.to.Header(), len(out.chunk))
	}
	out.send()
	jsonBuffers.Put(out.buffer)
	*out = jsonWriter{}
}

func (out *jsonWriter) text(s string) { _, _ = out.Write([]byte(s)) } // out.err keeps the error.

// value writes v as JSON. It panics if v can't be encoded.
func (out *jsonWriter) value(v any) {
	_, _ = out.Write(mustEncode(v)) // out.err keeps the error.
}

// openObject adds an object without its closing brace.
func (out *jsonWriter) openObject(v any) {
	encoded := mustEncode(v)
	_, _ = out.Write(encoded[:len(encoded)-1]) // out.err keeps the error.
}

// mustEncode returns v as JSON, or panics. Use it only for response types made of strings and numbers.
func mustEncode(v any) []byte {
	encoded, err := json.Marshal(v)
	if err != nil {
		panic("httpapi: a reply can't be encoded: " + err.Error())
	}
	return encoded
}

// field writes a comma and a field.
func (out *jsonWriter) field(name string, v any) {
	out.text(`,"` + name + `":`)
	out.value(v)
}

// revision writes a comma and a field whose value is a revision.
func (out *jsonWriter) revision(name string, revision uint64) {
	out.text(`,"` + name + `":` + strconv.FormatUint(revision, 10))
}

// next adds the cursor of the next page, if there is one.
func (out *jsonWriter) next(cursor string) {
	if cursor != "" {
		out.field("next", cursor)
	}
}

// objectWithValue writes an object with head's fields and an entry's value. The value is text if it is UTF-8,
// and otherwise base64.
func (out *jsonWriter) objectWithValue(head any, namespace string, e *config.Entry) {
	out.openObject(head)
	if out.hides != nil && out.hides(namespace, e.Key) {
		out.text(hiddenValue)
		return
	}
	_ = writeValue(out, e.Value) // out.err keeps the error.
}

// entry adds an entry with its value.
func (out *jsonWriter) entry(namespace string, e *config.Entry) {
	out.objectWithValue(newEntryBody(namespace, e), namespace, e)
}

// beforeAndAfter adds the entries before and after a change, unless they are nil.
func (out *jsonWriter) beforeAndAfter(namespace string, before, after *config.Entry) {
	if before != nil {
		out.text(`,"before":`)
		out.entry(namespace, before)
	}
	if after != nil {
		out.text(`,"after":`)
		out.entry(namespace, after)
	}
}

// array writes a comma and an array field. It calls item to write each of the n items.
func (out *jsonWriter) array(name string, n int, item func(i int)) {
	out.text(`,"` + name + `":[`)
	for i := range n {
		if i > 0 {
			out.text(",")
		}
		item(i)
	}
	out.text("]")
}

// writeList responds with a namespace's items in an array field. It encodes one item at a time, because together
// they may take megabytes.
func writeList[Item, Body any](
	w http.ResponseWriter, meta config.Standing, namespace, name string, items []Item, describe func(Item) Body,
) {
	out := newJSONWriter(w, meta, jsonMediaType)
	out.openObject(map[string]string{"namespace": namespace})
	out.array(name, len(items), func(i int) { out.value(describe(items[i])) })
	out.text("}")
	out.end()
}
