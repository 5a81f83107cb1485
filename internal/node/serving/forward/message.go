package forward

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/textproto"
	"strconv"

	"github.com/conclave-dev/conclave/internal/node/serving/identity"
)

// Request is a client's read. It travels as JSON, so its field names are part of the format.
type Request struct {
	// Head is the result of EncodeHead.
	Head        []byte
	Credentials identity.ForwardedCredentials
	// Reported is set if the sender has already passed the client's Conclave-Reader header on to the leader, at
	// the start of a long poll. The peer must not treat it as a new report.
	Reported bool
}

// forwardedHeaders lists the request headers that affect a read, apart from credentials.
var forwardedHeaders = []string{
	"Accept", "Accept-Encoding", "If-Match", "If-None-Match", "Prefer", "Conclave-Reader", "Conclave-Reader-Facts",
	"Conclave-Optional",
}

// EncodeHead returns a read's request line and headers in the syntax of HTTP/1.1.
// The result is small and doesn't refer to r, so a long poll can keep it.
func EncodeHead(r *http.Request) []byte {
	head := make([]byte, 0, 512)
	head = appendStrings(head, r.Method, " ", r.URL.EscapedPath(), "?", r.URL.RawQuery, " HTTP/1.1\r\n")
	for _, name := range forwardedHeaders {
		for _, value := range r.Header[name] {
			head = appendStrings(head, name, ": ", value, "\r\n")
		}
	}
	return bytes.Clone(appendStrings(head, "\r\n"))
}

func appendStrings(to []byte, parts ...string) []byte {
	for _, part := range parts {
		to = append(to, part...)
	}
	return to
}

// HTTP parses the request's head.
func (r *Request) HTTP(ctx context.Context) (*http.Request, error) {
	parsed, err := http.ReadRequest(bufio.NewReader(bytes.NewReader(r.Head)))
	if err != nil {
		return nil, fmt.Errorf("parse a forwarded read: %w", err)
	}
	return parsed.WithContext(ctx), nil
}

// Response is a peer's complete HTTP response.
type Response struct {
	// Peer is the name of the member that served the read.
	Peer   string
	Status int
	Header http.Header
	Body   []byte
}

// The first byte of a reply. The numbers are part of the format.
const (
	// replyServed is followed by a line with the status, the header lines, an empty line and the body.
	replyServed = 0
	// replyRefused is followed by the reason. Another attempt may succeed.
	replyRefused = 1
	// replyTooLarge means that the response exceeds MaxResponseBytes.
	replyTooLarge = 2
)

// MaxResponseBytes limits a forwarded response, with its headers.
const MaxResponseBytes = 4 << 20

var errTooLarge = errors.New("the response is too large to forward")

// replyWriter is an http.ResponseWriter that encodes a reply.
type replyWriter struct {
	header   http.Header
	reply    bytes.Buffer
	omitBody bool
	tooLarge bool
}

func (w *replyWriter) Header() http.Header { return w.header }

func (w *replyWriter) WriteHeader(status int) {
	if w.reply.Len() > 0 {
		return
	}
	w.reply.WriteByte(replyServed)
	fmt.Fprintf(&w.reply, "%d\r\n", status)
	_ = w.header.Write(&w.reply) // A buffer returns no error.
	w.reply.WriteString("\r\n")
}

func (w *replyWriter) Write(data []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	if w.omitBody {
		return len(data), nil
	}
	if w.reply.Len()+len(data) > MaxResponseBytes {
		w.tooLarge = true
		return 0, errTooLarge
	}
	return w.reply.Write(data)
}

// decodeReply returns the response in a reply, or the peer's reason for refusing.
func decodeReply(reply []byte) (*Response, error) {
	switch {
	case len(reply) == 0:
		return nil, io.ErrUnexpectedEOF
	case reply[0] == replyTooLarge:
		return nil, errTooLarge
	case reply[0] != replyServed:
		return nil, fmt.Errorf("the peer refused: %.200q", reply[1:])
	}
	statusLine, rest, _ := bytes.Cut(reply[1:], []byte("\r\n"))
	status, err := strconv.Atoi(string(statusLine))
	if err != nil || status < 200 || status > 599 {
		return nil, fmt.Errorf("the peer's reply has the invalid status %.20q", statusLine)
	}
	unread := bytes.NewReader(rest)
	buffered := bufio.NewReader(unread)
	header, err := textproto.NewReader(buffered).ReadMIMEHeader()
	if err != nil {
		return nil, fmt.Errorf("parse the peer's headers: %w", err)
	}
	// The body is whatever the header parser hasn't consumed.
	bodyBytes := buffered.Buffered() + unread.Len()
	return &Response{Status: status, Header: http.Header(header), Body: rest[len(rest)-bodyBytes:]}, nil
}
