package badgerlog

import (
	"errors"
	"fmt"

	"github.com/dgraph-io/badger/v4"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// Entries returns the durable entries in [lo, hi), up to a total of maxBytes, but at least
// one. It verifies each entry's checksum, index and term. The error wraps raft.ErrCompacted
// if lo has been compacted.
func (l *Log) Entries(lo, hi raft.Index, maxBytes int) ([]raft.Entry, error) {
	if err := l.beginCall(); err != nil {
		return nil, err
	}
	defer l.endCall()
	entries, err := l.read(lo, hi, maxBytes)
	if err != nil && !errors.Is(err, raft.ErrCompacted) {
		// The first read took no lock, so a compaction or truncation may have removed the entries after the
		// bounds check. Retry with writers locked out. An error is then real.
		l.mu.Lock()
		defer l.mu.Unlock()
		entries, err = l.read(lo, hi, maxBytes)
	}
	if err != nil {
		return nil, fmt.Errorf("read entries %d to %d: %w", lo, hi, err)
	}
	return entries, nil
}

// read makes one attempt of Entries. It uses the current view: the log's bounds and its segments (Badger
// databases) after the last durable write.
func (l *Log) read(lo, hi raft.Index, maxBytes int) ([]raft.Entry, error) {
	v, release := l.pinView()
	defer release()
	if lo <= v.base && lo <= hi && hi <= v.last+1 {
		return nil, fmt.Errorf("the log holds entries after %d: %w", v.base, raft.ErrCompacted)
	}
	if lo > hi || hi > v.last+1 {
		return nil, fmt.Errorf("the log holds entries after %d up to %d", v.base, v.last)
	}
	r := rangeReader{view: v, next: lo, bytesLeft: maxBytes}
	for r.next < hi && !r.full {
		span, last := v.rangeAt(r.next)
		if err := span.segment.viewRecords(func(txn *badger.Txn) error {
			return r.read(txn, span.segment.sealer, min(hi, last+1))
		}); err != nil {
			return r.entries, err
		}
	}
	return r.entries, nil
}

// rangeReader reads a range of entries that may span several segments.
type rangeReader struct {
	view    *view
	reader  entryReader
	entries []raft.Entry
	// next is the index of the next entry to read.
	next raft.Index
	// bytesLeft is the remainder of the size limit.
	bytesLeft int
	// full is set once an entry didn't fit into bytesLeft.
	full bool
}

// read appends the entries in [r.next, hi) from one segment. It stops early at the size limit.
func (r *rangeReader) read(txn *badger.Txn, s *sealer, hi raft.Index) error {
	it := txn.NewIterator(badger.IteratorOptions{Prefix: []byte{entryKeyPrefix}})
	defer it.Close()
	for it.Seek(entryKey(r.next, 0)); r.next < hi && it.Valid(); it.Next() {
		complete, err := r.view.readItem(&r.reader, s, r.next, it.Item())
		if err != nil {
			return err
		}
		if !complete {
			continue
		}
		r.bytesLeft -= r.reader.entry.SizeBytes()
		if len(r.entries) > 0 && r.bytesLeft < 0 {
			r.full = true
			return nil
		}
		r.entries = append(r.entries, r.reader.entry)
		r.next++
	}
	if r.next < hi {
		return corruptf("entry %d is missing", r.next)
	}
	return nil
}

// readItem passes one record of entry i to the reader, and reports whether the entry is complete, because a
// large entry has several records. It checks a complete entry's term against the view.
func (v *view) readItem(reader *entryReader, s *sealer, i raft.Index, item *badger.Item) (complete bool, err error) {
	at, part, _ := parseEntryKey(item.Key())
	if at != i {
		return false, corruptf("entry %d is missing", i)
	}
	complete, err = reader.addItem(s, i, part, item)
	if err == nil && complete && reader.entry.Term != v.term(i) {
		err = corruptf("entry %d is of term %d and was written in term %d", i, reader.entry.Term, v.term(i))
	}
	return complete, err
}
