package mvcc

import (
	"encoding/binary"

	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// PackedEntry is an entry as the store keeps it, by the million: all but its key, in one
// piece of memory without pointers, into which the garbage collector needn't look. Nil is
// no entry.
//
//	ModRevision | ModRevision - CreateRevision | Version | TimeMillis | place | length of MediaType | MediaType | Value
//
// The numbers are as binary.AppendUvarint writes them. place is that of the entry's change
// in the revision that made it, with the author's ID above its placeBits. The media type is
// left out where it is the default.
type PackedEntry []byte

// placeBits hold any place below MaxRevisionChanges.
const placeBits = 14

// Pack encodes an entry. place is the index of its change within its revision.
func Pack(e *model.Entry, place int, author uint64) PackedEntry {
	mediaType := e.MediaType
	if mediaType == model.DefaultMediaType {
		mediaType = ""
	}
	var numbers [6 * binary.MaxVarintLen64]byte
	head := numbers[:0]
	for _, n := range [...]uint64{
		e.ModRevision, e.ModRevision - e.CreateRevision, e.Version, e.TimeMillis, author<<placeBits | uint64(place), uint64(len(mediaType)),
	} {
		head = binary.AppendUvarint(head, n)
	}
	p := make(PackedEntry, 0, len(head)+len(mediaType)+len(e.Value))
	return append(append(append(p, head...), mediaType...), e.Value...)
}

// Unpacked is what a packed entry holds, and shares its memory.
type Unpacked struct {
	ModRevision, CreateRevision, Version, timeMillis, ChangeIndex, Author uint64
	// MediaType is empty where it is the default.
	MediaType, Value []byte
}

// Unpack tells what the entry holds, and whether it is one.
func (p PackedEntry) Unpack() (u Unpacked, ok bool) {
	in := codec.Reader{Rest: p}
	u.ModRevision = in.Uvarint()
	u.CreateRevision = u.ModRevision - in.Uvarint()
	u.Version = in.Uvarint()
	u.timeMillis = in.Uvarint()
	place := in.Uvarint()
	u.ChangeIndex, u.Author = place&(1<<placeBits-1), place>>placeBits
	u.MediaType = in.Bytes()
	u.Value = in.Rest[:len(in.Rest):len(in.Rest)]
	return u, !in.Malformed
}

// Entry returns the entry of a key, which shares the value, or nil.
func (p PackedEntry) Entry(key string, authors *AuthorNames) *model.Entry {
	if p == nil {
		return nil
	}
	u, _ := p.Unpack()
	e := &model.Entry{
		Key: key, CreateRevision: u.CreateRevision, ModRevision: u.ModRevision, Version: u.Version,
		TimeMillis: u.timeMillis,
	}
	e.Author = AuthorName(authors, u.Author)
	if e.Deleted() {
		return e
	}
	e.Value = u.Value
	e.MediaType = model.DefaultMediaType
	if len(u.MediaType) > 0 {
		e.MediaType = string(u.MediaType)
	}
	return e
}

// ModRevision returns that of the entry.
func (p PackedEntry) ModRevision() uint64 {
	n, _ := binary.Uvarint(p)
	return n
}

// Deleted tells whether the entry is a tombstone.
func (p PackedEntry) Deleted() bool {
	u, _ := p.Unpack()
	return u.Version == 0
}

// ChangeIndex returns that of the entry's change in its revision.
func (p PackedEntry) ChangeIndex() uint64 {
	u, _ := p.Unpack()
	return u.ChangeIndex
}

// Author returns the ID of the entry's author, or 0 for no entry.
func (p PackedEntry) Author() uint64 {
	u, _ := p.Unpack()
	return u.Author
}

// QuotaBytes is Entry.chargeBytes of the entry of a key.
func (p PackedEntry) QuotaBytes(key string) int64 {
	u, _ := p.Unpack()
	mediaType := len(u.MediaType)
	if mediaType == 0 && u.Version > 0 {
		mediaType = len(model.DefaultMediaType)
	}
	return int64(len(key)+len(u.Value)+mediaType) + model.EntryOverheadBytes
}

// PackedRevision is a revision on its way into the journal.
type PackedRevision struct {
	Number, TimeMillis uint64
	// AgeMillis is what the history's clock showed then.
	AgeMillis uint64
	Reason    string
	Author    uint64
	// Namespace is that of all changes.
	Namespace string
	Changes   []PackedChange
	// Deletes tells whether any of them deleted its key.
	Deletes bool
	// Bytes is the revision's weight in the limit of history.
	Bytes int64
}

// PackedChange is what a revision did to one key.
type PackedChange struct {
	Key string
	// After is what the key became, a tombstone where it was deleted, and Before what
	// it was until then: a tombstone if it had been deleted, nil if history knows of
	// nothing.
	After, Before PackedEntry
	// Delta, if set, holds the value of before.
	Delta *Delta
}

// QuotaBytes is what a change adds to its revision's weight in the limit of history:
// that of what it replaced, and that of its own tombstone.
func (c *PackedChange) QuotaBytes() int64 {
	bytes := int64(model.ChangeOverheadBytes)
	if c.Before != nil {
		bytes += c.Before.QuotaBytes(c.Key)
	}
	if c.After != nil && c.After.Deleted() {
		bytes += c.After.QuotaBytes(c.Key)
	}
	return bytes
}
