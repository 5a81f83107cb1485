package config

import (
	"bytes"
	"slices"
	"sync"
	"unique"
	"unsafe"
	"weak"
)

const (
	// cutFromBytes is the size of the smallest entry that history cuts into pieces.
	cutFromBytes = 4 << 10
	// A piece ends where a hash of its last bytes starts with pieceBits zeros. That gives about 1 KiB.
	pieceBytesMin, pieceBytesMax, pieceBits = 512, 8 << 10, 9
	// sampleBytes of an old version are searched in the next one, up to sampleReach from their expected place.
	sampleBytes, sampleReach = 128, 2 << 10
)

// cutEntry is an old version of a large value. Its content decides where it is cut, so the
// versions of a file have most pieces in common, and package unique keeps each piece once.
// Only this process's memory depends on the cuts: snapshots, hashes and limits see whole entries.
type cutEntry struct {
	// head is the entry without its value, and size the length of the whole entry.
	head   packedEntry
	size   int
	pieces []unique.Handle[string]

	// joined points to the whole entry while any reader holds it. All readers share that copy,
	// so reads of the past hold at most the size of history, however many there are.
	mu     sync.Mutex
	joined weak.Pointer[byte]
}

// editedInto reports whether a large entry shares two of three samples with the key's next
// version. Pieces of unrelated values would take more memory than the values.
func (p packedEntry) editedInto(next packedEntry) bool {
	if len(p) < cutFromBytes {
		return false
	}
	found, growth := 0, len(next)-len(p)
	for quarter := 1; quarter <= 3; quarter++ {
		at := quarter * len(p) / 4
		from, to := max(at+min(growth, 0)-sampleReach, 0), min(at+max(growth, 0)+sampleReach, len(next))
		if bytes.Contains(next[from:to], p[at:at+sampleBytes]) {
			found++
		}
	}
	return found >= 2
}

// cut returns the entry in pieces. It keeps no part of p.
func (p packedEntry) cut() *cutEntry {
	u, _ := p.unpack()
	var pieces []unique.Handle[string]
	for rest := u.value; len(rest) > 0; {
		n := pieceLength(rest)
		pieces, rest = append(pieces, unique.Make(unsafe.String(&rest[0], n))), rest[n:] // Make copies a new string
	}
	return &cutEntry{head: bytes.Clone(p[:len(p)-len(u.value)]), size: len(p), pieces: slices.Clone(pieces)}
}

// pieceLength returns the length of a value's first piece. The shift drops a byte from the
// hash after 64 steps, so an edit moves only the cuts near it.
func pieceLength(value []byte) int {
	const mix = 0x9e3779b97f4a7c15
	most, hash := min(len(value), pieceBytesMax), uint64(0)
	for n := pieceBytesMin - 64; n < most; n++ {
		hash = hash<<1 + uint64(value[n])
		if n >= pieceBytesMin && hash*mix>>(64-pieceBits) == 0 {
			return n
		}
	}
	return most
}

// whole returns the entry that was cut.
func (c *cutEntry) whole() packedEntry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if first := c.joined.Value(); first != nil {
		return unsafe.Slice(first, c.size) // the array that was made below
	}
	p := c.appendTo(make([]byte, 0, c.size))
	c.joined = weak.Make(&p[0])
	return p
}

// appendTo appends the whole entry.
func (c *cutEntry) appendTo(out []byte) []byte {
	out = append(out, c.head...)
	for _, piece := range c.pieces {
		out = append(out, piece.Value()...)
	}
	return out
}
