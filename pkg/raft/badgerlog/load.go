package badgerlog

import (
	"errors"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file reads and verifies the log during Open. The log is split into segments, each a Badger database.

// load reads the log and its snapshots, verifies them, and fills in l.state. A log that is corrupt only in part
// keeps its intact entries. ErrDamaged means that the whole log is unusable.
func (l *Log) load() error {
	hasRecords, err := l.readNewestBounds()
	if err != nil {
		return err
	}
	if hasRecords {
		err = l.loadIntactEntries()
	} else {
		err = l.beginEmpty()
	}
	if err != nil {
		return err
	}
	if err := l.loadSnapshots(); err != nil {
		return err
	}
	baseMoved, err := l.skipCorruptPrefix()
	if err != nil {
		return err
	}
	// Compare the intact log with the entries and votes that the member had acknowledged, to detect lost entries and
	// votes.
	if err := l.recoverState(hasRecords, baseMoved); err != nil {
		return err
	}
	v := l.view.Load()
	l.state.HardState = l.head.hard
	l.state.Snapshot = l.base.newest()
	l.state.Base = v.base
	l.state.Last = v.last
	l.state.Terms = v.terms
	return nil
}

// readNewestBounds calls readBounds on the newest segment. A crash right after a segment was created leaves it
// empty. It is then removed, and the previous segment is read. found is false if the only remaining segment is
// empty.
func (l *Log) readNewestBounds() (found bool, err error) {
	for {
		err = l.active.db.View(func(txn *badger.Txn) error {
			found, err = l.readBounds(txn)
			return err
		})
		olderCount := len(l.segments) - 1
		if found || err != nil || olderCount == 0 {
			return found, err
		}
		empty := l.active
		l.active = l.segments[olderCount-1]
		l.segments = l.segments[:olderCount]
		// The previous segment receives the writes again.
		const readOnly = false
		if err := errors.Join(empty.remove(), l.active.reopen(readOnly)); err != nil {
			return false, err
		}
	}
}

// readBounds loads the log's start from the base record into l.base, and its end from the head record into
// l.head and l.recordedEnd. found is false if the segment is empty. Every transaction writes the head, so a
// segment with records but no head is corrupt.
func (l *Log) readBounds(txn *badger.Txn) (found bool, err error) {
	h, b, err := readHeadAndBase(txn, l.active.sealer)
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
	l.head = h
	l.base = b
	l.recordedEnd = h.end
	return true, err
}

func readRecord(txn *badger.Txn, key []byte) ([]byte, error) {
	item, err := txn.Get(key)
	if err != nil {
		return nil, err
	}
	return item.ValueCopy(nil)
}

// loadIntactEntries loads the entries up to the recorded end, or up to the first corruption.
func (l *Log) loadIntactEntries() error {
	lastVerified, err := l.loadEntries(l.recordedEnd.index)
	if errors.Is(err, ErrDamaged) {
		l.options.Logger.Error("the log is damaged; keeping the entries before the damage",
			"kept", lastVerified, "error", err)
		// The failed pass has published nothing. Repeat it, and stop before the corruption.
		_, err = l.loadEntries(lastVerified)
	}
	return err
}

// skipCorruptPrefix moves the log's start to the newest snapshot if an earlier entry is corrupt, and reports
// whether it did. For example, if entry 40 of 100 is corrupt and the snapshot covers entries 1 to 60, it loads
// entries 61 to 100.
func (l *Log) skipCorruptPrefix() (skipped bool, err error) {
	snapshot := l.base.newest()
	lastIntact := l.view.Load().last
	// There is nothing to skip if the intact entries reach the snapshot, or if all entries are intact.
	if snapshot.Index <= lastIntact || l.recordedEnd.index <= lastIntact {
		return false, nil
	}
	l.base = base{at: snapshot, snapshots: []raft.SnapshotMeta{snapshot}}
	return true, l.loadIntactEntries()
}

// loadEntries verifies the entries from the log's start to last: checksums, indexes, that terms never decrease,
// and each entry's chain hash, which covers all earlier entries. It marks other entries as obsolete without
// reading them, and rebuilds l.state.Memberships. On success, it sets l.head.end and publishes the entries to
// readers. It returns the last verified index, also with an error.
func (l *Log) loadEntries(last raft.Index) (lastVerified raft.Index, err error) {
	ranges, err := l.readRanges()
	if err != nil {
		return 0, err
	}
	at := l.base.at
	s := scanner{
		log:      l,
		reader:   entryReader{reuseBuffer: true},
		next:     at.Index + 1,
		lastRead: l.base.position(),
		view:     emptyView(l.base),
	}
	l.state.Memberships = nil
	if at.Index > 0 {
		l.state.Memberships = []raft.MembershipAt{{Index: at.MembershipIndex, Membership: at.Membership}}
	}
	for n, span := range ranges {
		span.segment.obsolete = newObsoleteRanges()
		s.sealer = span.segment.sealer
		s.obsolete = span.segment.obsolete
		s.first = max(span.first, at.Index+1)
		s.until = last
		if n+1 < len(ranges) {
			// A newer segment overrides this one from its first index on, as after a truncation.
			s.until = min(last, ranges[n+1].first-1)
		}
		if err := span.segment.db.View(s.read); err != nil {
			return s.lastVerified(), err
		}
	}
	// Badger's iterator ends early, without an error, where it can't read.
	if s.next != last+1 {
		return s.lastVerified(), corruptf("entry %d is missing; the log should end with entry %d", s.next, last)
	}
	// The head record has the term and chain hash only of the log's end, so a shorter scan can't be compared
	// with it.
	if s.lastRead != l.recordedEnd && last == l.recordedEnd.index {
		return s.lastVerified(), corruptf("the log up to entry %d is not the one that was written: its chain hash or its term differs", last)
	}
	l.head.end = s.lastRead
	// Entry last+1 will be written to the newest segment, even if corruption has cut the log in an older one.
	s.view.ranges = liveRangesFrom(last+1, ranges, at.Index)
	l.publish(&s.view)
	return last, nil
}

// scanner holds the progress of Log.loadEntries.
type scanner struct {
	log    *Log
	reader entryReader
	// next is the index of the next expected entry.
	next raft.Index
	// lastRead is the position of the entry before next.
	lastRead position
	view     view
	// The remaining fields describe the current segment, which covers the entries from first to until.
	first    raft.Index
	until    raft.Index
	obsolete *obsoleteRanges
	sealer   *sealer
}

// lastVerified returns the last index that is proven to belong to this log, or the base. An entry is proven by
// the chain hash that the following entry stores. For example, if next is 10, entry 9 was read and proves entry
// 8, but nothing proves entry 9. So the result is next-2.
func (s *scanner) lastVerified() raft.Index {
	if s.next < s.view.base+2 {
		return s.view.base
	}
	return s.next - 2
}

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
	if s.reader.chain != s.lastRead.chain {
		return corruptf("entry %d follows another log: the chain hash before it differs", e.Index)
	}
	if e.Term < s.lastRead.term {
		return corruptf("entry %d of term %d follows one of term %d", e.Index, e.Term, s.lastRead.term)
	}
	// This entry is live, but deleting or overwriting it later needs its number of records.
	if s.reader.parts > 1 {
		s.obsolete.parts[e.Index] = s.reader.parts
	}
	if e.Membership != nil {
		s.log.state.Memberships = append(s.log.state.Memberships,
			raft.MembershipAt{Index: e.Index, Membership: *e.Membership})
	}
	s.lastRead = position{index: e.Index, term: e.Term, chain: s.log.hasher.extend(s.lastRead.chain, &e, s.reader.data)}
	s.view = *s.view.withEntries(s.view.last, []raft.Entry{e}, []uint64{s.lastRead.chain})
	s.next++
	return nil
}
