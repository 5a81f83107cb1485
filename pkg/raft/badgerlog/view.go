package badgerlog

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// view is what readers may rely on: the bounds of the durable log, its terms
// and its snapshots. A view never changes; each batch that became durable
// publishes a new one.
type view struct {
	base raft.Index
	last raft.Index
	// terms covers base to last, both included; the first run begins at base.
	terms []raft.TermRun
	// chains holds the chain hash of each index from base to last. They are in memory because the
	// Raft loop asks for them, and a read from Badger would wait for a sync that hangs.
	chains []uint64
	// snapshots are those that count, the oldest first.
	snapshots []raft.SnapshotMeta
	// pieces are the segments that have something to say of the log, the newest last.
	pieces []piece
}

func (v *view) newest() piece { return v.pieces[len(v.pieces)-1] }

// term returns the term of an entry from base to last.
func (v *view) term(i raft.Index) raft.Term {
	n, found := slices.BinarySearchFunc(v.terms, i, func(r raft.TermRun, i raft.Index) int {
		switch {
		case r.First < i:
			return -1
		case r.First > i:
			return 1
		default:
			return 0
		}
	})
	if !found {
		n--
	}
	return v.terms[n].Term
}

// chain returns the chain hash of the log up to an index from base to last.
func (v *view) chain(i raft.Index) uint64 { return v.chains[i-v.base] }

// ChainHash implements raft.ChainReader.
func (l *Log) ChainHash(index raft.Index) (uint64, bool) {
	v := l.view.Load()
	if index < v.base || index > v.last {
		return 0, false
	}
	return v.chain(index), true
}

// appended returns the view after a Write that keeps the log up to keep and
// appends entries there. chains holds their chain hashes.
func (v *view) appended(keep raft.Index, entries []raft.Entry, chains []uint64) *view {
	next := *v
	if keep < v.last {
		// Clipped, so that appending leaves the hashes of older views alone.
		next.chains = slices.Clip(v.chains[:keep-v.base+1])
	}
	next.chains = append(next.chains, chains...)
	next.last = keep
	runs := len(v.terms)
	for runs > 1 && v.terms[runs-1].First > keep {
		runs--
	}
	// Clipped, so that appending leaves the runs of older views alone.
	next.terms = slices.Clip(v.terms[:runs])
	for i := range entries {
		e := &entries[i]
		if e.Term != next.terms[len(next.terms)-1].Term {
			next.terms = append(next.terms, raft.TermRun{Term: e.Term, First: e.Index})
		}
		next.last = e.Index
	}
	return &next
}

// rebased returns the view after a change of the base. The log is compacted to
// it, or replaced by it when it holds nothing after it.
func (v *view) rebased(b base, last raft.Index) *view {
	next := &view{
		pieces:    speakingFrom(last+1, v.pieces, b.at.Index),
		base:      b.at.Index,
		last:      last,
		terms:     []raft.TermRun{{Term: b.at.Term, First: b.at.Index}},
		chains:    []uint64{b.at.ChainHash},
		snapshots: b.snapshots,
	}
	if last == b.at.Index {
		return next
	}
	next.chains = append(next.chains, v.chains[b.at.Index-v.base+1:]...)
	for _, r := range v.terms {
		if r.First > b.at.Index {
			next.terms = append(next.terms, r)
		}
	}
	return next
}
