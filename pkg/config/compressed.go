package config

import (
	"fmt"
	"sync"

	"github.com/klauspost/compress/s2"
)

// CompressionLevel is the feature level from which a Store compresses large commands.
const CompressionLevel = 6

// compressFromBytes is the size of the smallest command that a Store compresses.
const compressFromBytes = 4 << 10

// compressedFields is a command in the log as an S2 block. The proposer compresses once, so the
// network, the log and the hashes of every member get fewer bytes. Append only.
type compressedFields struct {
	Block []byte
}

var compressBuffers = sync.Pool{New: func() any { return new([]byte) }}

// compress wraps a large command, if the level allows it and a quarter is saved.
func compress(command []byte, level uint64) ([]byte, error) {
	if level < CompressionLevel || len(command) < compressFromBytes {
		return command, nil
	}
	block := compressBuffers.Get().(*[]byte)
	defer compressBuffers.Put(block)
	*block = s2.Encode((*block)[:cap(*block)], command)
	if len(*block) > len(command)/4*3 {
		return command, nil
	}
	return encodeCommand(kindCompressed, &compressedFields{*block}, len(*block))
}

// PlainBytes returns the size of a command after decompression. Use it to limit the work or
// memory of applying a log.
func PlainBytes(command []byte) int {
	// The block follows the header, an array of one element, and a bin 8, 16 or 32.
	const bin, bin8 = commandHeaderBytes + 1, 0xc4
	if len(command) <= bin || commandKind(command[0]) != kindCompressed || command[bin]-bin8 > 2 {
		return len(command)
	}
	size, _ := s2.DecodedLen(command[min(bin+1+1<<(command[bin]-bin8), len(command)):]) // 0 if it is malformed
	return max(min(size, MaxCommandBytes), len(command))
}

func (f *compressedFields) check() error {
	size, err := s2.DecodedLen(f.Block)
	if err != nil {
		return fmt.Errorf("decompress: %w", err)
	}
	if size > MaxCommandBytes {
		return tooLarge(size)
	}
	return nil
}

func (f *compressedFields) ruledBy() (string, bool) { return "", false }

// apply applies the command in the block. Compression must be the outermost wrapper.
func (f *compressedFields) apply(s *State, index uint64) Result {
	malformed := Result{Outcome: OutcomeMalformed, Revision: s.revision}
	if s.turn.wrapped || s.turn.compressed {
		return malformed
	}
	command, err := s2.Decode(s.plain[:cap(s.plain)], f.Block)
	if err != nil {
		return malformed
	}
	if cap(command) <= roomBytesMax {
		s.plain = command
	}
	s.turn.compressed = true
	return s.execute(index, command)
}
