package backup

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"hash/crc32"
	"io"
	"slices"
	"time"
)

// The layout is: magic, format, header length, JSON header, a CRC-32 of those, the snapshot in chunks, an empty
// chunk, and the SHA-256 of all earlier bytes. Numbers are big-endian.

const (
	magic  = "CNCLBACK"
	format = 1
	// preludeBytes is the size of the magic, the format and the header's length.
	preludeBytes  = len(magic) + 4
	maxChunkBytes = 256 << 10
)

// Header describes the store in a backup. Readers ignore unknown fields.
type Header struct {
	ClusterID string `json:"clusterID"`
	// Members lists the members' IDs, which are random. They tell apart clusters that have the same
	// ClusterID. The list is empty in the oldest backups, and under the operator, whose cluster IDs are unique.
	Members []string `json:"members,omitempty"`
	// Time is the node's clock at the start of the backup.
	Time time.Time `json:"time"`
	// The history covers OldestRevision to Revision.
	Revision       uint64 `json:"revision"`
	OldestRevision uint64 `json:"oldestRevision"`
	FeatureLevel   uint64 `json:"featureLevel"`
	Keys           int    `json:"keys"`
	// StateBytes is the store's size, as counted against a member's memory limit.
	StateBytes int64 `json:"stateBytes"`
	// Version is the version of the node that took the backup.
	Version string `json:"version"`
}

// Write writes an uncompressed backup of a snapshot.
func Write(w io.Writer, header Header, snapshot io.WriterTo) error {
	fields, err := json.Marshal(header)
	if err != nil {
		return err
	}
	head := binary.BigEndian.AppendUint16([]byte(magic), format)
	head = append(binary.BigEndian.AppendUint16(head, uint16(len(fields))), fields...)
	head = binary.BigEndian.AppendUint32(head, crc32.ChecksumIEEE(head))
	sum := sha256.New()
	summed := io.MultiWriter(w, sum)
	if _, err := summed.Write(head); err != nil {
		return err
	}
	if _, err := snapshot.WriteTo(chunkWriter{summed}); err != nil {
		return err
	}
	// A chunk of length 0 ends the snapshot.
	if _, err := summed.Write(make([]byte, 4)); err != nil {
		return err
	}
	_, err = w.Write(sum.Sum(nil))
	return err
}

// chunkWriter writes data as chunks, each with its length first.
type chunkWriter struct{ to io.Writer }

func (w chunkWriter) Write(p []byte) (written int, err error) {
	for chunk := range slices.Chunk(p, maxChunkBytes) {
		if _, err := w.to.Write(binary.BigEndian.AppendUint32(nil, uint32(len(chunk)))); err != nil {
			return written, err
		}
		n, err := w.to.Write(chunk)
		written += n
		if err != nil {
			return written, err
		}
	}
	return written, nil
}
