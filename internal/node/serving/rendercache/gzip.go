package rendercache

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"io"
	"slices"
	"strings"

	"github.com/klauspost/compress/flate"
)

const (
	// gzipChunkBytes is the most that a stream compresses before it returns the compressor to the pool.
	gzipChunkBytes = 256 << 10
	// The pool has maxCompressors compressors of up to compressorBytes each. They count against the cache's
	// limit.
	maxCompressors  = 2
	compressorBytes = 3 << 19
	gzipLevel       = 5

	// gzipHeader has no name and no time (RFC 1952). lastBlock is an empty final block (RFC 1951).
	gzipHeader = "\x1f\x8b\x08\x00\x00\x00\x00\x00\x00\xff"
	lastBlock  = "\x03\x00"
)

// Compressors holds the idle compressors. Each is nil until its first use.
type Compressors chan *flate.Writer

func newCompressors() Compressors {
	pool := make(Compressors, maxCompressors)
	for range maxCompressors {
		pool <- nil
	}
	return pool
}

// deflate compresses a chunk into byte-aligned blocks that refer to no earlier chunk. So a stream needs no
// compressor between chunks, and a slow client holds none.
func (c Compressors) deflate(out *bytes.Buffer, chunk []byte) {
	w := <-c
	defer func() { c <- w }()
	if w == nil {
		w, _ = flate.NewWriter(nil, gzipLevel) // The level is valid.
	}
	w.Reset(out)
	_, _ = w.Write(chunk) // A buffer can't fail.
	_ = w.Flush()
	w.Reset(nil) // An idle compressor must not keep the buffer.
}

// GzipStream builds a gzip stream chunk by chunk. It writes the header and trailer itself, because a gzip.Writer
// would hold a compressor for the whole response.
type GzipStream struct {
	compressors    Compressors
	out            bytes.Buffer
	checksum, size uint32
}

// NewStream starts a gzip stream.
func (c Compressors) NewStream() *GzipStream {
	s := &GzipStream{compressors: c}
	s.out.WriteString(gzipHeader)
	return s
}

// Add compresses data.
func (s *GzipStream) Add(data []byte) {
	s.checksum = crc32.Update(s.checksum, crc32.IEEETable, data)
	s.size += uint32(len(data)) // gzip records the size modulo 2^32
	for chunk := range slices.Chunk(data, gzipChunkBytes) {
		s.compressors.deflate(&s.out, chunk)
	}
}

// WriteTo writes what has been compressed since the last call.
func (s *GzipStream) WriteTo(w io.Writer) (int64, error) { return s.out.WriteTo(w) }

// End returns the rest of the stream, with gzip's trailer: the CRC-32 and the size of the uncompressed data.
func (s *GzipStream) End() []byte {
	s.out.WriteString(lastBlock)
	return binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(s.out.Bytes(), s.checksum), s.size)
}

func (c Compressors) compress(data []byte) []byte {
	s := c.NewStream()
	s.Add(data)
	return s.End()
}

// gzipTagSuffix ends the ETag of a compressed document, after a quote and 32 hex digits.
const (
	gzipTagSuffix = `-gzip"`
	gzipTagBytes  = 33 + len(gzipTagSuffix)
)

// GzipTag returns the ETag of a document's compressed form.
func GzipTag(plain string) string { return strings.TrimSuffix(plain, `"`) + gzipTagSuffix }

// SameContent reports whether two ETags are equal, ignoring the suffix for gzip.
func SameContent(a, b string) bool {
	stem := func(tag string) string {
		if len(tag) == gzipTagBytes {
			tag = strings.TrimSuffix(tag, gzipTagSuffix)
		}
		return strings.TrimSuffix(tag, `"`)
	}
	return stem(a) == stem(b)
}
