package badgerlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file checks an open log for corruption. The log is split into segments, each a Badger database. The
// newest holds the base record (where the log starts) and the head record (where it ends). Each entry stores a
// chain hash of all earlier entries, and the head stores the hash of the whole log.

// Verification describes the data that Verify found intact.
type Verification struct {
	// First and Last are the log's first and last indexes.
	First raft.Index
	Last  raft.Index
	// Bytes is the size of the entries' records.
	Bytes int64
	// SnapshotIndex is the index of the newest snapshot, or 0 if there is none.
	SnapshotIndex raft.Index
	// SnapshotBytes is the size of that snapshot's data.
	SnapshotBytes int64
}

// Verify reads a consistent view of the whole log and the newest snapshot from disk. It
// makes the same checks as Open: checksums, indexes, non-decreasing terms and the hash chain
// from base to head. It changes nothing and may run concurrently with other calls. The error
// wraps ErrDamaged if data is corrupt, ErrClosed if the log was closed, or ctx's error.
func (l *Log) Verify(ctx context.Context) (Verification, error) {
	if err := l.beginCall(); err != nil {
		return Verification{}, err
	}
	defer l.endCall()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		select {
		case <-l.closing:
			cancel(ErrClosed)
		case <-ctx.Done():
		}
	}()
	pinned, release := l.pinView()
	defer release()
	result := Verification{Last: pinned.last}
	err := pinned.newest().segment.viewRecords(func(txn *badger.Txn) error {
		return pinned.verify(ctx, txn, &result)
	})
	if err != nil {
		return result, fmt.Errorf("verify the log: %w", err)
	}
	meta, snapshot, err := l.openNewest()
	if errors.Is(err, ErrNoSnapshot) {
		return result, nil
	}
	if err != nil {
		return result, fmt.Errorf("verify: %w", err)
	}
	result.SnapshotBytes, err = io.CopyBuffer(io.Discard, contextReader{ctx, snapshot}, make([]byte, chunkBytes))
	if err = errors.Join(err, snapshot.Close()); err != nil {
		return result, fmt.Errorf("verify the snapshot at %d: %w", meta.Index, err)
	}
	result.SnapshotIndex = meta.Index
	return result, nil
}

// verify checks all entries and fills in result, whose Last must be v.last on entry. It takes the log's bounds
// from txn, a transaction on the newest segment. That gives a consistent picture, because older segments never
// change.
func (v *view) verify(ctx context.Context, txn *badger.Txn, result *Verification) error {
	h, b, err := readHeadAndBase(txn, v.newest().segment.sealer)
	if errors.Is(err, badger.ErrKeyNotFound) {
		if result.Last > 0 {
			return corruptf("there is no head record")
		}
		result.First = 1
		return nil // Nothing was ever written.
	}
	if err != nil {
		return err
	}
	// txn may be newer than v, so derive the segments' ranges again: a truncation or compaction may have changed
	// them.
	ranges := slices.Clone(v.ranges)
	newest := &ranges[len(ranges)-1]
	if newest.first, err = readFirstIndex(txn, newest.segment); err != nil {
		return err
	}
	ranges = liveRanges(ranges, b.at.Index)
	result.First = b.at.Index + 1
	result.Last = h.end.index
	c := verifier{
		reader: entryReader{reuseBuffer: true},
		next:   result.First,
		term:   b.at.Term,
		chain:  b.at.ChainHash,
		hasher: newChainHasher(),
	}
	for n, span := range ranges {
		c.sealer = span.segment.sealer
		if n == len(ranges)-1 {
			err = c.read(ctx, txn, h.end.index)
		} else {
			until := min(h.end.index, ranges[n+1].first-1)
			err = span.segment.viewRecords(func(txn *badger.Txn) error { return c.read(ctx, txn, until) })
		}
		if err != nil {
			return err
		}
	}
	result.Bytes = c.bytes
	switch {
	case c.next != h.end.index+1:
		return corruptf("entry %d is missing; the log should end with entry %d", c.next, h.end.index)
	case c.chain != h.end.chain:
		return corruptf("the log up to entry %d is not the one that was written: its chain hash differs", h.end.index)
	}
	return nil
}

// readHeadAndBase reads the records that hold the log's end and start. It returns badger.ErrKeyNotFound if the
// head is missing. A missing base is not an error.
func readHeadAndBase(txn *badger.Txn, s *sealer) (h head, b base, err error) {
	value, err := s.readRecord(txn, headKey)
	if err != nil {
		return h, b, err
	}
	if h, err = decodeHead(value); err != nil {
		return h, b, err
	}
	value, err = s.readRecord(txn, baseKey)
	if errors.Is(err, badger.ErrKeyNotFound) {
		return h, b, nil // The log was never compacted.
	}
	if err == nil {
		b, err = decodeBase(value)
	}
	return h, b, err
}

// verifier holds the progress of view.verify: the next expected index, and the term and chain hash before it.
type verifier struct {
	reader entryReader
	next   raft.Index
	term   raft.Term
	chain  uint64
	bytes  int64
	hasher *chainHasher
	// sealer decrypts the current segment.
	sealer *sealer
}

// read verifies one segment's entries from c.next to last.
func (c *verifier) read(ctx context.Context, txn *badger.Txn, last raft.Index) error {
	it := txn.NewIterator(badger.IteratorOptions{Prefix: []byte{entryKeyPrefix}})
	defer it.Close()
	for it.Seek(entryKey(c.next, 0)); c.next <= last && it.Valid(); it.Next() {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if err := c.add(it.Item()); err != nil {
			return err
		}
	}
	return nil
}

// add verifies the next record. If that completes an entry, add checks that the entry continues the log.
func (c *verifier) add(item *badger.Item) error {
	i, part, ok := parseEntryKey(item.Key())
	if !ok || i != c.next {
		return corruptf("entry %d is missing: the next record has the key %x", c.next, item.Key())
	}
	c.bytes += item.ValueSize()
	complete, err := c.reader.addItem(c.sealer, i, part, item)
	if err != nil || !complete {
		return err
	}
	e := &c.reader.entry
	switch {
	case c.reader.chain != c.chain:
		return corruptf("entry %d follows another log: the chain hash before it differs", e.Index)
	case e.Term < c.term:
		return corruptf("entry %d of term %d follows one of term %d", e.Index, e.Term, c.term)
	}
	c.chain = c.hasher.extend(c.chain, e, c.reader.data)
	c.term = e.Term
	c.next++
	return nil
}
