package httpapi

import (
	"net/http"
	"strings"

	"github.com/conclave-dev/conclave/internal/node/serving/rendercache"
)

// minGzipBytes is the smallest render or stream that is compressed. A smaller one fits a packet.
const minGzipBytes = 1024

var (
	gzipEncoding          = []string{"gzip"}
	varyAcceptAndEncoding = []string{"Accept, Accept-Encoding"}
)

// acceptsGzip reports whether a request ranks gzip above 0 and at least as high as
// identity (RFC 9110, section 12.5.3).
func acceptsGzip(r *http.Request) bool {
	// These are q values. A coding that the header doesn't name gets the value of "*".
	const unnamed = -1.0
	gzip := unnamed
	identity := unnamed
	others := 0.0
	for _, line := range r.Header["Accept-Encoding"] {
		for coding := range strings.SplitSeq(line, ",") {
			name, parameters, _ := strings.Cut(coding, ";")
			switch strings.ToLower(strings.TrimSpace(name)) {
			case "gzip", "x-gzip":
				gzip = qValue(parameters)
			case "identity":
				identity = qValue(parameters)
			case "*":
				others = qValue(parameters)
			}
		}
	}
	if gzip == unnamed {
		gzip = others
	}
	if identity == unnamed {
		identity = others
	}
	return gzip > 0 && gzip >= identity
}

// listingReply compresses a large listing if the client accepts gzip. A page that fits one chunk of a jsonWriter,
// and so has a Content-Length, stays plain. Unlike a render, it isn't cached, and compressing it for each request
// would take half of the CPU time of both sides.
type listingReply struct {
	http.ResponseWriter
	compressors           rendercache.Compressors
	gzipAccepted, started bool
	// stream is nil unless the response is being compressed.
	stream *rendercache.GzipStream
}

func (h *Handler) newListingReply(w http.ResponseWriter, r *http.Request) *listingReply {
	return &listingReply{ResponseWriter: w, compressors: h.gate.Compressors(), gzipAccepted: acceptsGzip(r)}
}

// begin chooses the encoding. A small listing is the same for every Accept-Encoding.
func (l *listingReply) begin(large bool) {
	l.started = true
	if !large {
		l.Header()["Vary"] = varyAccept
		return
	}
	l.Header()["Vary"] = varyAcceptAndEncoding
	if l.gzipAccepted {
		l.Header()["Content-Encoding"] = gzipEncoding
		l.stream = l.compressors.NewStream()
	}
}

// Write implements io.Writer. The first call chooses the encoding, unless begin already has.
func (l *listingReply) Write(data []byte) (int, error) {
	if !l.started {
		_, hasLength := l.Header()["Content-Length"]
		l.begin(!hasLength)
	}
	if l.stream == nil {
		return l.ResponseWriter.Write(data)
	}
	l.stream.Add(data)
	_, err := l.stream.WriteTo(l.ResponseWriter)
	return len(data), err
}

// end completes the reply. Without it, a client sees a truncated stream.
func (l *listingReply) end() {
	if l.stream != nil {
		_, _ = l.ResponseWriter.Write(l.stream.End()) // The client may be gone.
	}
}

// Unwrap lets http.ResponseController set deadlines.
func (l *listingReply) Unwrap() http.ResponseWriter { return l.ResponseWriter }
