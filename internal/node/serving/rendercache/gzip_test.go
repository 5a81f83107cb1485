package rendercache

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"hash/crc32"
	"io"
	"strings"
	"testing"
)

func TestGzipStreamCoversEveryAdd(t *testing.T) {
	parts := []string{"first", ", second"}
	want := strings.Join(parts, "")
	stream := newCompressors().NewStream()
	for _, part := range parts {
		stream.Add([]byte(part))
	}
	data := stream.End()

	trailer := data[len(data)-8:]
	if got, sum := binary.LittleEndian.Uint32(trailer), crc32.ChecksumIEEE([]byte(want)); got != sum {
		t.Errorf("checksum in the trailer after Add of each of %q = %08x, want %08x", parts, got, sum)
	}
	if got := binary.LittleEndian.Uint32(trailer[4:]); int(got) != len(want) {
		t.Errorf("size in the trailer after Add of each of %q = %d, want %d", parts, got, len(want))
	}
	reader, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		t.Fatalf("gzip.NewReader(%x): %v", data, err)
	}
	if got, err := io.ReadAll(reader); err != nil || string(got) != want {
		t.Errorf("decompressed stream = %q, %v; want %q", got, err, want)
	}
}
