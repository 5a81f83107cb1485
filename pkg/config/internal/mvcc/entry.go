package mvcc

import (
	"encoding/binary"

	"github.com/conclave-dev/conclave/pkg/config/internal/codec"
	"github.com/conclave-dev/conclave/pkg/config/internal/model"
)

// PackedEntry is the in-memory form of an entry, without its key. A store holds millions, so each is one
// allocation without pointers, which the garbage collector needn't scan. A higher GOGC would cost memory
// instead. Nil is no entry.
//
//	ModRevision | ModRevision - CreateRevision | Version | TimeMillis | position | length of MediaType | MediaType | Value
//
// The numbers are unsigned varints. The low changeIndexBits of position hold the index of the entry's change
// within its revision, and the higher bits hold the author's ID. The default media type is stored as empty.
type PackedEntry []byte

// changeIndexBits is wide enough for any index below model.MaxRevisionChanges.
const changeIndexBits = 14

// Pack encodes an entry. changeIndex is the index of its change within its revision.
func Pack(e *model.Entry, changeIndex int, author uint64) PackedEntry {
	mediaType := e.MediaType
	if mediaType == model.DefaultMediaType {
		mediaType = ""
	}
	var numbers [6 * binary.MaxVarintLen64]byte
	head := numbers[:0]
	for _, n := range [...]uint64{
		e.ModRevision, e.ModRevision - e.CreateRevision, e.Version, e.TimeMillis,
		author<<changeIndexBits | uint64(changeIndex), uint64(len(mediaType)),
	} {
		head = binary.AppendUvarint(head, n)
	}
	p := make(PackedEntry, 0, len(head)+len(mediaType)+len(e.Value))
	p = append(p, head...)
	p = append(p, mediaType...)
	return append(p, e.Value...)
}

// Unpacked holds the fields of a PackedEntry, and shares its memory.
type Unpacked struct {
	ModRevision, CreateRevision, Version, timeMillis, ChangeIndex, Author uint64
	// MediaType is empty where it is the default.
	MediaType, Value []byte
}

// Unpack decodes the entry, and reports whether it is well formed.
func (p PackedEntry) Unpack() (u Unpacked, ok bool) {
	in := codec.Reader{Rest: p}
	u.ModRevision = in.Uvarint()
	u.CreateRevision = u.ModRevision - in.Uvarint()
	u.Version = in.Uvarint()
	u.timeMillis = in.Uvarint()
	position := in.Uvarint()
	u.ChangeIndex = position & (1<<changeIndexBits - 1)
	u.Author = position >> changeIndexBits
	u.MediaType = in.Bytes()
	u.Value = in.Rest[:len(in.Rest):len(in.Rest)]
	return u, !in.Malformed
}

// Entry converts p to a model.Entry that shares the value's memory. It returns nil if p is nil.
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

// ModRevision returns the revision that wrote the entry.
func (p PackedEntry) ModRevision() uint64 {
	n, _ := binary.Uvarint(p)
	return n
}

// Deleted reports whether the entry is a tombstone.
func (p PackedEntry) Deleted() bool {
	u, _ := p.Unpack()
	return u.Version == 0
}

// ChangeIndex returns the index of the entry's change within its revision.
func (p PackedEntry) ChangeIndex() uint64 {
	u, _ := p.Unpack()
	return u.ChangeIndex
}

// Author returns the ID of the entry's author, or 0 for no entry.
func (p PackedEntry) Author() uint64 {
	u, _ := p.Unpack()
	return u.Author
}

// QuotaBytes returns the same size as model.EntryBytes does for the unpacked entry.
func (p PackedEntry) QuotaBytes(key string) int64 {
	u, _ := p.Unpack()
	mediaType := len(u.MediaType)
	if mediaType == 0 && u.Version > 0 {
		mediaType = len(model.DefaultMediaType)
	}
	return int64(len(key)+len(u.Value)+mediaType) + model.EntryOverheadBytes
}

// PackedRevision is a revision that has yet to be added to the journal.
type PackedRevision struct {
	Number, TimeMillis uint64
	// AgeMillis is History.AgeMillis at the revision.
	AgeMillis uint64
	Reason    string
	Author    uint64
	// Namespace contains all the changed keys.
	Namespace string
	Changes   []PackedChange
	// Deletes is true if any change deleted its key.
	Deletes bool
	// Bytes is the size that counts towards the history limit.
	Bytes int64
}

// PackedChange is the change of one key in a revision.
type PackedChange struct {
	Key string
	// After is the new entry, or a tombstone for a delete. Before is the replaced entry: a tombstone if the key
	// had been deleted, or nil if history has no earlier version.
	After, Before PackedEntry
	// Delta, if set, holds the value of Before.
	Delta *Delta
}

// QuotaBytes returns the size that a change counts towards the history limit: an overhead, the replaced entry
// and, for a delete, the tombstone.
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
