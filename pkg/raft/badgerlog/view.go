package badgerlog

import (
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// view is an immutable description of the durable log: its bounds, terms, snapshots and segments. Readers use it
// without holding Log.mu. Each write publishes a new view once it is durable.
type view struct {
	// base is the index before the first entry.
	base raft.Index
	last raft.Index
	// terms covers base to last, both included; the first run begins at base.
	terms []raft.TermRun
	// chains holds the chain hash of each index from base to last, which covers all entries up to that index.
	// The hashes are in memory because the Raft loop asks for them, and a read from Badger would wait for a sync
	// that hangs.
	chains []uint64
	// snapshots lists the snapshots in effect, oldest first.
	snapshots []raft.SnapshotMeta
	// ranges lists the live segments with the indexes that they cover, newest last.
	ranges []segmentRange
}

// emptyView returns the view of a log that starts at b and has no entries. The caller sets its ranges.
func emptyView(b base) view {
	return view{
		base:      b.at.Index,
		last:      b.at.Index,
		terms:     []raft.TermRun{{Term: b.at.Term, First: b.at.Index}},
		chains:    []uint64{b.at.ChainHash},
		snapshots: b.snapshots,
	}
}

func (v *view) newest() segmentRange { return v.ranges[len(v.ranges)-1] }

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

// withEntries returns the view after a Write that keeps the log up to keep and
// appends entries there. chains holds their chain hashes.
func (v *view) withEntries(keep raft.Index, entries []raft.Entry, chains []uint64) *view {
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

// withBase returns a view that starts at b and ends at last. If last is b's index, the view has no entries.
// Otherwise it keeps v's entries after b.
func (v *view) withBase(b base, last raft.Index) *view {
	next := new(emptyView(b))
	next.last = last
	next.ranges = liveRangesFrom(last+1, v.ranges, b.at.Index)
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
