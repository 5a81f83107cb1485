package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"

	"github.com/conclave-dev/conclave/pkg/config"
)

// An uncompressed backup has a prelude (magic, format and header length), a JSON header, and a CRC-32 of both.
// The store's snapshot follows in chunks, each after its 4-byte length. An empty chunk and the SHA-256 of all
// earlier bytes end the file.

var (
	// ErrDamaged means that the file is corrupt: truncated, altered or not a backup.
	ErrDamaged = errors.New("the backup is damaged")
	// ErrTooNew marks a format or feature level that this program doesn't know.
	ErrTooNew = errors.New("the backup is too new")
)

// Damaged returns an ErrDamaged with its cause and the remedy.
func Damaged(cause string, args ...any) error {
	return fmt.Errorf("%w: %s; use another copy or an older backup", ErrDamaged, fmt.Sprintf(cause, args...))
}

// Reader reads one backup, once: by Read, CopyTo or Load.
type Reader struct {
	Header Header
	// Encrypted reports whether Unpack needed a private key.
	Encrypted bool

	from io.Reader
	// sum is the SHA-256 of the offset bytes read so far.
	sum hash.Hash
	// head holds the bytes before the first chunk.
	head   []byte
	offset int64
	// chunkLeft counts the unread bytes of the current chunk.
	chunkLeft int
	// err is the first error, which every later Read repeats. It is io.EOF after a verified end.
	err error
}

// snapshotMagic starts the snapshots and fork files in a member's data directory.
const snapshotMagic = "CNCLSNAP"

// NewReader reads the header of an uncompressed backup.
func NewReader(from io.Reader) (*Reader, error) {
	r := &Reader{from: from, sum: sha256.New(), head: make([]byte, preludeBytes)}
	if err := r.readFull(r.head); err != nil {
		return nil, err
	}
	if bytes.HasPrefix(r.head, []byte(snapshotMagic)) {
		return nil, errors.New("this is a member's own file, not a backup; export a .fork file with: node fork-backup FILE")
	}
	if !bytes.HasPrefix(r.head, []byte(magic)) {
		return nil, Damaged("it is not a Conclave backup, which starts with %s", magic)
	}
	// The prelude's last two bytes are the length of the JSON header.
	headerBytes := int(binary.BigEndian.Uint16(r.head[preludeBytes-2:]))
	crcOffset := preludeBytes + headerBytes
	r.head = append(r.head, make([]byte, headerBytes+crc32.Size)...)
	if err := r.readFull(r.head[preludeBytes:]); err != nil {
		return nil, err
	}
	if crc32.ChecksumIEEE(r.head[:crcOffset]) != binary.BigEndian.Uint32(r.head[crcOffset:]) {
		return nil, Damaged("its header has a wrong checksum")
	}
	if found := binary.BigEndian.Uint16(r.head[len(magic):]); found != format {
		return nil, fmt.Errorf("%w: it has format %d, and this program reads format %d; use a newer version",
			ErrTooNew, found, format)
	}
	if err := json.Unmarshal(r.head[preludeBytes:crcOffset], &r.Header); err != nil {
		return nil, Damaged("its header is invalid: %v", err)
	}
	return r, nil
}

// Offset returns the number of uncompressed bytes read so far.
func (r *Reader) Offset() int64 { return r.offset }

// Read returns the store's snapshot. The data is verified only at io.EOF.
func (r *Reader) Read(p []byte) (int, error) {
	if r.err == nil && r.chunkLeft == 0 {
		r.err = r.nextChunk()
	}
	p = p[:min(len(p), r.chunkLeft)]
	if r.err == nil {
		r.err = r.readFull(p)
	}
	if r.err != nil {
		return 0, r.err
	}
	r.chunkLeft -= len(p)
	return len(p), nil
}

// nextChunk starts the next chunk, or checks the end of the file.
func (r *Reader) nextChunk() error {
	var field [4]byte
	if err := r.readFull(field[:]); err != nil {
		return err
	}
	length := binary.BigEndian.Uint32(field[:])
	if length > maxChunkBytes {
		return Damaged("the chunk at byte %d has an invalid length", r.offset)
	}
	r.chunkLeft = int(length)
	if length > 0 {
		return nil
	}
	return r.verifyEnd()
}

// verifyEnd reads the SHA-256 after the last chunk. It returns io.EOF if the checksum matches and ends the file.
func (r *Reader) verifyEnd() error {
	want := r.sum.Sum(nil)
	got := make([]byte, sha256.Size)
	if err := r.readFull(got); err != nil {
		return err
	}
	if !bytes.Equal(got, want) {
		return Damaged("its SHA-256 doesn't match its content")
	}
	// Nothing may follow the checksum, so this read must return io.EOF.
	_, err := io.ReadFull(r.from, make([]byte, 1))
	if err == nil {
		return Damaged("data follows its end at byte %d", r.offset)
	}
	return err
}

// readFull fills p, and updates the checksum and the offset.
func (r *Reader) readFull(p []byte) error {
	n, err := io.ReadFull(r.from, p)
	r.sum.Write(p[:n])
	r.offset += int64(n)
	if err == io.EOF || err == io.ErrUnexpectedEOF { // A wrapped EOF means a failed transfer, not a short file.
		return Damaged("it is truncated after %d uncompressed bytes", r.offset)
	}
	return err
}

// CopyTo copies the whole uncompressed backup and verifies it on the way.
func (r *Reader) CopyTo(w io.Writer) error {
	if _, err := w.Write(r.head); err != nil {
		return err
	}
	r.from = io.TeeReader(r.from, w)
	buffer := make([]byte, maxChunkBytes)
	for {
		if _, err := r.Read(buffer); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
	}
}

// Load reads the store into memory and checks all of it. maxLevel is the newest
// feature level to accept.
func (r *Reader) Load(maxLevel uint64) (*config.State, error) {
	if r.Header.FeatureLevel > maxLevel {
		return nil, fmt.Errorf("%w: it has feature level %d, and this program knows up to %d; use version %.40s or newer",
			ErrTooNew, r.Header.FeatureLevel, maxLevel, r.Header.Version)
	}
	state := config.NewStateUpTo(maxLevel)
	err := state.Restore(r)
	// Read to the end, where the checksum is verified.
	if err == nil {
		_, err = io.Copy(io.Discard, r)
	}
	switch {
	case r.err != nil && r.err != io.EOF: // Only the plain io.EOF is the verified end.
		return nil, r.err
	case err != nil:
		return nil, Damaged("before byte %d: %v", r.offset, err)
	case state.View().Revision != r.Header.Revision:
		return nil, Damaged("its header names revision %d, but it holds revision %d",
			r.Header.Revision, state.View().Revision)
	}
	return state, nil
}
