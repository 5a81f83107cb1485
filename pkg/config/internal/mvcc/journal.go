package mvcc

import (
	"iter"
	"math/bits"

	"github.com/tidwall/btree"
)

// Journal holds revisions in ascending order. New revisions are appended, and any revision may be removed. It
// consists of a tree of full blocks, and a tail block for appends. Copies of the journal share blocks, so a
// removal replaces its block.
type Journal struct {
	// full holds the full blocks by their first revision. Change it only through mutableBlocks.
	full btree.Map[uint64, *block]
	// shared is true while a frozen copy of the journal shares full.
	shared bool
	// tail is the last block. It may be empty.
	tail   block
	Length int
	// Authors resolves author IDs. Only the journal of a View has it.
	Authors *AuthorNames
}

// Freeze returns an immutable copy in constant time.
func (j *Journal) Freeze() Journal {
	j.shared = true
	return *j
}

// mutableBlocks returns the tree of full blocks for writing. It first copies a shared tree.
func (j *Journal) mutableBlocks() *btree.Map[uint64, *block] {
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
	for changeIndex := range r.Changes {
		if before := r.Changes[changeIndex].Before; before != nil {
			j.linkNextChange(before, r.Number, changeIndex)
		}
	}
}

// Seal turns the tail into a full block.
func (j *Journal) Seal() {
	if len(j.tail.revisions) == 0 {
		return
	}
	j.mutableBlocks().Set(j.tail.revisions[0].Number, j.tail.sealedCopy())
	// Most often the next block gets about as many revisions and changes.
	j.tail = newBlock(len(j.tail.revisions), len(j.tail.keys))
}

// linkNextChange records, at the change that wrote p, which change replaced p.
func (j *Journal) linkNextChange(p PackedEntry, revision uint64, changeIndex int) {
	if r, ok := j.Get(p.ModRevision()); ok {
		r.block.next[r.first+int(p.ChangeIndex())].set(revision, uint32(changeIndex))
	}
}

// remove takes a revision out of the journal. r is invalid afterwards.
func (j *Journal) remove(r Revision) {
	j.Length--
	rest := r.block.without(r.Number)
	if r.block == &j.tail {
		j.tail = *rest
		if rest.removed != 0 { // Only a store with little history prunes here.
			j.tail = rest.compact()
		}
		return
	}
	// The tree's key is the block's first revision, which may have changed.
	full, first := j.mutableBlocks(), r.block.revisions[0].Number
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
	// The lowest clear bit of removed is the first revision that the block still holds.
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

// Before returns the entry that p replaced. That is a tombstone if the key had been deleted, or nil if history
// has no earlier version.
func (j *Journal) Before(p PackedEntry) PackedEntry { return j.previous(p).Materialize() }

// BeforeHead is like Before, but the entry may lack its value. Use it to skip versions cheaply.
func (j *Journal) BeforeHead(p PackedEntry) PackedEntry { return j.previous(p).Head }

// previous is like Before, but returns the stored form, which may be a delta.
func (j *Journal) previous(p PackedEntry) Version {
	if r, ok := j.Get(p.ModRevision()); ok {
		return r.Replaced(int(p.ChangeIndex()))
	}
	return Version{}
}

// From yields the revisions in ascending order, starting at number.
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

// visit yields the block's revisions, starting at number. It returns false if yield did.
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
				if r := b.at(at); r.Number <= after || (b.holds(at) && !yield(r)) {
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
