package badgerlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/fb"
	"github.com/dgraph-io/badger/v4/table"
)

// verifyTables verifies every table (SST file) in the manifest before Badger opens it. Badger verifies tables
// too, but it first uses their length fields unchecked, and a corrupt length crashes the process. A table that
// isn't in the manifest is left from a crash, and Badger removes it.
func verifyTables(options badger.Options) error {
	manifest, err := os.Open(filepath.Join(options.Dir, badger.ManifestFilename))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	replayed, _, err := badger.ReplayManifestFile(manifest, options.ExternalMagicVersion, options)
	if closeErr := manifest.Close(); err != nil || closeErr != nil {
		return closeErr // badger.Open reports a corrupt manifest.
	}
	for id := range replayed.Tables {
		f, err := os.Open(table.NewFilename(id, options.Dir))
		if errors.Is(err, os.ErrNotExist) {
			continue // badger.Open reports a missing table.
		}
		if err != nil {
			return err
		}
		info, err := f.Stat()
		if err == nil {
			err = verifyTable(f, info.Size())
		}
		if err := errors.Join(err, f.Close()); err != nil {
			return fmt.Errorf("table %s: %w", filepath.Base(f.Name()), err)
		}
	}
	return nil
}

// verifyTable verifies the checksums of a table's index and of every block that the index lists. size is the
// file's length. Each block ends with a checksum and its length, as the file does:
//
//	+--------+-------+--------+----------+--------+
//	| blocks | index | length | checksum | length |
//	|        |       | 4      |          | 4      |
//	+--------+-------+--------+----------+--------+
func verifyTable(f io.ReaderAt, size int64) error {
	checksum, checksumOffset, err := readTail(f, 0, size)
	if err != nil {
		return err
	}
	encodedIndex, _, err := readTail(f, 0, checksumOffset)
	if err != nil {
		return err
	}
	if !checksumMatches(checksum, encodedIndex) {
		return corruptf("the index has a wrong checksum")
	}
	if len(encodedIndex) == 0 { // An empty index can have a valid checksum.
		return corruptf("there is no index")
	}
	index := fb.GetRootAsTableIndex(encodedIndex, 0)
	var block fb.BlockOffset
	var data []byte
	for n := range index.OffsetsLength() {
		index.Offsets(&block, n)
		begin := int64(block.Offset())
		checksum, checksumOffset, err := readTail(f, begin, begin+int64(block.Len()))
		if err != nil {
			return err
		}
		data = slices.Grow(data[:0], int(checksumOffset-begin))[:checksumOffset-begin]
		if _, err := f.ReadAt(data, begin); err != nil {
			return err
		}
		if !checksumMatches(checksum, data) {
			return corruptf("block %d has a wrong checksum", n)
		}
	}
	return nil
}

// readTail reads the last field in the byte range [from, end), which ends with the field's 4-byte length. It
// returns the field and its offset.
func readTail(f io.ReaderAt, from, end int64) (field []byte, begin int64, err error) {
	var length [4]byte
	end -= int64(len(length))
	if end < from {
		return nil, 0, corruptf("it is too short")
	}
	if _, err := f.ReadAt(length[:], end); errors.Is(err, io.EOF) {
		return nil, 0, corruptf("it is too short")
	} else if err != nil {
		return nil, 0, err
	}
	begin = end - int64(binary.BigEndian.Uint32(length[:]))
	if begin < from {
		return nil, 0, corruptf("it holds a wrong length")
	}
	field = make([]byte, end-begin)
	_, err = f.ReadAt(field, begin)
	return field, begin, err
}

// checksumMatches reports whether checksum is correct for data. Badger encodes a checksum as a protobuf message
// with one field: the tag 0x10, then a CRC-32C as a varint.
func checksumMatches(checksum, data []byte) bool {
	if len(checksum) == 0 || checksum[0] != 0x10 {
		return false
	}
	sum, n := binary.Uvarint(checksum[1:])
	return n == len(checksum)-1 && sum == uint64(crc32.Checksum(data, castagnoli))
}
