package badgerlog

import (
	"errors"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file reads the log during Open. The log is split into segments, each a Badger database. The newest holds
// the base record (where the log starts) and the head record (where it ends). Each entry stores a chain hash of
// all earlier entries. The watermark is a separate file that records what the member has acknowledged, so it
// reveals a log that has lost its end.

// load reads the records and snapshot files, verifies them against each other and against the watermark, and
// fills in l.state. ErrDamaged means that the whole log is unusable.
func (l *Log) load() error {
	found, err := l.readNewestBounds()
	if err == nil && found {
		err = l.scanValidPrefix()
	}
	if err != nil {
		return err
	}
	if !found {
		if err := l.beginEmpty(); err != nil {
			return err
		}
	}
	if err := l.loadSnapshots(); err != nil {
		return err
	}
	skipped, err := l.skipCorruptPrefix()
	if err != nil {
		return err
	}
	if err := l.recoverState(found, skipped); err != nil {
		return err
	}
	v := l.view.Load()
	l.state.HardState = l.head.hard
	l.state.Snapshot = l.base.newest()
	l.state.Base, l.state.Last, l.state.Terms = v.base, v.last, v.terms
	return nil
}

// readNewestBounds loads the head and base records from the newest segment, and reports whether they exist. A
// crash during rotation can leave the newest segment empty. It is then removed, and the previous segment is
// read.
func (l *Log) readNewestBounds() (found bool, err error) {
	for {
		err = l.db.View(func(txn *badger.Txn) error {
			found, err = l.readBounds(txn)
			return err
		})
		older := len(l.segments) - 1
		if found || err != nil || older == 0 {
			return found, err
		}
		unused := l.segment
		l.segment, l.segments = l.segments[older-1], l.segments[:older]
		// The previous segment receives the writes again, so it must not stay read-only.
		if err := errors.Join(unused.remove(), l.reopen(false)); err != nil {
			return false, err
		}
	}
}

// readBounds loads the head and base records. found is false if the segment is empty. A segment with records but
// no head is corrupt.
func (l *Log) readBounds(txn *badger.Txn) (found bool, err error) {
	h, b, err := readHeadAndBase(txn, l.sealer)
	if errors.Is(err, badger.ErrKeyNotFound) {
		it := txn.NewIterator(badger.IteratorOptions{})
		defer it.Close()
		it.Rewind()
		if it.Valid() {
			return false, corruptf("there are records but no head record")
		}
		return false, nil
	}
	if err == nil && h.end.index < b.at.Index {
		err = corruptf("the log ends with entry %d and begins after entry %d", h.end.index, b.at.Index)
	}
	l.head, l.base, l.recordedEnd = h, b, h.end
	return true, err
}

func readRecord(txn *badger.Txn, key []byte) ([]byte, error) {
	item, err := txn.Get(key)
	if err != nil {
		return nil, err
	}
	return item.ValueCopy(nil)
}

// scanValidPrefix loads the log. If it finds corruption, it loads only the verified entries before it.
func (l *Log) scanValidPrefix() error {
	lastVerified, err := l.scan(l.recordedEnd.index)
	if errors.Is(err, ErrDamaged) {
		l.options.Logger.Error("the log is damaged; keeping the entries before the damage",
			"kept", lastVerified, "error", err)
		_, err = l.scan(lastVerified)
	}
	return err
}

// skipCorruptPrefix moves the log's base to the newest snapshot if the log is corrupt before that snapshot, and
// reports whether it did. The snapshot replaces the lost entries, and the entries after it may be intact.
func (l *Log) skipCorruptPrefix() (skipped bool, err error) {
	newest, last := l.base.newest(), l.view.Load().last
	// Skipping helps only if the verified log ends before both the snapshot and the end in the head record.
	if newest.Index <= last || l.recordedEnd.index <= last {
		return false, nil
	}
	l.base = base{at: newest, snapshots: []raft.SnapshotMeta{newest}}
	return true, l.scanValidPrefix()
}

// scan verifies the entries from the base to last, and publishes them as the log's view. It checks checksums,
// indexes and chain hashes, and that terms never decrease. It marks records outside that range as obsolete
// without reading their values. It returns the last verified index, also with an error.
func (l *Log) scan(last raft.Index) (lastVerified raft.Index, err error) {
	ranges, err := l.readRanges()
	if err != nil {
		return 0, err
	}
	at := l.base.at
	s := scanner{log: l, reader: entryReader{reuseBuffer: true}, next: at.Index + 1, end: l.base.position()}
	s.view = view{base: at.Index, last: at.Index, snapshots: l.base.snapshots, chains: []uint64{at.ChainHash},
		terms: []raft.TermRun{{Term: at.Term, First: at.Index}}}
	l.state.Memberships = nil
	if at.Index > 0 {
		l.state.Memberships = []raft.MembershipAt{{Index: at.MembershipIndex, Membership: at.Membership}}
	}
	for n, span := range ranges {
		span.obsolete, s.sealer = newObsoleteRanges(), span.sealer
		s.obsolete, s.first, s.until = span.obsolete, max(span.first, at.Index+1), last
		if n+1 < len(ranges) {
			s.until = min(last, ranges[n+1].first-1)
		}
		if err := span.db.View(s.read); err != nil {
			return s.lastVerified(), err
		}
	}
	// Badger's iterator ends early, without an error, where it can't read.
	if s.next != last+1 {
		return s.lastVerified(), corruptf("entry %d is missing; the log should end with entry %d", s.next, last)
	}
	// The head record has the term and chain hash only of the log's end, so a shorter scan can't be compared
	// with it.
	if s.end != l.recordedEnd && last == l.recordedEnd.index {
		return s.lastVerified(), corruptf("the log up to entry %d is not the one that was written: its chain hash or its term differs", last)
	}
	l.head.end = s.end
	s.view.ranges = liveRangesFrom(last+1, ranges, at.Index)
	l.publish(&s.view)
	return last, nil
}

// scanner holds the progress of Log.scan.
type scanner struct {
	log    *Log
	reader entryReader
	// next is the index of the next expected entry.
	next raft.Index
	// end is the position of the entry before next.
	end  position
	view view
	// The remaining fields describe the current segment, which covers the entries from first to until.
	first    raft.Index
	until    raft.Index
	obsolete *obsoleteRanges
	sealer   *sealer
}

// lastVerified returns the last index that is proven to belong to this log, or the base. An entry is proven by
// the chain hash that the following entry stores. For example, if next is 10, entry 9 was read and proves entry
// 8, but nothing proves entry 9. So the result is next-2.
func (s *scanner) lastVerified() raft.Index { return max(s.next, s.view.base+2) - 2 }

// read scans all entry records of one segment.
func (s *scanner) read(txn *badger.Txn) error {
	it := txn.NewIterator(badger.IteratorOptions{Prefix: []byte{entryKeyPrefix}})
	defer it.Close()
	for it.Rewind(); it.Valid(); it.Next() {
		if err := s.add(it.Item()); err != nil {
			return err
		}
	}
	return nil
}

// add processes one record. A record outside the segment's range is only noted as obsolete.
func (s *scanner) add(item *badger.Item) error {
	i, part, ok := parseEntryKey(item.Key())
	if !ok {
		return corruptf("there is a record with the unknown key %x", item.Key())
	}
	if i < s.first || i > s.until {
		// A large entry has several records, called parts. The first marks the entry as obsolete, and the others
		// are counted so that all of them can be deleted.
		if part == 0 {
			s.obsolete.markObsolete(i, i)
		} else {
			s.obsolete.parts[i] = max(part+1, s.obsolete.parts[i])
		}
		return nil
	}
	if i != s.next {
		return corruptf("entry %d is missing: the next record is of entry %d", s.next, i)
	}
	complete, err := s.reader.addItem(s.sealer, i, part, item)
	if err != nil || !complete {
		return err
	}
	return s.finishEntry()
}

// finishEntry checks that the entry just read continues the log, and appends it to the view.
func (s *scanner) finishEntry() error {
	e := s.reader.entry
	if s.reader.chain != s.end.chain {
		return corruptf("entry %d follows another log: the chain hash before it differs", e.Index)
	}
	if e.Term < s.end.term {
		return corruptf("entry %d of term %d follows one of term %d", e.Index, e.Term, s.end.term)
	}
	if s.reader.parts > 1 {
		s.obsolete.parts[e.Index] = s.reader.parts
	}
	if e.Membership != nil {
		s.log.state.Memberships = append(s.log.state.Memberships,
			raft.MembershipAt{Index: e.Index, Membership: *e.Membership})
	}
	s.end = position{index: e.Index, term: e.Term, chain: s.log.hasher.extend(s.end.chain, &e, s.reader.data)}
	s.view = *s.view.withEntries(s.view.last, []raft.Entry{e}, []uint64{s.end.chain})
	s.next++
	return nil
}
