package badgerlog

import (
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

// A writable Badger holds a memtable of up to 8 MiB, even when idle. A read-only one
// holds only its table indexes. With Options.LowMemory, older segments are therefore
// reopened read-only.

// readQuiet is how long a segment must go unread before it is reopened or paged out. Reopening
// blocks readers, and the Raft loop is one while a follower catches up.
const readQuiet = 250 * time.Millisecond

// viewRecords runs read in a read-only transaction.
func (s *segment) viewRecords(read func(*badger.Txn) error) error {
	s.reopening.RLock()
	defer s.reopening.RUnlock()
	now := time.Now()
	s.lastRead.Store(&now)
	return s.db.View(read)
}

// busy reports whether the segment was read within readQuiet.
func (s *segment) busy() bool {
	last := s.lastRead.Load()
	return last != nil && time.Since(*last) < readQuiet
}

// reopen changes the mode of a segment that nobody is using. After an error, the
// segment can only be closed.
func (s *segment) reopen(readOnly bool) error {
	if s.readOnly == readOnly {
		return nil
	}
	s.wal.close()
	if err := s.db.Close(); err != nil {
		return err
	}
	o := s.dbOptions.WithReadOnly(readOnly)
	if readOnly {
		// This process has already verified the tables.
		o = o.WithChecksumVerificationMode(options.NoVerification)
	}
	db, err := openOrPanic(o)
	if err != nil {
		return err
	}
	s.db, s.readOnly = db, readOnly
	if readOnly {
		return nil
	}
	w, err := openWAL(s.dir)
	if err == nil {
		s.wal = w
	}
	return err
}

// releaseMemtables reopens the older segments read-only. It leaves those that are
// being read for the next call. The caller holds tending.
func (l *Log) releaseMemtables() error {
	if !l.options.LowMemory {
		return nil
	}
	pieces := l.view.Load().pieces
	for _, p := range pieces[:len(pieces)-1] {
		if p.readOnly || p.busy() || l.checkFloor() != nil || !p.reopening.TryLock() {
			continue
		}
		err := p.reopen(true)
		p.reopening.Unlock()
		if err != nil {
			return l.failure.set(fmt.Errorf("reopen segment %d: %w", p.number, err))
		}
	}
	return nil
}

// releaseTables frees the memory of tables that nobody is reading. Badger writes a table
// through a mapping and keeps it, though only a lagging follower reads it again.
func (l *Log) releaseTables() error {
	if !l.options.LowMemory {
		return nil
	}
	for _, p := range l.view.Load().pieces {
		if !p.busy() {
			pageOutTables(p.dir)
		}
	}
	return nil
}
