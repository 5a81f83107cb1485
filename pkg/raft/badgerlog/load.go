package badgerlog

import (
	"errors"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// load reads the records and the snapshot files, verifies them against each
// other and against the watermark, and decides what this member holds. An
// ErrDamaged means that nothing of these records can be used.
func (l *Log) load() error {
	found, err := l.readNewest()
	if err == nil && found {
		err = l.scanSound()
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
	skipped, err := l.skipDamage()
	if err != nil {
		return err
	}
	if err := l.settle(found, skipped); err != nil {
		return err
	}
	v := l.view.Load()
	l.state.HardState = l.head.hard
	l.state.Snapshot = l.base.newest()
	l.state.Base, l.state.Last, l.state.Terms = v.base, v.last, v.terms
	return nil
}

// readNewest reads the head and the base from the newest segment. The process may have
// ended when it had made one and not written to it: then it is removed.
func (l *Log) readNewest() (found bool, err error) {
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
		if err := errors.Join(unused.remove(), l.reopen(false)); err != nil {
			return false, err
		}
	}
}

// readBounds reads the head and the base. There are none in a log that was
// never written to, which holds no other record either.
func (l *Log) readBounds(txn *badger.Txn) (found bool, err error) {
	h, b, err := readHeadAndBase(txn, l.sealer)
	if errors.Is(err, badger.ErrKeyNotFound) {
		it := txn.NewIterator(badger.IteratorOptions{})
		defer it.Close()
		it.Rewind()
		if it.Valid() {
			return false, damaged("there are records but no head record")
		}
		return false, nil
	}
	if err == nil && h.end.index < b.at.Index {
		err = damaged("the log ends with entry %d and begins after entry %d", h.end.index, b.at.Index)
	}
	l.head, l.base, l.promised = h, b, h.end
	return true, err
}

func readRecord(txn *badger.Txn, key []byte) ([]byte, error) {
	item, err := txn.Get(key)
	if err != nil {
		return nil, err
	}
	return item.ValueCopy(nil)
}

// scanSound reads the log up to its end, or up to the entry before the first
// damaged one.
func (l *Log) scanSound() error {
	sound, err := l.scan(l.promised.index)
	if errors.Is(err, ErrDamaged) {
		l.options.Logger.Error("the log is damaged; keeping the entries before the damage", "kept", sound, "error", err)
		_, err = l.scan(sound)
	}
	return err
}

// skipDamage begins the log anew at its newest snapshot if it is damaged before that:
// the snapshot holds what is missing, and the entries after it may be sound.
func (l *Log) skipDamage() (skipped bool, err error) {
	newest, last := l.base.newest(), l.view.Load().last
	if newest.Index <= last || l.promised.index <= last {
		return false, nil
	}
	l.base = base{at: newest, snapshots: []raft.SnapshotMeta{newest}}
	return true, l.scanSound()
}

// scan reads every entry from first to last and verifies it: checksum, index,
// chain hash, and that terms never fall. What lies outside is dead; only its
// keys are looked at. With an error it returns the last entry that is sound: the
// one right before the damage may itself be wrong, since no hash follows it.
func (l *Log) scan(last raft.Index) (sound raft.Index, err error) {
	pieces, err := l.readPieces()
	if err != nil {
		return 0, err
	}
	at := l.base.at
	s := scanner{log: l, reader: entryReader{passing: true}, next: at.Index + 1, end: l.base.position()}
	s.view = view{base: at.Index, last: at.Index, snapshots: l.base.snapshots, chains: []uint64{at.ChainHash},
		terms: []raft.TermRun{{Term: at.Term, First: at.Index}}}
	l.state.Memberships = nil
	if at.Index > 0 {
		l.state.Memberships = []raft.MembershipAt{{Index: at.MembershipIndex, Membership: at.Membership}}
	}
	for n, p := range pieces {
		p.graves, s.sealer = newGraves(), p.sealer
		s.graves, s.first, s.until = p.graves, max(p.first, at.Index+1), last
		if n+1 < len(pieces) {
			s.until = min(last, pieces[n+1].first-1)
		}
		if err := p.db.View(s.read); err != nil {
			return s.sound(), err
		}
	}
	// Badger's iterator ends early, without an error, where it can't read.
	if s.next != last+1 {
		return s.sound(), damaged("entry %d is missing; the log should end with entry %d", s.next, last)
	}
	if s.end != l.promised && last == l.promised.index {
		return s.sound(), damaged("the log up to entry %d is not the one that was written: its chain hash or its term differs", last)
	}
	l.head.end = s.end
	s.view.pieces = speakingFrom(last+1, pieces, at.Index)
	l.publish(&s.view)
	return last, nil
}

// scanner is where scan stands.
type scanner struct {
	log    *Log
	reader entryReader
	// next is the index that must come next, and end the log before it.
	next raft.Index
	end  position
	view view
	// The segment that is being read speaks for the entries from first to until, and has
	// these graves.
	first  raft.Index
	until  raft.Index
	graves *graves
	sealer *sealer
}

// sound returns the last entry that the hash in the next one has confirmed.
func (s *scanner) sound() raft.Index { return max(s.next, s.view.base+2) - 2 }

// read reads a segment.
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

func (s *scanner) add(item *badger.Item) error {
	i, part, ok := parseEntryKey(item.Key())
	if !ok {
		return damaged("there is a record with the unknown key %x", item.Key())
	}
	if i < s.first || i > s.until {
		if part == 0 {
			s.graves.bury(i, i)
		} else {
			s.graves.parts[i] = max(part+1, s.graves.parts[i])
		}
		return nil
	}
	if i != s.next {
		return damaged("entry %d is missing: the next record is of entry %d", s.next, i)
	}
	complete, err := s.reader.addItem(s.sealer, i, part, item)
	if err != nil || !complete {
		return err
	}
	return s.entry()
}

// entry takes a complete entry.
func (s *scanner) entry() error {
	e := s.reader.entry
	if s.reader.chain != s.end.chain {
		return damaged("entry %d follows another log: the chain hash before it differs", e.Index)
	}
	if e.Term < s.end.term {
		return damaged("entry %d of term %d follows one of term %d", e.Index, e.Term, s.end.term)
	}
	if s.reader.parts > 1 {
		s.graves.parts[e.Index] = s.reader.parts
	}
	if e.Membership != nil {
		s.log.state.Memberships = append(s.log.state.Memberships, raft.MembershipAt{Index: e.Index, Membership: *e.Membership})
	}
	s.end = position{index: e.Index, term: e.Term, chain: s.log.chain.extend(s.end.chain, &e, s.reader.data)}
	s.view = *s.view.appended(s.view.last, []raft.Entry{e}, []uint64{s.end.chain})
	s.next++
	return nil
}
