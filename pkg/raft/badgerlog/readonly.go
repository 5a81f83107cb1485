package badgerlog

import (
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
)

// The log is split into segments, each a Badger database, and only the newest is written. A writable Badger
// holds a memtable of up to 8 MiB, even when idle. A read-only one holds only its table indexes. With
// Options.LowMemory, older segments are therefore reopened read-only.

// readIdleTime is how long a segment must go unread before it is reopened or paged out. Reopening blocks
// readers, and the Raft loop reads old segments while a follower catches up.
const readIdleTime = 250 * time.Millisecond

// viewRecords runs read in a read-only transaction.
func (s *segment) viewRecords(read func(*badger.Txn) error) error {
	s.reopenMu.RLock()
	defer s.reopenMu.RUnlock()
	now := time.Now()
	s.lastRead.Store(&now)
	return s.db.View(read)
}

// wasReadRecently reports whether the segment was read within readIdleTime.
func (s *segment) wasReadRecently() bool {
	last := s.lastRead.Load()
	return last != nil && time.Since(*last) < readIdleTime
}

// reopen switches a segment between read-only and writable. The segment must not be in use. After an error, it
// can only be closed.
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
	db, err := openDB(o)
	if err != nil {
		return err
	}
	s.db = db
	s.readOnly = readOnly
	if readOnly {
		return nil
	}
	w, err := openWAL(s.dir)
	if err == nil {
		s.wal = w
	}
	return err
}

// releaseMemtables reopens the older segments read-only. It skips segments that are being read, until the next
// call. The caller holds maintenanceMu.
func (l *Log) releaseMemtables() error {
	if !l.options.LowMemory {
		return nil
	}
	ranges := l.view.Load().ranges
	for _, span := range ranges[:len(ranges)-1] {
		s := span.segment
		if s.readOnly || s.wasReadRecently() {
			continue
		}
		if l.checkReserve() != nil {
			continue // Closing a writable Badger flushes its memtable, which needs disk space.
		}
		if locked := s.reopenMu.TryLock(); !locked {
			continue
		}
		const readOnly = true
		err := s.reopen(readOnly)
		s.reopenMu.Unlock()
		if err != nil {
			return l.failure.set(fmt.Errorf("reopen segment %d: %w", s.number, err))
		}
	}
	return nil
}

// releaseTables pages out the tables of idle segments. Badger keeps a table mapped after writing it, though only
// a lagging follower needs it again.
func (l *Log) releaseTables() error {
	if !l.options.LowMemory {
		return nil
	}
	for _, span := range l.view.Load().ranges {
		if !span.segment.wasReadRecently() {
			pageOutTables(span.segment.dir)
		}
	}
	return nil
}
