package badgerlog

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

// This file encodes the three records that describe the log's bounds: the head (its end), the base (its start),
// and the first index of a segment (one of the Badger databases that the log is split into). Each record starts
// with a 4-byte checksum and a 2-byte format. docs/contribute/formats.md has the layouts.

var (
	headKey = []byte{'h'}
	baseKey = []byte{'b'}
	// firstKey is the key of the record that holds the first index that a segment covers.
	firstKey = []byte{'f'}
)

const (
	// recordFormat is the format version of the head, base and first-index records, and of a segment's label.
	recordFormat = 1
	// headBytes is the size of a head record without a proof.
	headBytes = 56
	// baseHeader is the size of a base record's checksum, format and snapshot count.
	baseHeader = 8
	// headParked is the head's flag for a parked (quarantined) member.
	headParked = 1
	// headProof is set if the head ends with a parked member's raft.HardState.Proof: index, version and sum.
	headProof  = 2
	proofBytes = 44
	firstBytes = 16
	// maxHeadRecordBytes is the maximum size of a head record's key and value.
	maxHeadRecordBytes = 1 + headBytes + proofBytes
)

// encodeFirstIndex encodes the record that holds the first index that a segment covers.
func encodeFirstIndex(i raft.Index) []byte {
	v := make([]byte, 4, firstBytes)
	v = binary.BigEndian.AppendUint16(v, recordFormat)
	v = binary.BigEndian.AppendUint16(v, 0)
	return putChecksum(binary.BigEndian.AppendUint64(v, uint64(i)))
}

// readFirstIndex returns the first index that a segment covers. Segment 1 is created without that record, and
// then starts at index 1.
func readFirstIndex(txn *badger.Txn, s *segment) (raft.Index, error) {
	v, err := s.sealer.readRecord(txn, firstKey)
	if errors.Is(err, badger.ErrKeyNotFound) {
		if s.number == 1 {
			return 1, nil
		}
		return 0, corruptf("there is no record of the first entry")
	}
	if err != nil {
		return 0, err
	}
	if len(v) != firstBytes || !isIntact(v, firstBytes) {
		return 0, corruptf("the record of the first entry has a wrong checksum")
	}
	if format := binary.BigEndian.Uint16(v[4:]); format != recordFormat {
		return 0, newerFormatError("record of the first entry", format, recordFormat)
	}
	return raft.Index(binary.BigEndian.Uint64(v[8:])), nil
}

// head is the record that every write updates. It holds the hard state and the end of the log.
type head struct {
	hard raft.HardState
	end  position
}

func (h head) encode() []byte {
	v := make([]byte, 4, headBytes+proofBytes)
	v = binary.BigEndian.AppendUint16(v, recordFormat)
	flags := uint16(0)
	proof := h.hard.Proof
	if proof.Index != 0 {
		flags |= headProof
	}
	if h.hard.Parked {
		flags |= headParked
	}
	v = binary.BigEndian.AppendUint16(v, flags)
	v = binary.BigEndian.AppendUint64(v, uint64(h.hard.Term))
	v = binary.BigEndian.AppendUint64(v, uint64(h.hard.Vote))
	v = binary.BigEndian.AppendUint64(v, uint64(h.hard.Commit))
	v = binary.BigEndian.AppendUint64(v, uint64(h.end.index))
	v = binary.BigEndian.AppendUint64(v, uint64(h.end.term))
	v = binary.BigEndian.AppendUint64(v, h.end.chain)
	if proof.Index != 0 {
		v = binary.BigEndian.AppendUint64(v, uint64(proof.Index))
		v = binary.BigEndian.AppendUint32(v, proof.Version)
		v = append(v, proof.Sum[:]...)
	}
	return putChecksum(v)
}

func decodeHead(v []byte) (head, error) {
	if !isIntact(v, headBytes) {
		return head{}, corruptf("the head record has a wrong checksum")
	}
	if format := binary.BigEndian.Uint16(v[4:]); format != recordFormat {
		return head{}, newerFormatError("head record", format, recordFormat)
	}
	flags := binary.BigEndian.Uint16(v[6:])
	if known := uint16(headParked | headProof); flags&^known != 0 {
		return head{}, fmt.Errorf("the head record has the flags %#x and this program knows %#x: run a newer version", flags, known)
	}
	proof, err := decodeProof(v[headBytes:], flags)
	if err != nil {
		return head{}, err
	}
	return head{
		hard: raft.HardState{
			Term:   raft.Term(binary.BigEndian.Uint64(v[8:])),
			Vote:   raft.MemberID(binary.BigEndian.Uint64(v[16:])),
			Commit: raft.Index(binary.BigEndian.Uint64(v[24:])),
			Parked: flags&headParked != 0,
			Proof:  proof,
		},
		end: position{
			index: raft.Index(binary.BigEndian.Uint64(v[32:])),
			term:  raft.Term(binary.BigEndian.Uint64(v[40:])),
			chain: binary.BigEndian.Uint64(v[48:]),
		},
	}, nil
}

// decodeProof decodes the optional proof after the fixed part of a head record.
func decodeProof(v []byte, flags uint16) (proof raft.StateHash, err error) {
	length := 0
	if flags&headProof != 0 {
		length = proofBytes
	}
	if len(v) != length {
		return proof, corruptf("the head record has %d bytes behind its end, expected %d", len(v), length)
	}
	if length > 0 {
		proof = raft.StateHash{
			Index:   raft.Index(binary.BigEndian.Uint64(v)),
			Version: binary.BigEndian.Uint32(v[8:]),
			Sum:     [32]byte(v[12:]),
		}
	}
	return proof, nil
}

// newerFormatError returns the error for an intact record that a later version wrote. It doesn't wrap
// ErrDamaged, so Open doesn't discard the log because of it.
func newerFormatError(what string, format, known uint16) error {
	return fmt.Errorf("the %s has format %d and this program knows format %d: run a newer version", what, format, known)
}

// base is the record that says where the log begins and which snapshots are in effect.
type base struct {
	// at describes the last compacted entry: its index, term and chain hash, and the membership at that point.
	// Its index is 0 if the log was never compacted.
	at raft.SnapshotMeta
	// snapshots lists at most two snapshots, oldest first.
	snapshots []raft.SnapshotMeta
}

// newest returns the newest snapshot; its index is 0 when there is none.
func (b base) newest() raft.SnapshotMeta {
	if len(b.snapshots) == 0 {
		return raft.SnapshotMeta{}
	}
	return b.snapshots[len(b.snapshots)-1]
}

// position returns where the log begins.
func (b base) position() position {
	return position{index: b.at.Index, term: b.at.Term, chain: b.at.ChainHash}
}

func (b base) encode() ([]byte, error) {
	v := make([]byte, 4, 256)
	v = binary.BigEndian.AppendUint16(v, recordFormat)
	v = binary.BigEndian.AppendUint16(v, uint16(len(b.snapshots)))
	for _, meta := range append([]raft.SnapshotMeta{b.at}, b.snapshots...) {
		data, err := wire.EncodeSnapshotMeta(&meta)
		if err != nil {
			return nil, err
		}
		v = binary.BigEndian.AppendUint32(v, uint32(len(data)))
		v = append(v, data...)
	}
	return putChecksum(v), nil
}

func decodeBase(v []byte) (base, error) {
	if !isIntact(v, baseHeader) {
		return base{}, corruptf("the base record has a wrong checksum")
	}
	if format := binary.BigEndian.Uint16(v[4:]); format != recordFormat {
		return base{}, newerFormatError("base record", format, recordFormat)
	}
	count := int(binary.BigEndian.Uint16(v[6:]))
	v = v[baseHeader:]
	var metas []raft.SnapshotMeta
	// The first item is base.at, and the snapshots follow. Each item starts with its 4-byte length.
	for range count + 1 {
		if len(v) < 4 || uint64(len(v)-4) < uint64(binary.BigEndian.Uint32(v)) {
			return base{}, corruptf("the base record ends early")
		}
		n := int(binary.BigEndian.Uint32(v))
		meta, err := wire.DecodeSnapshotMeta(v[4 : 4+n])
		if err != nil {
			return base{}, corruptf("the base record: %v", err)
		}
		metas = append(metas, meta)
		v = v[4+n:]
	}
	return base{at: metas[0], snapshots: metas[1:]}, nil
}
