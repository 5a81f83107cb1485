package mvcc

import (
	"cmp"
	"slices"
	"sort"
	"sync/atomic"
)

const (
	// A block is full with the revision that brings it to so many, or to so many bytes.
	// block.removed has a bit for each revision.
	blockRevisions = 64
	blockBytes     = 64 << 10
	// leanBytes is how much that its changes replaced a full block copies. Where it is more,
	// there are few.
	leanBytes = 1 << 20
)

// block holds revisions that follow each other, in columns. What was stored in it stays as
// it is: it grows beyond what its copies see.
//
// Full blocks are kept by the thousand, and the garbage collector looks at all of them every
// few seconds. So they are lean: a few pieces of memory, with pointers to keys and names only.
type block struct {
	revisions []blockRevision
	// removed has a bit for each of the revisions that has left the journal.
	removed uint64
	// bytes is the weight of all the revisions, and removedBytes that of the removed ones.
	bytes, removedBytes int64
	// keys are those of all changes, one revision's after the other's, and so are the
	// columns below.
	keys    []string
	deleted []bool
	next    []nextChange
	// names holds the namespaces and the reasons, each once.
	names []string
	// made and before are as in PackedChange. A full block has no made: what a change made is
	// live, or what the next change of the key replaced. A lean block has no before either:
	// replaced holds one after the other, and ends where each ends.
	made, before []PackedEntry
	replaced     []byte
	ends         []uint32
	// deltas ends with the last change that has one. Such a change's before lacks the value.
	deltas []*Delta
}

// blockRevision is what a block knows of a revision beside its changes.
type blockRevision struct {
	Number, TimeMillis, AgeMillis uint64
	// following is the namespace's next revision, or 0. It is set later, so only the
	// goroutine that calls Apply may access it.
	following uint64
	// Author is an ID of the AuthorTable.
	Author uint64
	// bytes is the revision's weight in the limit of history.
	bytes int64
	// first is where its changes begin, and Changes how many there are.
	first, Changes int
	// namespaceAt and reasonAt are places among the names.
	namespaceAt, reasonAt uint8
	// Deletes tells whether any of the changes deleted its key.
	Deletes bool
}

// nextChange refers to the next change of a key. It is set when that is made, while others
// read.
type nextChange struct {
	// revision is 0 while there is none. It is set after place, which is the change's in it.
	revision atomic.Uint64
	place    atomic.Uint32
}

func (n *nextChange) set(revision uint64, place uint32) {
	n.place.Store(place)
	n.revision.Store(revision)
}

// newBlock returns a block with room for so many revisions and changes. It grows when there are more.
func newBlock(revisions, changes int) block {
	return block{
		revisions: make([]blockRevision, 0, revisions), keys: make([]string, 0, changes),
		deleted: make([]bool, 0, changes), next: make([]nextChange, 0, changes),
		made: make([]PackedEntry, 0, changes), before: make([]PackedEntry, 0, changes),
	}
}

// add adds a revision that is later than all others.
func (b *block) add(r *PackedRevision) {
	b.revisions = append(b.revisions, blockRevision{
		Number: r.Number, TimeMillis: r.TimeMillis, AgeMillis: r.AgeMillis, Author: r.Author, bytes: r.Bytes,
		first: len(b.keys), Changes: len(r.Changes), namespaceAt: b.name(r.Namespace), reasonAt: b.name(r.Reason),
		Deletes: r.Deletes,
	})
	b.bytes += r.Bytes
	for i := range r.Changes {
		c := &r.Changes[i]
		b.keys, b.deleted, b.next = append(b.keys, c.Key), append(b.deleted, r.Deletes && c.After.Deleted()),
			append(b.next, nextChange{})
		b.made, b.before = append(b.made, c.After), append(b.before, c.Before)
		b.addDelta(c.Delta)
	}
}

// addDelta gives the last change its delta, which may be nil.
func (b *block) addDelta(d *Delta) {
	if d == nil {
		return
	}
	for len(b.deltas) < len(b.keys)-1 {
		b.deltas = append(b.deltas, nil)
	}
	b.deltas = append(b.deltas, d)
}

// name returns the place of a name, which it adds if it is new.
func (b *block) name(name string) uint8 {
	at := slices.Index(b.names, name)
	if at < 0 {
		at = len(b.names)
		b.names = append(b.names, name)
	}
	return uint8(at) // two for each revision
}

// holds reports whether the revision at a place is still in the journal.
func (b *block) holds(at int) bool { return b.removed&(1<<at) == 0 }

// without returns a copy that lacks a revision. The copy only marks it as removed, until
// removed revisions are more than a quarter of the weight. So a removal has a constant
// average cost.
func (b *block) without(number uint64) *block {
	at, _ := b.find(number)
	rest := *b
	rest.removed |= 1 << at
	rest.removedBytes += b.revisions[at].bytes
	if 4*rest.removedBytes > rest.bytes {
		rest = rest.compact()
	}
	return &rest
}

// compact returns a copy that shares no memory with the removed revisions.
func (b *block) compact() block {
	revisions, changes := 0, 0
	for at := range b.revisions {
		if b.holds(at) {
			revisions, changes = revisions+1, changes+b.revisions[at].Changes
		}
	}
	rest := newBlock(revisions, changes)
	for at := range b.revisions {
		if b.holds(at) {
			rest.copyRevision(b.at(at))
		}
	}
	if b.made == nil {
		rest.made = nil
	}
	if b.before == nil {
		rest.joinBefore()
	}
	return rest
}

// copyRevision adds a revision of another block.
func (b *block) copyRevision(r Revision) {
	copied := *r.blockRevision
	copied.first, copied.namespaceAt, copied.reasonAt = len(b.keys), b.name(r.Namespace()), b.name(r.Reason())
	b.revisions = append(b.revisions, copied)
	b.bytes += r.bytes
	for place := range r.Changes {
		b.keys, b.deleted, b.before = append(b.keys, r.Key(place)), append(b.deleted, r.Deleted(place)),
			append(b.before, r.beforeHead(place))
		b.addDelta(r.Replaced(place).Delta)
		if r.in.made != nil {
			b.made = append(b.made, r.in.made[r.first+place])
		}
		next := &r.in.next[r.first+place]
		b.next = append(b.next, nextChange{})
		b.next[len(b.next)-1].set(next.revision.Load(), next.place.Load())
	}
}

// lean returns a full block as it is kept.
func (b *block) lean() *block {
	full := *b
	full.made = nil
	// A large entry may be the base of deltas. It must exist once, and keep no other in memory.
	hasLarge := slices.ContainsFunc(b.before, func(p PackedEntry) bool { return len(p) >= deltaFromBytes })
	if !hasLarge && full.beforeBytes() <= leanBytes {
		full.joinBefore()
	}
	return &full
}

func (b *block) beforeBytes() (size int) {
	for _, p := range b.before {
		size += len(p)
	}
	return size
}

// joinBefore moves the entries of before into replaced.
func (b *block) joinBefore() {
	b.replaced, b.ends = make([]byte, 0, b.beforeBytes()), make([]uint32, len(b.before))
	for i, p := range b.before {
		b.replaced = append(b.replaced, p...)
		b.ends[i] = uint32(len(b.replaced)) // at most leanBytes
	}
	b.before = nil
}

// find returns where a revision is, or would be. Nearly always no number is missing.
func (b *block) find(number uint64) (at int, found bool) {
	if len(b.revisions) == 0 {
		return 0, false
	}
	if at := number - b.revisions[0].Number; at < uint64(len(b.revisions)) && b.revisions[at].Number == number {
		return int(at), true
	}
	// slices.BinarySearchFunc would copy each revision, and so read following while Apply sets it.
	return sort.Find(len(b.revisions), func(i int) int { return cmp.Compare(number, b.revisions[i].Number) })
}

// at returns the revision at a place of the block.
func (b *block) at(at int) Revision { return Revision{&b.revisions[at], b} }

// Revision is a revision in a journal, and valid until that changes.
type Revision struct {
	*blockRevision
	in *block
}

// Namespace returns the namespace that the revision changed, or "".
func (r Revision) Namespace() string { return r.in.names[r.namespaceAt] }

// Reason returns the stored reason, which may end with an event.
func (r Revision) Reason() string { return r.in.names[r.reasonAt] }

// Key returns the key of a change.
func (r Revision) Key(place int) string { return r.in.keys[r.first+place] }

// IndexOf returns that of the change of a key, or -1.
func (r Revision) IndexOf(key string) int {
	return slices.Index(r.in.keys[r.first:r.first+r.Changes], key)
}

// Deleted tells whether a change deleted its key.
func (r Revision) Deleted(place int) bool { return r.in.deleted[r.first+place] }

// Before returns what the key of a change was until then: a tombstone if it had been
// deleted, nil if history knows of nothing.
func (r Revision) Before(place int) PackedEntry { return r.Replaced(place).Materialize() }

// Replaced is before as history keeps it.
func (r Revision) Replaced(place int) Version {
	v := Version{Head: r.beforeHead(place)}
	if at := r.first + place; at < len(r.in.deltas) {
		v.Delta = r.in.deltas[at]
	}
	return v
}

// beforeHead is before, but may lack the value. It never allocates.
func (r Revision) beforeHead(place int) PackedEntry {
	at := r.first + place
	if r.in.before != nil {
		return r.in.before[at]
	}
	begin, end := uint32(0), r.in.ends[at]
	if at > 0 {
		begin = r.in.ends[at-1]
	}
	if begin == end {
		return nil
	}
	return r.in.replaced[begin:end:end]
}
