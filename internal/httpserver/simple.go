package httpserver

import (
	"bufio"
	"bytes"
	"net/http"
	"strings"
	"sync"
)

// This file decides which requests Direct may serve. It refuses nothing: whatever isn't simple goes to net/http
// byte for byte. So every check here may be stricter than net/http's, and none may be more lenient.
// FuzzDirectAgreesWithNetHTTP compares the two paths. Run it after an upgrade of Go, which may add a check to the
// server.

// maxSimpleBytes limits the header of a simple request that is parsed outside net/http's server.
const maxSimpleBytes = 4 << 10

// headerEnd is the empty line that ends a request's header.
var headerEnd = []byte("\r\n\r\n")

// isSimple reports whether a request is a GET or HEAD without a body that keeps its connection, and that
// net/http's server would pass to its handler unchanged. That server checks more than http.ReadRequest does: the
// version, the host, and the header's fields.
func isSimple(r *http.Request) bool {
	isRead := r.Method == http.MethodGet || r.Method == http.MethodHead
	hasBody := r.ContentLength != 0 || len(r.TransferEncoding) > 0
	if !isRead || r.Proto != "HTTP/1.1" || hasBody {
		return false
	}
	// With an absolute URL, r.Host would hide a missing or malformed Host header.
	if !strings.HasPrefix(r.RequestURI, "/") || !isWord(r.Host, "-_.:[]") {
		return false
	}
	for name, values := range r.Header {
		for _, value := range values {
			if !isSimpleField(name, value) {
				return false
			}
		}
	}
	return true
}

// isSimpleField reports whether net/http's server accepts a header field, and doesn't act on it.
func isSimpleField(name, value string) bool {
	switch name {
	case "Expect":
		return false
	case "Connection":
		// The server finds "close" in more spellings than Request.Close shows, such as "a close".
		return strings.EqualFold(value, "keep-alive")
	default:
		return isWord(name, "-_") && !hasControl(value)
	}
}

// isWord reports whether text is not empty, and has only ASCII letters, digits and the given punctuation.
func isWord(text, punctuation string) bool {
	for _, b := range []byte(text) {
		isLetter := ('a' <= b && b <= 'z') || ('A' <= b && b <= 'Z')
		isDigit := '0' <= b && b <= '9'
		if !isLetter && !isDigit && strings.IndexByte(punctuation, b) < 0 {
			return false
		}
	}
	return text != ""
}

// hasControl reports whether text has an ASCII control character.
func hasControl(text string) bool {
	for _, b := range []byte(text) {
		if b < ' ' || b == 0x7f {
			return true
		}
	}
	return false
}

// headerParser feeds one header to http.ReadRequest, which thus can neither block nor consume other input.
type headerParser struct {
	source   bytes.Reader
	buffered *bufio.Reader
}

var headerParsers = sync.Pool{New: func() any {
	return &headerParser{buffered: bufio.NewReaderSize(nil, maxSimpleBytes)}
}}

// parseSimple returns the request at the start of input, and its size. It returns nil if that request is
// incomplete or not simple. The request doesn't refer to input.
func parseSimple(input []byte) (r *http.Request, size int) {
	end := bytes.Index(input, headerEnd)
	size = end + len(headerEnd)
	if end < 0 || size > maxSimpleBytes {
		return nil, 0
	}
	parser := headerParsers.Get().(*headerParser)
	defer headerParsers.Put(parser)
	parser.source.Reset(input[:size])
	defer parser.source.Reset(nil)
	parser.buffered.Reset(&parser.source)
	r, err := http.ReadRequest(parser.buffered)
	// The parser also ends a header at an empty line without CR. The rest would then be another request.
	endedEarly := parser.buffered.Buffered() > 0 || parser.source.Len() > 0
	if err != nil || endedEarly || !isSimple(r) {
		return nil, 0
	}
	return r, size
}
