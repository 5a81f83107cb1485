package config

import (
	"iter"
	"math/bits"

	"github.com/tidwall/btree"
)

// journal holds revisions in the order of their numbers. A new one comes at its end, and
// any may be removed. It consists of blocks: one to which revisions are added, and a tree of
// full ones. Copies of the journal share blocks, so a removal replaces its block.
type journal struct {
	// full holds the full blocks, by their first numbers. While it is shared with a copy
	// of the journal it is not to be changed.
	full   btree.Map[uint64, *block]
	shared bool
	// tail is the last block. It may be empty.
	tail   block
	length int
	// authors resolves author IDs. Only the journal of a View has it.
	authors *authorNames
}

// freeze returns a copy that later changes leave alone. It costs the same
// whatever the length.
func (j *journal) freeze() journal {
	j.shared = true
	return *j
}

// own returns the full blocks, to be changed.
func (j *journal) own() *btree.Map[uint64, *block] {
	if j.shared {
		j.full, j.shared = *j.full.Copy(), false
	}
	return &j.full
}

// push adds a revision that is later than all others.
func (j *journal) push(r *packedRevision) {
	if len(j.tail.revisions) >= blockRevisions || j.tail.bytes >= blockBytes {
		j.seal()
	} else if len(j.tail.revisions) == 0 {
		j.tail = newBlock(blockRevisions, blockRevisions)
	}
	j.tail.add(r)
	j.length++
	for place := range r.changes {
		if before := r.changes[place].before; before != nil {
			j.succeed(before, r.number, place)
		}
	}
}

// seal turns the tail into a full block.
func (j *journal) seal() {
	if len(j.tail.revisions) == 0 {
		return
	}
	j.own().Set(j.tail.revisions[0].number, j.tail.lean())
	// Most often the next block gets about as many revisions and changes.
	j.tail = newBlock(len(j.tail.revisions), len(j.tail.keys))
}

// succeed notes which change replaced an entry.
func (j *journal) succeed(p packedEntry, revision uint64, place int) {
	if r, ok := j.get(p.modRevision()); ok {
		r.in.next[r.first+int(p.place())].set(revision, uint32(place))
	}
}

// remove takes a revision out of the journal. r is invalid afterwards.
func (j *journal) remove(r pastRevision) {
	j.length--
	rest := r.in.without(r.number)
	if r.in == &j.tail {
		j.tail = *rest
		if rest.removed != 0 { // Only a store with little history prunes here.
			j.tail = rest.compact()
		}
		return
	}
	full, first := j.own(), r.in.revisions[0].number
	if len(rest.revisions) == 0 || rest.revisions[0].number != first {
		full.Delete(first)
	}
	if len(rest.revisions) > 0 {
		full.Set(rest.revisions[0].number, rest)
	}
}

// first returns the first revision, if there is one.
func (j *journal) first() (r pastRevision, ok bool) {
	if j.length == 0 {
		return pastRevision{}, false
	}
	_, b, ok := j.full.Min()
	if !ok {
		b = &j.tail
	}
	return b.at(bits.TrailingZeros64(^b.removed)), true
}

// get returns a revision by its number, if it is in the journal.
func (j *journal) get(number uint64) (r pastRevision, ok bool) {
	b := j.block(number)
	at, found := b.find(number)
	if !found || !b.holds(at) {
		return pastRevision{}, false
	}
	return b.at(at), true
}

// block returns the only block that can hold a revision.
func (j *journal) block(number uint64) *block {
	b := &j.tail
	if len(b.revisions) == 0 || number < b.revisions[0].number {
		j.full.Descend(number, func(_ uint64, full *block) bool {
			b = full
			return false
		})
	}
	return b
}

// before returns what the key of an entry was before it, a tombstone if it had been
// deleted, nil where history doesn't reach.
func (j *journal) before(p packedEntry) packedEntry { return j.previous(p).whole() }

// beforeHead is before, but may lack the value. Use it to pass over versions.
func (j *journal) beforeHead(p packedEntry) packedEntry { return j.previous(p).head }

// previous is before as history keeps it.
func (j *journal) previous(p packedEntry) version {
	if r, ok := j.get(p.modRevision()); ok {
		return r.replaced(int(p.place()))
	}
	return version{}
}

// from walks over the revisions from a number on.
func (j *journal) from(number uint64) iter.Seq[pastRevision] {
	return func(yield func(pastRevision) bool) {
		if j.length == 0 {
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
func (b *block) visit(number uint64, yield func(pastRevision) bool) bool {
	at, _ := b.find(number)
	for ; at < len(b.revisions); at++ {
		if b.holds(at) && !yield(b.at(at)) {
			return false
		}
	}
	return true
}
