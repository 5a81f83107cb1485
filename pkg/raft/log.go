package raft

import "slices"

// raftLog is the core's view of the log. The newest entries are in memory, and older ones are read from the
// storage. Its indexes always satisfy:
//
//	base <= applied <= handedOut <= committed <= last
//	durable <= last, written <= last
//
// Entries that are not durable, or that a pending Write may still change, are in memory. Reads from the storage
// therefore never race with a Write.
type raftLog struct {
	reader LogReader
	// cacheBytes is Config.CacheBytes.
	cacheBytes int

	// base is the last compacted index.
	base Index
	last Index
	// terms gives the term of every index from base to last.
	terms []TermRun

	// tail holds the entries that are in memory. It ends at last.
	tail tail

	committed Index
	// handedOut is the last index that a Ready has handed out to be applied.
	handedOut Index
	// applied is the last index that the driver has reported as applied.
	applied Index

	// written is the last index that was put into a Write.
	written Index
	// durable is the last index that is known to be on this member's disk.
	durable Index
	// truncateFrom, unless 0, is the lowest written index that was replaced
	// since the last Write.
	truncateFrom Index
}

// newLog returns the log that a stored state describes, with no entries in memory.
func newLog(reader LogReader, cacheBytes int, s State) raftLog {
	l := raftLog{
		reader:     reader,
		cacheBytes: cacheBytes,
		base:       s.Base,
		last:       s.Last,
		terms:      slices.Clone(s.Terms),
		tail:       newTail(s.Last + 1),
		written:    s.Last,
		durable:    s.Last,
	}
	if len(l.terms) == 0 {
		l.terms = []TermRun{{Term: 0, First: s.Base}}
	}
	assert(l.terms[0].First <= l.base, "terms start at %d, after the base %d", l.terms[0].First, l.base)
	l.committed = max(s.Snapshot.Index, s.Base)
	if !s.Faulty {
		// A faulty member ignores its saved commit index. That index may be newer than the surviving log, and
		// refer to other entries.
		l.committed = min(max(l.committed, s.HardState.Commit), s.Last)
	}
	l.handedOut, l.applied = s.Snapshot.Index, s.Snapshot.Index
	return l
}

// term returns the term of the entry at i, or false if i is outside [base, last].
func (l *raftLog) term(i Index) (Term, bool) {
	if i < l.base || i > l.last {
		return 0, false
	}
	return l.terms[l.findTermRun(i)].Term, true
}

// findTermRun returns the position in l.terms of the run that holds index i.
func (l *raftLog) findTermRun(i Index) int {
	n, found := slices.BinarySearchFunc(l.terms, i, func(r TermRun, i Index) int {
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
	return n
}

// isFirstOfTerm reports whether the entry at i is after base and is the first of its term.
func (l *raftLog) isFirstOfTerm(i Index) bool {
	return i > l.base && l.terms[l.findTermRun(i)].First == i
}

// unwritten returns the entries that are not in any Write yet.
func (l *raftLog) unwritten() []Entry { return l.tail.slice(l.written+1, l.last+1) }

func (l *raftLog) lastTerm() Term {
	t, _ := l.term(l.last)
	return t
}

// lastPossibleMatch returns the last index, and its term, at which this log may match another log that has the
// given term at limit. Terms never decrease along a log, so this is the highest index up to limit whose term is
// at most the given term. The search skips a whole term in each step (end of section 5.3), and stops at base.
func (l *raftLog) lastPossibleMatch(limit Index, term Term) (Index, Term) {
	limit = max(min(limit, l.last), l.base)
	for n := l.findTermRun(limit); n >= 0; n-- {
		if l.terms[n].Term <= term {
			return limit, l.terms[n].Term
		}
		if l.terms[n].First <= l.base {
			break
		}
		limit = l.terms[n].First - 1
	}
	return l.base, l.terms[0].Term
}

// append adds entries right after last.
func (l *raftLog) append(entries ...Entry) {
	for _, e := range entries {
		assert(e.Index == l.last+1, "entry %d appended after %d", e.Index, l.last)
		assert(e.Term >= l.lastTerm(), "entry %d of term %d after term %d", e.Index, e.Term, l.lastTerm())
		if e.Term != l.lastTerm() {
			l.terms = append(l.terms, TermRun{Term: e.Term, First: e.Index})
		}
		l.tail.append(e)
		l.last = e.Index
	}
}

// truncate removes the entries from index i on.
func (l *raftLog) truncate(i Index) {
	assert(i > l.committed, "truncation from %d at or below the commit index %d", i, l.committed)
	if i > l.last {
		return
	}
	if i < l.tail.first {
		// The truncation reaches uncommitted entries from before a restart, which are not in memory.
		l.tail = newTail(i)
	} else {
		l.tail.truncate(i)
	}
	l.last = i - 1
	for len(l.terms) > 1 && l.terms[len(l.terms)-1].First > l.last {
		l.terms = l.terms[:len(l.terms)-1]
	}
	// If the storage has been given any of the removed entries, the next Write must remove them too.
	if i <= l.written {
		if l.truncateFrom == 0 || i < l.truncateFrom {
			l.truncateFrom = i
		}
		l.written = i - 1
	}
	l.durable = min(l.durable, l.last)
}

// reset replaces the whole log by a snapshot.
func (l *raftLog) reset(index Index, term Term) {
	l.base, l.last = index, index
	l.terms = []TermRun{{Term: term, First: index}}
	l.tail = newTail(index + 1)
	l.committed = index
	l.handedOut = index
	l.applied = index
	l.written = index
	l.truncateFrom = 0
	// Nothing counts as durable until the Write with the snapshot is saved.
	l.durable = 0
}

// slice returns a prefix of the entries in [lo, hi) that fits into maxBytes, but at least one entry unless the
// range is empty. A read from the storage ends where the in-memory tail starts.
func (l *raftLog) slice(lo, hi Index, maxBytes int) ([]Entry, error) {
	assert(lo > l.base && hi <= l.last+1, "slice [%d,%d) of a log (%d,%d]", lo, hi, l.base, l.last)
	if lo >= hi {
		return nil, nil
	}
	if lo < l.tail.first {
		return l.reader.Entries(lo, min(hi, l.tail.first), maxBytes)
	}
	size := 0
	for i := lo; i < hi; i++ {
		size += l.tail.at(i).SizeBytes()
		if i > lo && size > maxBytes {
			return l.tail.slice(lo, i), nil
		}
	}
	return l.tail.slice(lo, hi), nil
}

// compact forgets the entries up to base.
func (l *raftLog) compact(base Index) {
	assert(base <= l.applied && base <= l.durable, "compaction to %d beyond applied %d or durable %d",
		base, l.applied, l.durable)
	if base <= l.base {
		return
	}
	l.terms = slices.Clone(l.terms[l.findTermRun(base):])
	l.base = base
	if base >= l.tail.first {
		l.tail.evict(base + 1)
	}
}

// shrink evicts committed, durable entries from memory. The entries up to consumed are no longer needed by the
// state machine or any follower.
func (l *raftLog) shrink(consumed Index) {
	consumed = min(consumed, l.durable, l.written)
	// Evict consumed entries early, once they make up half of a tail that exceeds a sixteenth of the cache
	// limit. For a tail of entries 100 to 200, that is when consumed reaches 150.
	worthEvicting := l.tail.bytes > l.cacheBytes/16
	halfConsumed := consumed >= l.tail.first && 2*consumed >= l.tail.first+l.last
	if worthEvicting && halfConsumed {
		l.tail.evict(consumed + 1)
	}
	// Evict other entries only when the tail is a quarter over the limit, so that the cost of copying is paid
	// rarely. A slow state machine gets them from the storage again.
	if !l.exceedsCache(0) {
		return
	}
	first, size := l.tail.first, l.tail.bytes
	limit := min(l.committed, l.durable, l.written)
	for first <= limit && size > l.cacheBytes {
		size -= l.tail.at(first).SizeBytes()
		first++
	}
	if first > l.tail.first {
		l.tail.evict(first)
	}
}

// exceedsCache reports whether the entries in memory exceed 1.25 times the cache limit by more than extraBytes.
func (l *raftLog) exceedsCache(extraBytes int) bool {
	return l.tail.bytes > l.cacheBytes+l.cacheBytes/4+extraBytes
}
