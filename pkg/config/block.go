package config

import (
	"cmp"
	"slices"
	"sync/atomic"
)

const (
	// A block is full with the revision that brings it to so many, or to so many bytes.
	blockRevisions = 64
	blockBytes     = 64 << 10
	// leanBytes is how much that its changes replaced a full block copies. Where it is more,
	// there are few.
	leanBytes = 1 << 20
	// leanEntryBytes is the average entry size above which a block copies nothing.
	leanEntryBytes = 32 << 10
)

// block holds revisions that follow each other, in columns. What was stored in it stays as
// it is: it grows beyond what its copies see.
//
// Full blocks are kept by the thousand, and the garbage collector looks at all of them every
// few seconds. So they are lean: a few pieces of memory, with pointers to keys and names only.
type block struct {
	revisions []blockRevision
	// keys are those of all changes, one revision's after the other's, and so are the
	// columns below.
	keys    []string
	deleted []bool
	next    []nextChange
	// names holds the namespaces and the reasons, each once.
	names []string
	// made and before are as in packedChange. A full block has no made: what a change made is
	// live, or what the next change of the key replaced. A lean block has no before either:
	// replaced holds one after the other, and ends where each ends.
	made, before []packedEntry
	replaced     []byte
	ends         []uint32
}

// blockRevision is what a block knows of a revision beside its changes.
type blockRevision struct {
	number, timeMillis, ageMillis uint64
	// author is an ID of the authorTable.
	author uint64
	// bytes is the revision's weight in the limit of history.
	bytes int64
	// first is where its changes begin, and changes how many there are.
	first, changes int
	// namespaceAt and reasonAt are places among the names.
	namespaceAt, reasonAt uint8
	// deletes tells whether any of the changes deleted its key.
	deletes bool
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

// newBlock returns a block with room for so many changes. It grows when there are more.
func newBlock(changes int) block {
	return block{
		revisions: make([]blockRevision, 0, blockRevisions), keys: make([]string, 0, changes),
		deleted: make([]bool, 0, changes), next: make([]nextChange, 0, changes),
		made: make([]packedEntry, 0, changes), before: make([]packedEntry, 0, changes),
	}
}

// add adds a revision that is later than all others.
func (b *block) add(r *packedRevision) {
	b.revisions = append(b.revisions, blockRevision{
		number: r.number, timeMillis: r.timeMillis, ageMillis: r.ageMillis, author: r.author, bytes: r.bytes,
		first: len(b.keys), changes: len(r.changes), namespaceAt: b.name(r.namespace), reasonAt: b.name(r.reason), deletes: r.deletes,
	})
	for i := range r.changes {
		c := &r.changes[i]
		b.keys, b.deleted, b.next = append(b.keys, c.key), append(b.deleted, r.deletes && c.made.deleted()), append(b.next, nextChange{})
		b.made, b.before = append(b.made, c.made), append(b.before, c.before)
	}
}

// name returns the place of a name, which it adds if it is new.
func (b *block) name(name string) uint8 {
	at := slices.Index(b.names, name)
	if at < 0 {
		at = len(b.names)
		b.names = append(b.names, name)
	}
	return uint8(at) //nolint:gosec // two for each revision
}

// withoutFirst returns a copy without the first revision and all that it refers to.
func (b *block) withoutFirst() block {
	gone := b.revisions[0].changes
	rest := newBlock(max(blockRevisions, len(b.keys)-gone))
	for _, r := range b.revisions[1:] {
		r.first -= gone
		r.namespaceAt, r.reasonAt = rest.name(b.names[r.namespaceAt]), rest.name(b.names[r.reasonAt])
		rest.revisions = append(rest.revisions, r)
	}
	rest.keys, rest.deleted = append(rest.keys, b.keys[gone:]...), append(rest.deleted, b.deleted[gone:]...)
	rest.made, rest.before = append(rest.made, b.made[gone:]...), append(rest.before, b.before[gone:]...)
	for i := range b.next[gone:] {
		old := &b.next[gone+i]
		rest.next = append(rest.next, nextChange{})
		rest.next[i].set(old.revision.Load(), old.place.Load())
	}
	return rest
}

// lean returns a full block as it is kept.
func (b *block) lean() *block {
	full, size := *b, 0
	full.made = nil
	for _, p := range b.before {
		size += len(p)
	}
	if size > min(leanBytes, leanEntryBytes*len(b.before)) {
		return &full
	}
	full.before = nil
	full.replaced, full.ends = make([]byte, 0, size), make([]uint32, len(b.before))
	for i, p := range b.before {
		full.replaced = append(full.replaced, p...)
		full.ends[i] = uint32(len(full.replaced)) //nolint:gosec // at most leanBytes
	}
	return &full
}

// find returns where a revision is, or would be. Nearly always no number is missing.
func (b *block) find(number uint64) (at int, found bool) {
	if len(b.revisions) == 0 {
		return 0, false
	}
	if at := number - b.revisions[0].number; at < uint64(len(b.revisions)) && b.revisions[at].number == number {
		return int(at), true //nolint:gosec // less than a length
	}
	return slices.BinarySearchFunc(b.revisions, number, func(r blockRevision, n uint64) int { return cmp.Compare(r.number, n) })
}

// at returns the revision at a place of the block.
func (b *block) at(at int) pastRevision { return pastRevision{&b.revisions[at], b} }

// pastRevision is a revision in a journal, and valid until that changes.
type pastRevision struct {
	*blockRevision
	in *block
}

func (r pastRevision) namespace() string { return r.in.names[r.namespaceAt] }

func (r pastRevision) reason() string { return r.in.names[r.reasonAt] }

// key returns the key of a change.
func (r pastRevision) key(place int) string { return r.in.keys[r.first+place] }

// place returns that of the change of a key, or -1.
func (r pastRevision) place(key string) int {
	return slices.Index(r.in.keys[r.first:r.first+r.changes], key)
}

// deleted tells whether a change deleted its key.
func (r pastRevision) deleted(place int) bool { return r.in.deleted[r.first+place] }

// before returns what the key of a change was until then: a tombstone if it had been
// deleted, nil if history knows of nothing.
func (r pastRevision) before(place int) packedEntry {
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
