package badgerlog

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"hash"
	"hash/crc32"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
	"github.com/conclave-dev/conclave/pkg/raft/wire"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

const (
	// EntryBytesMax is the maximum size of an entry's data.
	EntryBytesMax = 4<<20 + 4<<10

	// valueThresholdBytes is the size from which Badger would move a value to
	// its value log. It must be less than a transaction may hold.
	valueThresholdBytes = 600 << 10
	// partBytesMax is the maximum data in one record. A larger entry is split into parts, up to nine.
	partBytesMax = 512 << 10
	partsMax     = (EntryBytesMax + partBytesMax - 1) / partBytesMax

	// firstPartHeader and nextPartHeader are the header sizes of an entry's first record and of its later
	// records.
	firstPartHeader = 84
	nextPartHeader  = 24
	// nextPartMark identifies a later record. It stands where the first record has the entry's kind.
	nextPartMark = 0xffff

	// A record's key is entryKeyPrefix, the 8-byte index and the 2-byte part number.
	entryKeyBytes  = 11
	entryKeyPrefix = 'e'
)

// entryKey returns the key of one part of an entry.
func entryKey(i raft.Index, part int) []byte {
	key := make([]byte, 0, entryKeyBytes)
	key = append(key, entryKeyPrefix)
	key = binary.BigEndian.AppendUint64(key, uint64(i))
	return binary.BigEndian.AppendUint16(key, uint16(part))
}

// parseEntryKey is the inverse of entryKey.
func parseEntryKey(key []byte) (i raft.Index, part int, ok bool) {
	if len(key) != entryKeyBytes || key[0] != entryKeyPrefix {
		return 0, 0, false
	}
	return raft.Index(binary.BigEndian.Uint64(key[1:])), int(binary.BigEndian.Uint16(key[9:])), true
}

// record is one key of Badger and its value.
type record struct {
	key   []byte
	value []byte
}

// entryData returns the bytes that are stored for an entry.
func entryData(e *raft.Entry) ([]byte, error) {
	if e.Kind != raft.EntryMembership {
		return e.Data, nil
	}
	if e.Membership == nil {
		return nil, fmt.Errorf("entry %d: a membership entry without a membership", e.Index)
	}
	data, err := wire.EncodeMembership(e.Membership)
	if err != nil {
		return nil, fmt.Errorf("entry %d: %w", e.Index, err)
	}
	return data, nil
}

// partCount returns the number of records that an entry's data needs. An entry without data has one record.
func partCount(dataBytes int) int {
	return max(1, (dataBytes+partBytesMax-1)/partBytesMax)
}

// appendRecords encodes e as one record for each part, and appends them to records. data is the result of
// entryData, and chain is the chain hash of the log before e.
func appendRecords(records []record, e *raft.Entry, data []byte, chain uint64) []record {
	parts := partCount(len(data))
	partData := data[:min(len(data), partBytesMax)]
	v := make([]byte, 4, firstPartHeader+len(partData))
	v = append(v, byte(e.Kind), 0)
	v = binary.BigEndian.AppendUint16(v, uint16(parts))
	v = binary.BigEndian.AppendUint64(v, uint64(e.Index))
	v = binary.BigEndian.AppendUint64(v, uint64(e.Term))
	v = binary.BigEndian.AppendUint64(v, chain)
	v = binary.BigEndian.AppendUint32(v, uint32(len(data)))
	v = appendEnvelope(v, e)
	records = append(records, record{key: entryKey(e.Index, 0), value: putChecksum(append(v, partData...))})
	for part := 1; part < parts; part++ {
		data = data[partBytesMax:]
		partData = data[:min(len(data), partBytesMax)]
		v := make([]byte, 4, nextPartHeader+len(partData))
		v = binary.BigEndian.AppendUint16(v, nextPartMark)
		v = binary.BigEndian.AppendUint16(v, uint16(part))
		v = binary.BigEndian.AppendUint64(v, uint64(e.Index))
		v = binary.BigEndian.AppendUint64(v, uint64(e.Term))
		records = append(records, record{key: entryKey(e.Index, part), value: putChecksum(append(v, partData...))})
	}
	return records
}

// envelopeBytes is the size of an encoded envelope.
const envelopeBytes = 48

// appendEnvelope appends an entry's envelope, which is its timestamps and origin, to v.
func appendEnvelope(v []byte, e *raft.Entry) []byte {
	v = binary.BigEndian.AppendUint64(v, e.TimeMillis)
	v = binary.BigEndian.AppendUint64(v, e.ElapsedMillis)
	v = binary.BigEndian.AppendUint64(v, uint64(e.Origin.Member))
	v = binary.BigEndian.AppendUint64(v, e.Origin.Boot)
	v = binary.BigEndian.AppendUint64(v, e.Origin.Sequence)
	return binary.BigEndian.AppendUint64(v, e.Origin.Answered)
}

// readEnvelope decodes the envelope in v into e.
func readEnvelope(e *raft.Entry, v []byte) {
	e.TimeMillis = binary.BigEndian.Uint64(v)
	e.ElapsedMillis = binary.BigEndian.Uint64(v[8:])
	e.Origin = raft.Origin{
		Member:   raft.MemberID(binary.BigEndian.Uint64(v[16:])),
		Boot:     binary.BigEndian.Uint64(v[24:]),
		Sequence: binary.BigEndian.Uint64(v[32:]),
		Answered: binary.BigEndian.Uint64(v[40:]),
	}
}

// putChecksum stores the CRC-32C of value[4:] in the first four bytes, and returns value.
func putChecksum(value []byte) []byte {
	binary.BigEndian.PutUint32(value, crc32.Checksum(value[4:], castagnoli))
	return value
}

// isIntact reports whether value has at least length bytes and a correct checksum.
func isIntact(value []byte, length int) bool {
	return len(value) >= length && binary.BigEndian.Uint32(value) == crc32.Checksum(value[4:], castagnoli)
}

// entryReader reassembles entries from their records, which must arrive in key order. It verifies each record's
// checksum, index and part number, and checks later parts against the first.
type entryReader struct {
	entry raft.Entry
	// chain is the chain hash of the log before the entry.
	chain uint64
	// length is the size of the entry's data, according to its first part.
	length int
	parts  int
	// next is the number of the next expected part.
	next int
	// data accumulates the data of the parts read so far.
	data []byte
	// reuseBuffer lets each entry overwrite the previous entry's data. Set it only if entries aren't retained.
	reuseBuffer bool
	// plain is the buffer for decrypted records.
	plain []byte
}

// addItem decrypts a record with its segment's sealer, and adds it.
func (r *entryReader) addItem(s *sealer, i raft.Index, part int, item *badger.Item) (complete bool, err error) {
	err = item.Value(func(stored []byte) (err error) {
		value, ok := s.open(r.plain, stored, item.Key())
		if !ok {
			return corruptf("entry %d, part %d: it fails authentication", i, part)
		}
		if s != nil { // Without encryption, value is Badger's memory and must not be reused.
			r.plain = value
		}
		complete, err = r.add(i, part, value)
		return err
	})
	return complete, err
}

// add takes the next record. It reports whether the entry is complete; then
// entry, chain and data are valid until the next call.
func (r *entryReader) add(i raft.Index, part int, value []byte) (complete bool, err error) {
	if part != r.next || (part > 0 && i != r.entry.Index) {
		return false, corruptf("entry %d: part %d in the place of part %d", i, part, r.next)
	}
	if part == 0 {
		err = r.addFirstPart(i, value)
	} else {
		err = r.addLaterPart(i, part, value)
	}
	if err != nil {
		return false, err
	}
	r.next++
	if r.next < r.parts {
		return false, nil
	}
	r.next = 0
	if len(r.data) != r.length {
		return false, corruptf("entry %d: it holds %d bytes, but its header says %d", i, len(r.data), r.length)
	}
	return true, r.finish()
}

func (r *entryReader) addFirstPart(i raft.Index, value []byte) error {
	if !isIntact(value, firstPartHeader) {
		return corruptf("entry %d: wrong checksum", i)
	}
	r.entry = raft.Entry{
		Index: raft.Index(binary.BigEndian.Uint64(value[8:])),
		Term:  raft.Term(binary.BigEndian.Uint64(value[16:])),
		Kind:  raft.EntryKind(value[4]),
	}
	r.parts = int(binary.BigEndian.Uint16(value[6:]))
	r.chain = binary.BigEndian.Uint64(value[24:])
	r.length = int(binary.BigEndian.Uint32(value[32:]))
	readEnvelope(&r.entry, value[36:])
	if r.entry.Index != i {
		return corruptf("entry %d is stored in the place of entry %d", r.entry.Index, i)
	}
	if r.length > EntryBytesMax || r.parts != partCount(r.length) {
		return corruptf("entry %d: %d bytes in %d parts", i, r.length, r.parts)
	}
	if r.reuseBuffer {
		r.data = r.data[:0]
	} else {
		r.data = make([]byte, 0, r.length) // Allocate once. The finished entry owns this buffer.
	}
	r.data = append(r.data, value[firstPartHeader:]...)
	return nil
}

func (r *entryReader) addLaterPart(i raft.Index, part int, value []byte) error {
	if !isIntact(value, nextPartHeader) {
		return corruptf("entry %d, part %d: wrong checksum", i, part)
	}
	if binary.BigEndian.Uint16(value[4:]) != nextPartMark ||
		int(binary.BigEndian.Uint16(value[6:])) != part ||
		raft.Index(binary.BigEndian.Uint64(value[8:])) != i ||
		raft.Term(binary.BigEndian.Uint64(value[16:])) != r.entry.Term {
		return corruptf("entry %d, part %d: it belongs to another entry", i, part)
	}
	r.data = append(r.data, value[nextPartHeader:]...)
	return nil
}

// finish sets the entry's Data, or decodes its Membership.
func (r *entryReader) finish() error {
	if r.entry.Kind != raft.EntryMembership {
		if r.length > 0 {
			r.entry.Data = r.data
		}
		return nil
	}
	m, err := wire.DecodeMembership(r.data)
	if err != nil {
		return corruptf("entry %d: membership: %v", r.entry.Index, err)
	}
	r.entry.Membership = &m
	return nil
}

// chainHasher computes the chain hash of a log: the first eight bytes of SHA-256
// over the hash before the entry, its index, term, kind, envelope and data. Two
// logs with the same chain hash at an index hold the same entries up to there.
type chainHasher struct {
	hash hash.Hash
}

func newChainHasher() *chainHasher { return &chainHasher{hash: sha256.New()} }

// extend returns the chain hash after e, given the hash before e and the result of entryData.
func (c *chainHasher) extend(chain uint64, e *raft.Entry, data []byte) uint64 {
	var b [25 + envelopeBytes]byte
	binary.BigEndian.PutUint64(b[0:], chain)
	binary.BigEndian.PutUint64(b[8:], uint64(e.Index))
	binary.BigEndian.PutUint64(b[16:], uint64(e.Term))
	b[24] = byte(e.Kind)
	c.hash.Reset()
	// This appends in place, and so fills the rest of b.
	appendEnvelope(b[:25], e)
	c.hash.Write(b[:])
	c.hash.Write(data)
	return binary.BigEndian.Uint64(c.hash.Sum(b[:0]))
}
