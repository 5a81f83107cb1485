package httpapi

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"

	"github.com/conclave-dev/conclave/pkg/config"
)

const jsonMediaType = "application/json"

// jsonChunkBytes is how much a jsonWriter buffers before it sends.
const jsonChunkBytes = 32 << 10

// jsonWriter sends a JSON response in chunks, so that a slow client keeps only one chunk in memory, however
// large the values are. A response that fits one chunk gets a Content-Length.
type jsonWriter struct {
	to    http.ResponseWriter
	chunk []byte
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
	wanted := slices.Contains(r.Header["Prefer"], "hide-sensitive")
	return func(namespace, key string) bool { return wanted && to.call.IsSensitive(namespace, key) }
}

// newJSONWriter sets the headers and starts a response. The handler must not return an error afterwards, and
// must call end.
func newJSONWriter(w http.ResponseWriter, meta config.Standing, mediaType string) *jsonWriter {
	setMetaHeaders(w.Header(), meta)
	w.Header()["Content-Type"] = []string{mediaType}
	return &jsonWriter{to: w}
}

// withFilter makes the writer omit the values that hides selects.
func (d *jsonWriter) withFilter(hides hideFunc) *jsonWriter {
	d.hides = hides
	return d
}

// Write implements io.Writer. An error means that the client has disconnected, so callers may ignore it.
func (d *jsonWriter) Write(data []byte) (int, error) {
	if d.err != nil {
		return 0, d.err
	}
	if len(d.chunk)+len(data) > jsonChunkBytes {
		d.send()
	}
	d.chunk = append(d.chunk, data...)
	return len(data), d.err
}

func (d *jsonWriter) send() {
	if len(d.chunk) == 0 || d.err != nil {
		return
	}
	d.started = true
	_, d.err = d.to.Write(d.chunk)
	d.chunk = d.chunk[:0]
}

// end sends the rest of the response.
func (d *jsonWriter) end() {
	if !d.started {
		setLength(d.to.Header(), len(d.chunk))
	}
	d.send()
}

func (d *jsonWriter) text(s string) { _, _ = d.Write([]byte(s)) } // d.err keeps the error.

// value writes v as JSON. It panics if v can't be encoded.
func (d *jsonWriter) value(v any) {
	_, _ = d.Write(mustEncode(v)) // d.err keeps the error.
}

// openObject adds an object without its closing brace.
func (d *jsonWriter) openObject(v any) {
	encoded := mustEncode(v)
	_, _ = d.Write(encoded[:len(encoded)-1]) // d.err keeps the error.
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
func (d *jsonWriter) field(name string, v any) {
	d.text(`,"` + name + `":`)
	d.value(v)
}

// revision writes a comma and a field whose value is a revision.
func (d *jsonWriter) revision(name string, revision uint64) {
	d.text(`,"` + name + `":` + strconv.FormatUint(revision, 10))
}

// next adds the cursor of the next page, if there is one.
func (d *jsonWriter) next(cursor string) {
	if cursor != "" {
		d.field("next", cursor)
	}
}

// objectWithValue writes an object with head's fields and an entry's value. The value is text if it is UTF-8,
// and otherwise base64.
func (d *jsonWriter) objectWithValue(head any, namespace string, e *config.Entry) {
	d.openObject(head)
	if d.hides != nil && d.hides(namespace, e.Key) {
		d.text(hiddenValue)
		return
	}
	_ = writeValue(d, e.Value) // d.err keeps the error.
}

// entry adds an entry with its value.
func (d *jsonWriter) entry(namespace string, e *config.Entry) {
	d.objectWithValue(newEntryBody(namespace, e), namespace, e)
}

// beforeAndAfter adds the entries before and after a change, unless they are nil.
func (d *jsonWriter) beforeAndAfter(namespace string, before, after *config.Entry) {
	if before != nil {
		d.text(`,"before":`)
		d.entry(namespace, before)
	}
	if after != nil {
		d.text(`,"after":`)
		d.entry(namespace, after)
	}
}

// array writes a comma and an array field. It calls item to write each of the n items.
func (d *jsonWriter) array(name string, n int, item func(i int)) {
	d.text(`,"` + name + `":[`)
	for i := range n {
		if i > 0 {
			d.text(",")
		}
		item(i)
	}
	d.text("]")
}

// writeList responds with a namespace's items in an array field. It encodes one item at a time, because together
// they may take megabytes.
func writeList[Item, Body any](
	w http.ResponseWriter, meta config.Standing, namespace, name string, items []Item, describe func(Item) Body,
) {
	d := newJSONWriter(w, meta, jsonMediaType)
	d.openObject(map[string]string{"namespace": namespace})
	d.array(name, len(items), func(i int) { d.value(describe(items[i])) })
	d.text("}")
	d.end()
}
