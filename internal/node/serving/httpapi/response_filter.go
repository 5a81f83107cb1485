package httpapi

import "net/http"

// filteredReply discards a response unless its ETag is acceptable. The caller must then remove the response's
// headers before it sends another.
type filteredReply struct {
	http.ResponseWriter
	accepts func(tag string) bool
}

// isAccepted reports whether the ETag in the response's header is acceptable.
func (f *filteredReply) isAccepted() bool { return f.accepts(f.Header().Get("Etag")) }

// WriteHeader implements http.ResponseWriter.
func (f *filteredReply) WriteHeader(status int) {
	if f.isAccepted() {
		f.ResponseWriter.WriteHeader(status)
	}
}

// Write implements http.ResponseWriter.
func (f *filteredReply) Write(data []byte) (int, error) {
	if !f.isAccepted() {
		return len(data), nil
	}
	return f.ResponseWriter.Write(data)
}

// Unwrap lets http.ResponseController set deadlines.
func (f *filteredReply) Unwrap() http.ResponseWriter { return f.ResponseWriter }
