package badgerlog

import (
	"fmt"
	"time"

	"github.com/dgraph-io/badger/v4"
)

// recordOverhead is the number of bytes that Badger adds to each record's key and value when it checks a
// transaction's size limit: two flag bytes and the version.
const recordOverhead = 12

// batch builds one Badger transaction. It mirrors Badger's size accounting, so that callers know in advance
// whether more records or deletions fit.
type batch struct {
	txn *badger.Txn
	// sealer encrypts the values. It is nil without encryption.
	sealer *sealer
	// bytes and count are the size and number of the records so far.
	bytes int64
	count int64
	// maxBytes and maxCount are Badger's limits for a transaction. Both are exclusive.
	maxBytes int64
	maxCount int64
}

func (l *Log) newBatch() *batch {
	return &batch{
		txn:    l.active.db.NewTransaction(true),
		sealer: l.active.sealer,
		// Start with the size that Badger reserves for its end-of-transaction record.
		bytes:    32,
		count:    1,
		maxBytes: l.active.db.MaxBatchSize(),
		maxCount: l.active.db.MaxBatchCount(),
	}
}

// fits reports whether the transaction can take n more records whose keys and values total the given bytes.
func (b *batch) fits(n int, bytes int) bool {
	overhead := n * (recordOverhead + b.sealer.overhead())
	return b.count+int64(n) < b.maxCount && b.bytes+int64(bytes+overhead) < b.maxBytes
}

// discard drops the uncommitted changes. Defer it instead of txn.Discard if commitPartial may replace txn.
func (b *batch) discard() { b.txn.Discard() }

// put sets a record, or deletes its key if the value is nil.
func (b *batch) put(r record) error {
	if r.value == nil {
		return b.delete(r.key)
	}
	return b.set(r.key, r.value)
}

// set stores a value, encrypted if the segment is. It panics if the value would go to Badger's value log, whose
// sync errors Badger doesn't return.
func (b *batch) set(key, value []byte) error {
	value = b.sealer.seal(nil, value, key)
	if len(value) >= valueThresholdBytes {
		panic(fmt.Sprintf("badgerlog: a record of %d bytes would go to the value log", len(value)))
	}
	return b.account(len(key)+len(value), b.txn.Set(key, value))
}

func (b *batch) delete(key []byte) error {
	return b.account(len(key), b.txn.Delete(key))
}

// account adds one record to the batch's totals. It wraps err, the result of the record's Set or Delete.
func (b *batch) account(bytes int, err error) error {
	b.count++
	b.bytes += int64(bytes) + recordOverhead
	if err != nil {
		return fmt.Errorf("a write of more than %d bytes in %d records, where one transaction holds fewer than %d bytes in %d: %w",
			b.bytes, b.count, b.maxBytes, b.maxCount, err)
	}
	return nil
}

// minSweepRecords is the least number of obsolete records that a batch tries to delete. A large batch deletes up
// to twice as many records as it adds, so that obsolete records can't outgrow live ones.
const minSweepRecords = 256

// sweep adds deletions of obsolete records to the batch, as far as they fit. Those records belong to entries
// that were truncated or compacted. added is the number of records that the batch writes.
func (b *batch) sweep(obsolete *obsoleteRanges, added int) error {
	for budget := max(2*added, minSweepRecords); budget > 0; {
		i, parts, ok := obsolete.peek()
		if !ok || !b.fits(parts, parts*entryKeyBytes) {
			return nil
		}
		for part := range parts {
			if err := b.delete(entryKey(i, part)); err != nil {
				return err
			}
		}
		obsolete.pop()
		budget -= parts
	}
	return nil
}

// commit commits and syncs the batch, and returns how long that took. After an error, the caller must stop the
// log.
func (l *Log) commit(b *batch) (time.Duration, error) {
	start := time.Now()
	done := make(chan error, 1)
	b.txn.CommitWith(func(err error) { done <- err })
	select {
	case err := <-done:
		if err != nil {
			return 0, fmt.Errorf("commit: %w", err)
		}
	case <-l.failure.done:
		// If a memtable flush fails, Badger only logs the error, and the commit never returns.
	}
	if err := l.failure.get(); err != nil {
		return 0, err
	}
	if err := l.active.wal.sync(); err != nil {
		return 0, fmt.Errorf("sync: %w", err)
	}
	return time.Since(start), nil
}
