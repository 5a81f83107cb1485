package config

import (
	"iter"

	"github.com/tidwall/btree"
)

// journal holds revisions in the order of their numbers. A new one comes at its end, and
// old ones leave at its beginning, so that it is in blocks: one to which revisions are added,
// and a tree of full ones, which changes once in a block only.
type journal struct {
	// begin is the number of the first revision, if there is any. Earlier ones of its block
	// have left; the block goes with its last.
	begin uint64
	// full holds the full blocks, by their first numbers. While it is shared with a copy
	// of the journal it is not to be changed.
	full   btree.Map[uint64, *block]
	shared bool
	// tail is the last block, and tailBytes what its revisions weigh.
	tail      block
	tailBytes int64
	length    int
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
	if len(j.tail.revisions) >= blockRevisions || j.tailBytes >= blockBytes {
		j.own().Set(j.tail.revisions[0].number, j.tail.lean())
		// Most often the next block gets about as many changes.
		j.tail, j.tailBytes = newBlock(len(j.tail.keys)), 0
	} else if j.length == 0 {
		j.tail, j.tailBytes = newBlock(blockRevisions), 0
	}
	j.tail.add(r)
	j.tailBytes += r.bytes
	if j.length++; j.length == 1 {
		j.begin = r.number
	}
	for place := range r.changes {
		if before := r.changes[place].before; before != nil {
			j.succeed(before, r.number, place)
		}
	}
}

// succeed notes which change replaced an entry.
func (j *journal) succeed(p packedEntry, revision uint64, place int) {
	if r, ok := j.get(p.modRevision()); ok {
		r.in.next[r.first+int(p.place())].set(revision, uint32(place)) //nolint:gosec // less than MaxRevisionChanges
	}
}

// pop removes the first revision of a journal that isn't empty.
func (j *journal) pop() {
	j.length--
	if _, b, ok := j.full.Min(); !ok {
		j.tailBytes -= j.tail.revisions[0].bytes
		j.tail = j.tail.withoutFirst()
	} else if at, _ := b.find(j.begin); at+1 < len(b.revisions) {
		j.begin = b.revisions[at+1].number
		return
	} else {
		j.own().PopMin()
	}
	if b := j.firstBlock(); len(b.revisions) > 0 {
		j.begin = b.revisions[0].number
	}
}

func (j *journal) firstBlock() *block {
	if _, b, ok := j.full.Min(); ok {
		return b
	}
	return &j.tail
}

// first returns the first revision, if there is one.
func (j *journal) first() (r pastRevision, ok bool) { return j.get(j.begin) }

// get returns a revision by its number, if it is in the journal.
func (j *journal) get(number uint64) (r pastRevision, ok bool) {
	if j.length == 0 || number < j.begin {
		return pastRevision{}, false
	}
	b := j.block(number)
	at, found := b.find(number)
	if !found {
		return pastRevision{}, false
	}
	return b.at(at), true
}

// block returns that which holds a revision that isn't before the first, if any does.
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
func (j *journal) before(p packedEntry) packedEntry {
	if r, ok := j.get(p.modRevision()); ok {
		return r.before(int(p.place())) //nolint:gosec // less than MaxRevisionChanges
	}
	return nil
}

// from walks over the revisions from a number on.
func (j *journal) from(number uint64) iter.Seq[pastRevision] {
	return func(yield func(pastRevision) bool) {
		if j.length == 0 {
			return
		}
		number := max(number, j.begin)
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
		if !yield(b.at(at)) {
			return false
		}
	}
	return true
}
