package badgerlog

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// A snapshot file consists of a header (see snapshotheader.go), chunks of data, and a trailer. Each chunk starts
// with its length and checksum. A length of 0 marks the trailer, without which the file is incomplete.

const (
	// maxChunkBytes is the largest chunk that a reader accepts.
	maxChunkBytes = 256 << 10
	// chunkBytes is the amount of data that a writer puts into a chunk. It is small because chunks are synced
	// one by one, and a concurrent sync of the log has to wait for that.
	chunkBytes = 128 << 10
	// chunkHeader is the size of a chunk's length and checksum.
	chunkHeader = 8
	// trailerBytes is the size of the trailer: a chunk header with length 0, then trailerFields.
	trailerBytes = 20
	// trailerFields is the size of the chunk count and the total data size.
	trailerFields = 12
)

// snapshotWriter is an io.Writer that stores its input in a snapshot file, as checksummed chunks.
type snapshotWriter struct {
	file *os.File
	// sealer encrypts the chunks, and is nil without encryption. sealed is the buffer for an encrypted chunk.
	sealer *sealer
	sealed []byte
	// chunk buffers the current chunk. Its first chunkHeader bytes are reserved for the header.
	chunk  []byte
	chunks uint32
	bytes  uint64
	// checkAbort is called before each chunk, with the number of chunks written. An error aborts the snapshot.
	checkAbort func(chunks uint32) error
	// onChunk, unless nil, is called after each chunk. While it returns true, the writer saves time by syncing
	// only once in hurriedSyncChunks chunks.
	onChunk func(bytes int) (hurry bool)
}

// hurriedSyncChunks bounds a snapshot's dirty pages to 4 MiB.
const hurriedSyncChunks = 32

// createSnapshot begins a snapshot file at path, replacing what is there.
func createSnapshot(
	path, clusterID string, keys keyring, meta raft.SnapshotMeta, checkAbort func(uint32) error,
) (*snapshotWriter, error) {
	s, err := keys.newSealer()
	if err != nil {
		return nil, err
	}
	h, err := encodeSnapshotHeader(clusterID, meta, s)
	if err != nil {
		return nil, err
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return nil, err
	}
	if _, err := f.Write(h); err != nil {
		return nil, errors.Join(err, f.Close(), os.Remove(path))
	}
	return &snapshotWriter{file: f, sealer: s, chunk: make([]byte, chunkHeader, chunkHeader+chunkBytes),
		checkAbort: checkAbort}, nil
}

// Write adds data to the snapshot.
func (w *snapshotWriter) Write(p []byte) (n int, err error) {
	for len(p) > 0 {
		take := min(len(p), cap(w.chunk)-len(w.chunk))
		w.chunk = append(w.chunk, p[:take]...)
		n, p = n+take, p[take:]
		if len(w.chunk) == cap(w.chunk) {
			if err := w.flush(); err != nil {
				return n, err
			}
		}
	}
	return n, nil
}

// flush writes the buffered chunk, if it has data. It syncs the file unless onChunk asks to hurry.
func (w *snapshotWriter) flush() error {
	if err := w.checkAbort(w.chunks); err != nil {
		return err
	}
	data := w.chunk[chunkHeader:]
	if len(data) == 0 {
		return nil
	}
	stored := w.chunk
	if w.sealer != nil {
		if w.sealed == nil {
			w.sealed = make([]byte, cap(w.chunk)+sealOverhead)
		}
		stored = w.sealed[:len(w.chunk)+sealOverhead]
		w.sealer.seal(stored[chunkHeader:], data, chunkAAD(w.chunks))
	}
	binary.BigEndian.PutUint32(stored[0:], uint32(len(stored)-chunkHeader))
	binary.BigEndian.PutUint32(stored[4:], chunkSum(w.chunks, stored[chunkHeader:]))
	if _, err := w.file.Write(stored); err != nil {
		return err
	}
	w.chunks++
	w.bytes += uint64(len(data))
	w.chunk = w.chunk[:chunkHeader]
	if w.onChunk != nil {
		hurry := w.onChunk(len(data))
		if hurry && w.chunks%hurriedSyncChunks != 0 {
			return nil
		}
	}
	return syncData(w.file)
}

// finish writes the trailer and makes the file durable, still under the name
// that it was created with. It returns the size of the file.
func (w *snapshotWriter) finish() (int64, error) {
	if err := w.flush(); err != nil {
		return 0, err
	}
	t := make([]byte, chunkHeader, trailerBytes)
	t = binary.BigEndian.AppendUint32(t, w.chunks)
	t = binary.BigEndian.AppendUint64(t, w.bytes)
	binary.BigEndian.PutUint32(t[4:], crc32.Checksum(t[chunkHeader:], castagnoli))
	if _, err := w.file.Write(t); err != nil {
		return 0, err
	}
	if err := w.file.Sync(); err != nil {
		return 0, err
	}
	info, err := w.file.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), w.file.Close()
}

// abandon removes the file; it does nothing after finish has succeeded and the
// file was renamed.
func (w *snapshotWriter) abandon() {
	_ = w.file.Close()
	_ = os.Remove(w.file.Name())
}

// chunkAAD returns the additional authenticated data that binds an encrypted chunk to its number.
func chunkAAD(number uint32) []byte { return binary.BigEndian.AppendUint32(nil, number) }

// chunkSum is the checksum of a chunk, which covers its number.
func chunkSum(number uint32, data []byte) uint32 {
	var n [4]byte
	binary.BigEndian.PutUint32(n[:], number)
	return crc32.Update(crc32.Checksum(n[:], castagnoli), castagnoli, data)
}

// snapshotReader reads the data of a snapshot file. It returns only verified data, and returns io.EOF only after
// a valid trailer.
type snapshotReader struct {
	meta raft.SnapshotMeta

	file   *os.File
	buffer *bufio.Reader
	sealer *sealer
	chunk  []byte
	// rest is the part of chunk that hasn't been read.
	rest   []byte
	chunks uint32
	bytes  uint64
	err    error
}

// openSnapshot opens a snapshot file of the given cluster and verifies its
// header.
func openSnapshot(path, clusterID string, keys keyring) (*snapshotReader, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	r := &snapshotReader{file: f, buffer: bufio.NewReaderSize(f, 64<<10)}
	if err := r.readHeader(clusterID, keys); err != nil {
		return nil, errors.Join(fmt.Errorf("snapshot %s: %w", path, err), f.Close())
	}
	return r, nil
}

func (r *snapshotReader) readHeader(clusterID string, keys keyring) error {
	h, err := readSnapshotHeader(r.buffer)
	if err != nil {
		return err
	}
	if h.clusterID != clusterID {
		return fmt.Errorf("it belongs to cluster %q, not %q", h.clusterID, clusterID)
	}
	if h.label != nil {
		if r.sealer, err = keys.sealer(*h.label); err != nil {
			return err
		}
	}
	description, ok := r.sealer.open(nil, h.description, descriptionAAD)
	if !ok {
		return corruptf("the description fails authentication")
	}
	if r.meta, err = wire.DecodeSnapshotMeta(description); err != nil {
		return corruptf("the description: %v", err)
	}
	return nil
}

// eofAsCorruption turns an EOF in the named part of a file into ErrDamaged. It returns other errors unchanged.
func eofAsCorruption(where string, err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return corruptf("the file ends in the %s", where)
	}
	return err
}

// Read implements io.Reader. After an error, every call returns that error.
func (r *snapshotReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 && r.err == nil {
		if err := r.next(); err != nil && err != io.EOF {
			r.err = fmt.Errorf("snapshot %s: %w", r.file.Name(), err)
		} else {
			r.err = err
		}
	}
	if len(r.rest) == 0 {
		return 0, r.err
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}

// next reads a chunk, or the trailer.
func (r *snapshotReader) next() error {
	var h [chunkHeader]byte
	if _, err := io.ReadFull(r.buffer, h[:]); err != nil {
		return eofAsCorruption("middle", err)
	}
	length := binary.BigEndian.Uint32(h[:])
	sum := binary.BigEndian.Uint32(h[4:])
	if length == 0 {
		return r.readTrailer(sum)
	}
	if length > maxChunkBytes {
		return corruptf("chunk %d is %d bytes long", r.chunks, length)
	}
	if r.chunk == nil {
		r.chunk = make([]byte, maxChunkBytes)
	}
	data := r.chunk[:length]
	if _, err := io.ReadFull(r.buffer, data); err != nil {
		return eofAsCorruption("middle", err)
	}
	if chunkSum(r.chunks, data) != sum {
		return corruptf("chunk %d has a wrong checksum", r.chunks)
	}
	data, ok := r.sealer.open(data, data, chunkAAD(r.chunks))
	if !ok {
		return corruptf("chunk %d fails authentication", r.chunks)
	}
	r.chunks++
	r.bytes += uint64(len(data))
	r.rest = data
	return nil
}

// readTrailer verifies the trailer. It returns io.EOF if the trailer matches the chunks and ends the file.
func (r *snapshotReader) readTrailer(sum uint32) error {
	var t [trailerFields]byte
	if _, err := io.ReadFull(r.buffer, t[:]); err != nil {
		return eofAsCorruption("trailer", err)
	}
	if crc32.Checksum(t[:], castagnoli) != sum ||
		binary.BigEndian.Uint32(t[:]) != r.chunks || binary.BigEndian.Uint64(t[4:]) != r.bytes {
		return corruptf("the trailer doesn't fit what comes before it")
	}
	if _, err := r.buffer.ReadByte(); err == nil {
		return corruptf("there is data after the trailer")
	}
	return io.EOF
}

// Close releases the file.
func (r *snapshotReader) Close() error { return r.file.Close() }

// verifySnapshot reads a whole snapshot file and returns its description and how
// much data it holds.
func verifySnapshot(path, clusterID string, keys keyring) (raft.SnapshotMeta, int64, error) {
	r, err := openSnapshot(path, clusterID, keys)
	if err != nil {
		return raft.SnapshotMeta{}, 0, err
	}
	size, err := io.Copy(io.Discard, r)
	return r.meta, size, errors.Join(err, r.Close())
}
