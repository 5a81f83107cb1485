package badgerlog

import (
	"encoding/binary"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// position is the end of a log: its last entry, and the hash of the log up to
// it. Index 0 is the empty log.
type position struct {
	index raft.Index
	term  raft.Term
	chain uint64
}

// logPosition returns p without its chain hash.
func (p position) logPosition() raft.LogPosition {
	return raft.LogPosition{Index: p.index, Term: p.term}
}

// isUpToDate reports whether a log that ends at p is at least as up to date as a log that ends at q.
func (p position) isUpToDate(q position) bool { return p.logPosition().UpToDate(q.logPosition()) }

// watermark records what this member has acknowledged to its peers: the end of its log, its term and vote, and
// whether it is parked (quarantined). Open compares the log with the watermark to detect lost writes.
type watermark struct {
	end    position
	term   raft.Term
	vote   raft.MemberID
	parked bool
}

const (
	watermarkFormat = 1
	// slotBytes is the size of a slot, which holds one copy of the watermark. A slot fits into one sector, so
	// the disk writes it atomically.
	slotBytes = 256
	// slotSpacing puts the two slots into separate blocks, so that a torn write corrupts at most one.
	slotSpacing = 4 << 10
	// slotFixedBytes is the size of the fields before the cluster ID.
	slotFixedBytes = 64
	// slotFlags is the offset of the flags, after the space for the cluster ID. Slots from versions without
	// flags have zeros there.
	slotFlags = slotBytes - 2
	// slotParked is the flag of a parked member.
	slotParked = 1
)

// encodeSlot encodes a watermark as a slot. The sequence number shows which of the two slots is newer.
func encodeSlot(id Identity, sequence uint64, w watermark) []byte {
	// The first four bytes are left for the checksum.
	v := make([]byte, 4, slotBytes)
	v = binary.BigEndian.AppendUint16(v, watermarkFormat)
	v = binary.BigEndian.AppendUint16(v, uint16(len(id.ClusterID)))
	for _, n := range []uint64{
		sequence, uint64(id.Member),
		uint64(w.end.index), uint64(w.end.term), w.end.chain,
		uint64(w.term), uint64(w.vote),
	} {
		v = binary.BigEndian.AppendUint64(v, n)
	}
	v = append(v, id.ClusterID...)[:slotBytes]
	if w.parked {
		binary.BigEndian.PutUint16(v[slotFlags:], slotParked)
	}
	return putChecksum(v)
}

// decodeSlot is the inverse of encodeSlot. It rejects a slot from another member or a later version, with an
// error that doesn't wrap ErrDamaged.
func decodeSlot(v []byte, id Identity) (sequence uint64, w watermark, err error) {
	if len(v) != slotBytes || !isIntact(v, slotBytes) {
		return 0, w, corruptf("wrong checksum")
	}
	if format := binary.BigEndian.Uint16(v[4:]); format != watermarkFormat {
		return 0, w, fmt.Errorf("it has format %d and this program knows format %d: run a newer version",
			format, sealedWatermarkFormat)
	}
	length := int(binary.BigEndian.Uint16(v[6:]))
	if length > clusterIDBytesMax {
		return 0, w, corruptf("a cluster ID of %d bytes", length)
	}
	flags := binary.BigEndian.Uint16(v[slotFlags:])
	if flags&^slotParked != 0 {
		return 0, w, fmt.Errorf("it has the flags %#x and this program knows %#x: run a newer version", flags, slotParked)
	}
	number := func(at int) uint64 { return binary.BigEndian.Uint64(v[at:]) }
	owner := Identity{Member: raft.MemberID(number(16)), ClusterID: string(v[slotFixedBytes : slotFixedBytes+length])}
	if owner.Member != id.Member || owner.ClusterID != id.ClusterID {
		return 0, w, fmt.Errorf("it belongs to member %s of cluster %q, the directory to member %s of cluster %q",
			owner.Member, owner.ClusterID, id.Member, id.ClusterID)
	}
	return number(8), watermark{
		end:    position{index: raft.Index(number(24)), term: raft.Term(number(32)), chain: number(40)},
		term:   raft.Term(number(48)),
		vote:   raft.MemberID(number(56)),
		parked: flags&slotParked != 0,
	}, nil
}
