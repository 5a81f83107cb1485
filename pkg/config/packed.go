package config

import "encoding/binary"

// packedEntry is an entry as the store keeps it, by the million: all but its key, in one
// piece of memory without pointers, into which the garbage collector needn't look. Nil is
// no entry.
//
//	ModRevision | ModRevision - CreateRevision | Version | TimeMillis | place | length of MediaType | MediaType | Value
//
// The numbers are as binary.AppendUvarint writes them. place is that of the entry's change
// in the revision that made it, with the author's ID above its placeBits. The media type is
// left out where it is the default.
type packedEntry []byte

// placeBits hold any place below MaxRevisionChanges.
const placeBits = 14

func pack(e *Entry, place int, author uint64) packedEntry {
	mediaType := e.MediaType
	if mediaType == DefaultMediaType {
		mediaType = ""
	}
	var numbers [6 * binary.MaxVarintLen64]byte
	head := numbers[:0]
	for _, n := range [...]uint64{
		e.ModRevision, e.ModRevision - e.CreateRevision, e.Version, e.TimeMillis, author<<placeBits | uint64(place), uint64(len(mediaType)),
	} {
		head = binary.AppendUvarint(head, n)
	}
	p := make(packedEntry, 0, len(head)+len(mediaType)+len(e.Value))
	return append(append(append(p, head...), mediaType...), e.Value...)
}

// unpacked is what a packed entry holds, and shares its memory.
type unpacked struct {
	modRevision, createRevision, version, timeMillis, place, author uint64
	// mediaType is empty where it is the default.
	mediaType, value []byte
}

// unpack tells what the entry holds, and whether it is one.
func (p packedEntry) unpack() (u unpacked, ok bool) {
	in := fieldReader{rest: p}
	u.modRevision = in.number()
	u.createRevision = u.modRevision - in.number()
	u.version = in.number()
	u.timeMillis = in.number()
	place := in.number()
	u.place, u.author = place&(1<<placeBits-1), place>>placeBits
	u.mediaType = in.bytes()
	u.value = in.rest[:len(in.rest):len(in.rest)]
	return u, !in.short
}

// entry returns the entry of a key, which shares the value, or nil.
func (p packedEntry) entry(key string, authors *authorNames) *Entry {
	if p == nil {
		return nil
	}
	u, _ := p.unpack()
	e := &Entry{Key: key, CreateRevision: u.createRevision, ModRevision: u.modRevision, Version: u.version, TimeMillis: u.timeMillis}
	e.Author = authorName(authors, u.author)
	if e.Deleted() {
		return e
	}
	e.Value = u.value
	e.MediaType = DefaultMediaType
	if len(u.mediaType) > 0 {
		e.MediaType = string(u.mediaType)
	}
	return e
}

// modRevision returns that of the entry.
func (p packedEntry) modRevision() uint64 {
	n, _ := binary.Uvarint(p)
	return n
}

// deleted tells whether the entry is a tombstone.
func (p packedEntry) deleted() bool {
	u, _ := p.unpack()
	return u.version == 0
}

// place returns that of the entry's change in its revision.
func (p packedEntry) place() uint64 {
	u, _ := p.unpack()
	return u.place
}

// author returns the ID of the entry's author, or 0 for no entry.
func (p packedEntry) author() uint64 {
	u, _ := p.unpack()
	return u.author
}

// chargeBytes is Entry.chargeBytes of the entry of a key.
func (p packedEntry) chargeBytes(key string) int64 {
	u, _ := p.unpack()
	mediaType := len(u.mediaType)
	if mediaType == 0 && u.version > 0 {
		mediaType = len(DefaultMediaType)
	}
	return int64(len(key)+len(u.value)+mediaType) + entryOverheadBytes
}

// fieldReader reads numbers, as binary.AppendUvarint writes them, and byte strings with their
// length in front.
type fieldReader struct {
	rest []byte
	// short tells that something was missing.
	short bool
}

func (f *fieldReader) number() uint64 {
	if len(f.rest) > 0 && f.rest[0] < 0x80 { // as most are
		n := f.rest[0]
		f.rest = f.rest[1:]
		return uint64(n)
	}
	n, length := binary.Uvarint(f.rest)
	if length <= 0 {
		f.rest, f.short = nil, true
		return 0
	}
	f.rest = f.rest[length:]
	return n
}

func (f *fieldReader) bytes() []byte {
	length := f.number()
	if length > uint64(len(f.rest)) {
		f.rest, f.short = nil, true
		return nil
	}
	b := f.rest[:length]
	f.rest = f.rest[length:]
	return b
}

// appendText appends a text with its length in front.
func appendText(out []byte, text string) []byte {
	return append(binary.AppendUvarint(out, uint64(len(text))), text...)
}

// packedRevision is a revision on its way into the journal.
type packedRevision struct {
	number, timeMillis uint64
	// ageMillis is what the history's clock showed then.
	ageMillis uint64
	reason    string
	author    uint64
	// namespace is that of all changes.
	namespace string
	changes   []packedChange
	// deletes tells whether any of them deleted its key.
	deletes bool
	// bytes is the revision's weight in the limit of history.
	bytes int64
}

// packedChange is what a revision did to one key.
type packedChange struct {
	key string
	// made is what the key became, a tombstone where it was deleted, and before what
	// it was until then: a tombstone if it had been deleted, nil if history knows of
	// nothing.
	made, before packedEntry
	// delta, if set, holds the value of before.
	delta *delta
}
