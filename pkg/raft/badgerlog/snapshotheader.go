package badgerlog

import (
	"encoding/binary"
	"hash/crc32"
	"io"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

const (
	snapshotMagic  = "CNCLSNAP"
	snapshotFormat = 1
	// sealedSnapshotFormat is the format of an encrypted snapshot. Its header has a label, which identifies the
	// key, and its description and chunks are encrypted.
	sealedSnapshotFormat = 2
	// snapshotFixedBytes is the size of the header's fixed part, which precedes the cluster ID.
	snapshotFixedBytes = 16
	// snapshotHeaderMax limits the size of the header's variable part.
	snapshotHeaderMax = 1 << 20
)

// descriptionAAD is the additional authenticated data of a snapshot's description, which is its encoded
// raft.SnapshotMeta. The description is encrypted because it holds a chain hash.
var descriptionAAD = []byte("description")

// snapshotHeader is the part of a snapshot file that can be read without a key.
type snapshotHeader struct {
	clusterID string
	// label is nil in a plain file.
	label       *label
	description []byte
}

// encodeSnapshotHeader returns a snapshot file's header. s is nil without encryption. The header consists of:
//   - the fixed part: magic (8 bytes), format (2), zeros (2) and the body's length (4);
//   - the body: the cluster ID's length (1), the cluster ID, the label if encrypted, and the description;
//   - a CRC-32C of both (4).
func encodeSnapshotHeader(clusterID string, meta raft.SnapshotMeta, s *sealer) ([]byte, error) {
	description, err := wire.EncodeSnapshotMeta(&meta)
	if err != nil {
		return nil, err
	}
	format := uint16(snapshotFormat)
	body := append([]byte{byte(len(clusterID))}, clusterID...)
	if s != nil {
		format = sealedSnapshotFormat
		body = append(body, s.label[:]...)
	}
	body = append(body, s.seal(nil, description, descriptionAAD)...)
	h := binary.BigEndian.AppendUint16([]byte(snapshotMagic), format)
	h = binary.BigEndian.AppendUint16(h, 0)
	h = append(binary.BigEndian.AppendUint32(h, uint32(len(body))), body...)
	return binary.BigEndian.AppendUint32(h, crc32.Checksum(h, castagnoli)), nil
}

// readSnapshotHeader reads and verifies the output of encodeSnapshotHeader. It doesn't decrypt the description.
func readSnapshotHeader(r io.Reader) (header snapshotHeader, err error) {
	var fixed [snapshotFixedBytes]byte
	if _, err := io.ReadFull(r, fixed[:]); err != nil {
		return header, eofAsCorruption("header", err)
	}
	length := binary.BigEndian.Uint32(fixed[12:])
	if string(fixed[:8]) != snapshotMagic || length < 1 || length > snapshotHeaderMax {
		return header, corruptf("it doesn't begin as a snapshot does")
	}
	rest := make([]byte, length+crc32.Size)
	if _, err := io.ReadFull(r, rest); err != nil {
		return header, eofAsCorruption("header", err)
	}
	body := rest[:length]
	storedSum := binary.BigEndian.Uint32(rest[length:])
	actualSum := crc32.Update(crc32.Checksum(fixed[:], castagnoli), castagnoli, body)
	clusterIDEnd := 1 + int(body[0])
	if actualSum != storedSum || clusterIDEnd > len(body) {
		return header, corruptf("the header has a wrong checksum")
	}
	header.clusterID = string(body[1:clusterIDEnd])
	header.description = body[clusterIDEnd:]

	switch format := binary.BigEndian.Uint16(fixed[8:]); format {
	case snapshotFormat:
		return header, nil
	case sealedSnapshotFormat:
		// The label precedes the description.
		if len(header.description) < labelBytes {
			return header, corruptf("the header ends in the label")
		}
		header.label = new(label(header.description[:labelBytes]))
		header.description = header.description[labelBytes:]
		return header, nil
	default:
		return header, newerFormatError("snapshot", format, sealedSnapshotFormat)
	}
}
