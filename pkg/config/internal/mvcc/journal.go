package mvcc

import (
	"iter"
	"math/bits"

	"github.com/tidwall/btree"
)

// Journal holds revisions in the order of their numbers. A new one comes at its end, and
// any may be removed. It consists of blocks: one to which revisions are added, and a tree of
// full ones. Copies of the journal share blocks, so a removal replaces its block.
type Journal struct {
	// full holds the full blocks, by their first numbers. While it is shared with a copy
	// of the journal it is not to be changed.
	full   btree.Map[uint64, *block]
	shared bool
	// tail is the last block. It may be empty.
	tail   block
	Length int
	// Authors resolves author IDs. Only the journal of a View has it.
	Authors *AuthorNames
}

// Freeze returns a copy that later changes leave alone. It costs the same
// whatever the length.
func (j *Journal) Freeze() Journal {
	j.shared = true
	return *j
}

// own returns the full blocks, to be changed.
func (j *Journal) own() *btree.Map[uint64, *block] {
	if j.shared {
		j.full, j.shared = *j.full.Copy(), false
	}
	return &j.full
}

// push adds a revision that is later than all others.
func (j *Journal) push(r *PackedRevision) {
	if len(j.tail.revisions) >= blockRevisions || j.tail.bytes >= blockBytes {
		j.Seal()
	} else if len(j.tail.revisions) == 0 {
		j.tail = newBlock(blockRevisions, blockRevisions)
	}
	j.tail.add(r)
	j.Length++
	for place := range r.Changes {
		if before := r.Changes[place].Before; before != nil {
			j.succeed(before, r.Number, place)
		}
	}
}

// Seal turns the tail into a full block.
func (j *Journal) Seal() {
	if len(j.tail.revisions) == 0 {
		return
	}
	j.own().Set(j.tail.revisions[0].Number, j.tail.lean())
	// Most often the next block gets about as many revisions and changes.
	j.tail = newBlock(len(j.tail.revisions), len(j.tail.keys))
}

// succeed notes which change replaced an entry.
func (j *Journal) succeed(p PackedEntry, revision uint64, place int) {
	if r, ok := j.Get(p.ModRevision()); ok {
		r.in.next[r.first+int(p.ChangeIndex())].set(revision, uint32(place))
	}
}

// remove takes a revision out of the journal. r is invalid afterwards.
func (j *Journal) remove(r Revision) {
	j.Length--
	rest := r.in.without(r.Number)
	if r.in == &j.tail {
		j.tail = *rest
		if rest.removed != 0 { // Only a store with little history prunes here.
			j.tail = rest.compact()
		}
		return
	}
	full, first := j.own(), r.in.revisions[0].Number
	if len(rest.revisions) == 0 || rest.revisions[0].Number != first {
		full.Delete(first)
	}
	if len(rest.revisions) > 0 {
		full.Set(rest.revisions[0].Number, rest)
	}
}

// First returns the first revision, if there is one.
func (j *Journal) First() (r Revision, ok bool) {
	if j.Length == 0 {
		return Revision{}, false
	}
	_, b, ok := j.full.Min()
	if !ok {
		b = &j.tail
	}
	return b.at(bits.TrailingZeros64(^b.removed)), true
}

// Get returns a revision by its number, if it is in the journal.
func (j *Journal) Get(number uint64) (r Revision, ok bool) {
	b := j.block(number)
	at, found := b.find(number)
	if !found || !b.holds(at) {
		return Revision{}, false
	}
	return b.at(at), true
}

// block returns the only block that can hold a revision.
func (j *Journal) block(number uint64) *block {
	b := &j.tail
	if len(b.revisions) == 0 || number < b.revisions[0].Number {
		j.full.Descend(number, func(_ uint64, full *block) bool {
			b = full
			return false
		})
	}
	return b
}

// Before returns what the key of an entry was before it, a tombstone if it had been
// deleted, nil where history doesn't reach.
func (j *Journal) Before(p PackedEntry) PackedEntry { return j.previous(p).Materialize() }

// BeforeHead is before, but may lack the value. Use it to pass over versions.
func (j *Journal) BeforeHead(p PackedEntry) PackedEntry { return j.previous(p).Head }

// previous is before as history keeps it.
func (j *Journal) previous(p PackedEntry) Version {
	if r, ok := j.Get(p.ModRevision()); ok {
		return r.Replaced(int(p.ChangeIndex()))
	}
	return Version{}
}

// From walks over the revisions from a number on.
func (j *Journal) From(number uint64) iter.Seq[Revision] {
	return func(yield func(Revision) bool) {
		if j.Length == 0 {
			return
		}
		// The block that the number is in may begin before it.
		begin, more := number, true
		j.full.Descend(number, func(first uint64, _ *block) bool {
			begin = first
			return false
		})
		j.full.Ascend(begin, func(_ uint64, b *block) bool {
			more = b.visit(number, yield)
			return more
		})
		if more {
			j.tail.visit(number, yield)
		}
	}
}

// visit shows the revisions of a block from a number on and tells whether to go
// on.
func (b *block) visit(number uint64, yield func(Revision) bool) bool {
	at, _ := b.find(number)
	for ; at < len(b.revisions); at++ {
		if b.holds(at) && !yield(b.at(at)) {
			return false
		}
	}
	return true
}

// Between walks over the revisions between two numbers, both excluded, newest first.
func (j *Journal) Between(after, before uint64) iter.Seq[Revision] {
	return func(yield func(Revision) bool) {
		visit := func(_ uint64, b *block) bool {
			end, _ := b.find(before)
			for at := end - 1; at >= 0; at-- {
				if r := b.at(at); r.Number <= after || b.holds(at) && !yield(r) {
					return false
				}
			}
			return true
		}
		if j.Length > 0 && visit(0, &j.tail) {
			j.full.Descend(before, visit)
		}
	}
}
