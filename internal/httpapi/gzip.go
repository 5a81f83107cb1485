package httpapi

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"net/http"
	"slices"
	"strings"

	"github.com/klauspost/compress/flate"
)

const (
	// minGzipBytes is the smallest reply that is compressed. A smaller one fits a packet.
	minGzipBytes = 1024
	// gzipPieceBytes is the most that one turn at a compressor takes.
	gzipPieceBytes = 256 << 10
	// maxCompressors of up to compressorBytes each exist. They count in MaxRenderedBytes.
	maxCompressors  = 2
	compressorBytes = 3 << 19
	gzipLevel       = 5

	// gzipHeader has no name and no time (RFC 1952). lastBlock is an empty final block (RFC 1951).
	gzipHeader = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"
	lastBlock  = "\x03\x00"
)

var (
	gzipEncoding          = []string{"gzip"}
	varyEncoding          = []string{"Accept-Encoding"}
	varyAcceptAndEncoding = []string{"Accept, Accept-Encoding"}
)

// acceptsGzip reports whether a request ranks gzip above 0 and at least as high as
// identity (RFC 9110, section 12.5.3).
func acceptsGzip(r *http.Request) bool {
	gzip, identity, others := -1.0, -1.0, 0.0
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
	if gzip < 0 {
		gzip = others
	}
	if identity < 0 {
		identity = others
	}
	return gzip > 0 && gzip >= identity
}

// compressors holds the idle compressors. Each is nil until its first use.
type compressors chan *flate.Writer

func newCompressors() compressors {
	pool := make(compressors, maxCompressors)
	for range maxCompressors {
		pool <- nil
	}
	return pool
}

// deflate appends a piece as blocks that end on a byte and refer to no earlier piece.
// So a stream needs no compressor between pieces, and a slow client holds none.
func (c compressors) deflate(out *bytes.Buffer, piece []byte) {
	w := <-c
	defer func() { c <- w }()
	if w == nil {
		w, _ = flate.NewWriter(nil, gzipLevel) // The level is valid.
	}
	w.Reset(out)
	_, _ = w.Write(piece) // A buffer can't fail.
	_ = w.Flush()
	w.Reset(nil) // An idle compressor must not keep the buffer.
}

// gzipStream builds one gzip member in out.
type gzipStream struct {
	compressors    compressors
	out            bytes.Buffer
	checksum, size uint32
}

func (c compressors) begin() *gzipStream {
	s := &gzipStream{compressors: c}
	s.out.WriteString(gzipHeader)
	return s
}

func (s *gzipStream) add(data []byte) {
	s.checksum = crc32.Update(s.checksum, crc32.IEEETable, data)
	s.size += uint32(len(data)) //nolint:gosec // gzip records the size modulo 2^32
	for piece := range slices.Chunk(data, gzipPieceBytes) {
		s.compressors.deflate(&s.out, piece)
	}
}

// end returns the rest of the stream.
func (s *gzipStream) end() []byte {
	s.out.WriteString(lastBlock)
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(s.out.Bytes(), s.checksum), s.size)
}

func (c compressors) compress(data []byte) []byte {
	s := c.begin()
	s.add(data)
	return s.end()
}

// listingReply compresses a listing if the client accepts gzip. A reply with
// Content-Length must come in one Write.
type listingReply struct {
	http.ResponseWriter
	compressors     compressors
	accepted, begun bool
	// stream is nil unless the reply is compressed piece by piece.
	stream *gzipStream
}

func (h *Handler) newListingReply(w http.ResponseWriter, r *http.Request) *listingReply {
	return &listingReply{ResponseWriter: w, compressors: h.compressors, accepted: acceptsGzip(r)}
}

// begin chooses the encoding. A small listing is the same for every Accept-Encoding.
func (l *listingReply) begin(large bool) {
	l.begun = true
	if !large {
		l.Header()["Vary"] = varyAccept
		return
	}
	l.Header()["Vary"] = varyAcceptAndEncoding
	if l.accepted {
		l.Header()["Content-Encoding"] = gzipEncoding
		l.stream = l.compressors.begin()
	}
}

func (l *listingReply) Write(data []byte) (int, error) {
	_, whole := l.Header()["Content-Length"]
	if !l.begun {
		l.begin(!whole || len(data) >= minGzipBytes)
	}
	if l.stream == nil {
		return l.ResponseWriter.Write(data)
	}
	l.stream.add(data)
	if !whole {
		_, err := l.stream.out.WriteTo(l.ResponseWriter)
		return len(data), err
	}
	body := l.stream.end()
	l.stream = nil
	setLength(l.Header(), len(body))
	_, err := l.ResponseWriter.Write(body)
	return len(data), err
}

// end completes the reply. Without it, a client sees a truncated stream.
func (l *listingReply) end() {
	if l.stream != nil {
		_, _ = l.ResponseWriter.Write(l.stream.end()) // The client may be gone.
	}
}

// Unwrap lets http.ResponseController set deadlines.
func (l *listingReply) Unwrap() http.ResponseWriter { return l.ResponseWriter }
