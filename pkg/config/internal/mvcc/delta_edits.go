package mvcc

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"
	"sync"

	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
)

// Edits turn a base into a value. Each edit appends new bytes, and then a part of the base:
//
//	length of the new bytes | new bytes | offset in the base | length of that part
//
// The numbers are varints.

const (
	// matchBytes is the length of the shortest part that an edit copies.
	matchBytes = 32
	// sharesSample searches the base for samples of sampleBytes, up to sampleReach from their expected offset.
	sampleBytes, sampleReach = 128, 2 << 10
)

// appendEdited appends the value that edits make of a base.
func appendEdited(out, base, edits []byte) []byte {
	in := codec.Reader{Rest: edits}
	for len(in.Rest) > 0 {
		out = append(out, in.Bytes()...)
		// Clamp the numbers, so that corrupt memory causes no panic, but a wrong value that the state hash
		// reveals.
		offset := min(in.Uvarint(), uint64(len(base)))
		length := min(in.Uvarint(), uint64(len(base))-offset)
		out = append(out, base[offset:offset+length]...)
	}
	return out
}

// editFinder holds the buffers of findEdits. They are reused, because a starting member
// collects no garbage while it loads its snapshot.
type editFinder struct {
	// offsets is a hash table of the base's parts that start at a multiple of matchBytes.
	offsets []uint32
	edits   []byte
}

var editFinders = sync.Pool{New: func() any { return new(editFinder) }}

// findEdits returns edits of at most limit bytes, if it finds any. It takes linear time.
func findEdits(base, value []byte, limit int) ([]byte, bool) {
	if !sharesSample(base, value) {
		return nil, false
	}
	f := editFinders.Get().(*editFinder)
	defer editFinders.Put(f)
	f.index(base)
	f.edits = f.edits[:0]
	// Each round emits one edit, and cuts the bytes that it covers off value. copied is where the last copied
	// part ends in base.
	for copied := 0; len(value) > 0; {
		remaining := limit - len(f.edits)
		at, offset := f.nextMatch(base, value, copied, remaining)
		if at > remaining {
			return nil, false
		}
		length := commonPrefix(base[offset:], value[at:])
		f.add(value[:at], offset, length)
		value = value[at+length:]
		copied = offset + length
	}
	if len(f.edits) > limit {
		return nil, false
	}
	return bytes.Clone(f.edits), true
}

// sharesSample reports whether the base contains one of three samples of a value. It avoids the full search for
// unrelated values.
func sharesSample(base, value []byte) bool {
	if min(len(base), len(value)) < 4*sampleBytes {
		return false
	}
	// Insertions and deletions shift a sample, so widen its search window by the difference in length.
	surplus := len(base) - len(value)
	for quarter := 1; quarter <= 3; quarter++ {
		at := quarter * len(value) / 4
		from := max(at+min(surplus, 0)-sampleReach, 0)
		to := min(at+max(surplus, 0)+sampleReach, len(base))
		if bytes.Contains(base[from:to], value[at:at+sampleBytes]) {
			return true
		}
	}
	return false
}

// index fills offsets. Of equal parts, the first allows the longest copy. So it goes backwards, and earlier
// parts overwrite later ones.
func (f *editFinder) index(base []byte) {
	parts := len(base) / matchBytes
	f.offsets = slices.Grow(f.offsets[:0], 2*parts)[:2*parts]
	clear(f.offsets)
	for offset := (parts - 1) * matchBytes; offset >= 0; offset -= matchBytes {
		f.offsets[f.slot(base[offset:])] = uint32(offset)
	}
}

// slot returns the index in offsets for the first matchBytes of a text.
func (f *editFinder) slot(text []byte) uint64 {
	// This is a multiplicative hash. The high half of the final product scales it to the table's size.
	const mix = 0x9e3779b97f4a7c15
	var hash uint64
	for at := 0; at < matchBytes; at += 8 {
		hash = (bits.RotateLeft64(hash, 29) ^ binary.LittleEndian.Uint64(text[at:])) * mix
	}
	slot, _ := bits.Mul64(hash, uint64(len(f.offsets)))
	return slot
}

// nextMatch returns where the next common part starts in value (at) and in base (offset). The previous part
// ended at copied in base. It returns the value's end if it finds no match in about the first reach bytes.
func (f *editFinder) nextMatch(base, value []byte, copied, reach int) (at, offset int) {
	last := min(len(value)-matchBytes, reach+matchBytes)
	for ; at <= last; at++ {
		wanted := value[at : at+matchBytes]
		// Try the offset at which the base would continue if the new bytes replaced as many old ones, and then
		// the table.
		offset = min(copied+at, len(base)) // Many edits keep the length.
		if !bytes.HasPrefix(base[offset:], wanted) {
			offset = int(f.offsets[f.slot(wanted)])
		}
		if !bytes.HasPrefix(base[offset:], wanted) {
			continue
		}
		// The table has only aligned parts, so the match may start earlier.
		for at > 0 && offset > 0 && value[at-1] == base[offset-1] {
			at--
			offset--
		}
		return at, offset
	}
	return len(value), 0
}

func (f *editFinder) add(added []byte, offset, length int) {
	f.edits = binary.AppendUvarint(f.edits, uint64(len(added)))
	f.edits = append(f.edits, added...)
	f.edits = binary.AppendUvarint(f.edits, uint64(offset))
	f.edits = binary.AppendUvarint(f.edits, uint64(length))
}

// commonPrefix returns the number of equal bytes at the start of two texts.
func commonPrefix(a, b []byte) (n int) {
	const stride = 64
	limit := min(len(a), len(b))
	for n+stride <= limit && bytes.Equal(a[n:n+stride], b[n:n+stride]) {
		n += stride
	}
	for n < limit && a[n] == b[n] {
		n++
	}
	return n
}
