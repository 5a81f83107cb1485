package logcmd

import (
	"fmt"
	"sync"

	"github.com/klauspost/compress/s2"

	"github.com/conclave-dev/conclave/internal/contract/feature"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// compressFromBytes is the size of the smallest command that a Store compresses.
const compressFromBytes = 4 << 10

// Compressed is a command in the log as an S2 block. The proposer compresses once, so the
// network, the log and the hashes of every member get fewer bytes. Append only.
type Compressed struct {
	Block []byte
}

var compressBuffers = sync.Pool{New: func() any { return new([]byte) }}

// Compress wraps a large command, if the level allows it and a quarter is saved.
//
// The codec is S2, because it gives up quickly on random bytes, such as an encrypted value. A stronger codec would
// spend time on such values and save nothing.
func Compress(command []byte, level uint64) ([]byte, error) {
	if level < feature.CompressionLevel || len(command) < compressFromBytes {
		return command, nil
	}
	block := compressBuffers.Get().(*[]byte)
	defer compressBuffers.Put(block)
	*block = s2.Encode((*block)[:cap(*block)], command)
	if len(*block) > len(command)/4*3 {
		return command, nil
	}
	return Encode(KindCompressed, &Compressed{*block}, len(*block))
}

// PlainBytes returns the size of a command after decompression. Use it to limit the work or memory of applying a log.
// The compressed size would be no limit, because 1 MiB of compressed entries can hold a gigabyte of values.
func PlainBytes(command []byte) int {
	// To avoid decoding the command, skip to its block:
	//
	//	header | msgpack array marker | msgpack binary marker | length | block
	const (
		markerAt = commandHeaderBytes + 1
		// The binary markers bin8, bin16 and bin32 are consecutive. Their lengths take 1, 2 and 4 bytes.
		bin8  = 0xc4
		bin32 = 0xc6
	)
	if len(command) <= markerAt || Kind(command[0]) != KindCompressed {
		return len(command)
	}
	marker := command[markerAt]
	if marker < bin8 || marker > bin32 {
		return len(command)
	}
	lengthBytes := 1 << (marker - bin8)
	blockAt := min(markerAt+1+lengthBytes, len(command))
	size, _ := s2.DecodedLen(command[blockAt:]) // 0 if it is malformed
	size = min(size, model.MaxCommandBytes)
	return max(size, len(command))
}

// Check implements Command.
func (f *Compressed) Check() error {
	size, err := s2.DecodedLen(f.Block)
	if err != nil {
		return fmt.Errorf("decompress: %w", err)
	}
	if size > model.MaxCommandBytes {
		return TooLargeError(size)
	}
	return nil
}

// AccessScope implements Command.
func (f *Compressed) AccessScope() (string, bool) { return "", false }
