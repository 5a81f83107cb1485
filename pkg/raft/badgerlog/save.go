package badgerlog

import (
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// This file writes entries. The log is split into segments, each a Badger database, and only the newest is
// written. Every transaction includes the head record, which holds the log's end and the hard state. The
// watermark is a separate file that repeats that end. Open reports lost entries if the log ends before it.

// Save makes one write durable. It writes the entries, truncation and hard state in one
// synced transaction, and then the watermark. A large write takes several transactions, so a
// crash may leave a prefix of its entries. A write with nothing to store does no I/O. After
// the first error, every call returns that error.
func (l *Log) Save(w *raft.Write) error {
	if err := l.beginCall(); err != nil {
		return err
	}
	defer l.endCall()
	if err := l.failure.get(); err != nil {
		return err
	}
	if !w.NeedsDisk() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.saveLocked(w); err != nil {
		return l.failure.set(fmt.Errorf("save: %w", err))
	}
	return nil
}

// saveLocked checks a write, and saves it according to its kind. The caller holds mu.
func (l *Log) saveLocked(w *raft.Write) error {
	// A large write may need a new segment with larger memtables. That releases mu for a moment.
	if err := l.makeRoomFor(w.Entries); err != nil {
		return err
	}
	if err := l.head.checkHardState(w.HardState); err != nil {
		return err
	}
	if err := l.limitTables(); err != nil {
		return err
	}
	switch {
	case w.Snapshot == nil:
		return l.append(w)
	case w.KeepLog:
		return l.adopt(w) // The snapshot replaces only the other snapshots.
	default:
		return l.install(w) // The snapshot also replaces the log.
	}
}

// append saves a write without a snapshot.
func (l *Log) append(w *raft.Write) error {
	v := l.view.Load()
	lastKept, err := v.appendPosition(w)
	if err != nil {
		return err
	}
	// Lower the watermark first. Otherwise a crash right after the truncation would look like lost entries.
	if err := l.lowerWatermark(lastKept); err != nil {
		return err
	}
	b := l.newBatch()
	defer b.discard()
	firstNew := lastKept.index + 1
	segmentFirst := v.newest().first
	truncatesOlderSegment := firstNew < segmentFirst
	if truncatesOlderSegment {
		// Older segments are never written. Extend the newest segment's range downwards instead, so that it
		// overrides their entries.
		if err := b.set(firstKey, encodeFirstIndex(firstNew)); err != nil {
			return err
		}
		v.markObsolete(firstNew, segmentFirst-1)
	}
	report, chains, err := l.addEntries(b, head{hard: w.HardState, end: lastKept}, w.Entries)
	if err != nil {
		return err
	}
	next := v.withEntries(lastKept.index, w.Entries, chains)
	if truncatesOlderSegment {
		next.ranges = liveRangesFrom(firstNew, v.ranges, v.base)
	}
	// Truncated entries that no new entry has overwritten still have records.
	l.active.obsolete.markObsolete(max(next.last+1, segmentFirst), v.last)
	end := position{index: next.last, term: next.term(next.last), chain: next.chain(next.last)}
	l.head = head{hard: w.HardState, end: end}
	if err := b.set(headKey, l.head.encode()); err != nil {
		return err
	}
	// Use this transaction to delete some obsolete records too.
	if err := b.sweep(l.active.obsolete, int(b.count)); err != nil {
		return err
	}
	sync, err := l.commit(b)
	if err != nil {
		return err
	}
	report.Sync += sync
	// Raise the watermark only after the sync, so that it never gets ahead of the durable log.
	if err := l.raiseWatermark(); err != nil {
		return err
	}
	l.active.bytes += int64(report.Bytes)
	if l.isActiveSegmentFull() {
		l.needsRotation = true
	}
	l.publish(next)
	// The segment's size has just crossed a multiple of the table size. Badger writes a table about this often,
	// and maintenance may page it out.
	if l.active.bytes%l.active.dbOptions.BaseTableSize < int64(report.Bytes) {
		l.scheduleMaintenance()
	}
	l.stats.recordSave(report)
	l.options.OnSave(report)
	return nil
}

// appendPosition returns the entry that w's entries follow: the log's last, or the last that survives w's
// truncation. It fails if the entries don't continue from there.
func (v *view) appendPosition(w *raft.Write) (position, error) {
	index := v.last
	if w.TruncateFrom != 0 {
		index = w.TruncateFrom - 1
	}
	if err := v.checkAppend(index, w.Entries); err != nil {
		return position{}, err
	}
	return position{index: index, term: v.term(index), chain: v.chain(index)}, nil
}

// isActiveSegmentFull reports whether the newest segment has reached its size limit.
func (l *Log) isActiveSegmentFull() bool {
	if l.active.small && l.active.bytes >= smallSegmentBytes {
		return true
	}
	return l.active.bytes >= l.options.segmentBytes
}

// checkHardState returns an error if next lowers the term, or changes a vote within a term (section 5.2 of the
// Raft paper).
func (h head) checkHardState(next raft.HardState) error {
	old := h.hard
	changesVote := next.Term == old.Term && old.Vote != raft.NoMember && next.Vote != old.Vote
	if next.Term < old.Term || changesVote {
		return fmt.Errorf("term %d with vote %s can't follow term %d with vote %s", next.Term, next.Vote, old.Term, old.Vote)
	}
	return nil
}

// checkAppend returns an error unless keep is within the log and entries continue from it, with consecutive
// indexes and terms that never decrease.
func (v *view) checkAppend(keep raft.Index, entries []raft.Entry) error {
	if keep < v.base || keep > v.last {
		return fmt.Errorf("truncation after entry %d of a log that holds entries after %d up to %d", keep, v.base, v.last)
	}
	last, term := keep, v.term(keep)
	for i := range entries {
		e := &entries[i]
		if e.Index != last+1 || e.Term < term {
			return fmt.Errorf("entry %d of term %d can't follow entry %d of term %d", e.Index, e.Term, last, term)
		}
		last, term = e.Index, e.Term
	}
	return nil
}

// addEntries adds the entries' records to the batch, and returns each entry's chain hash. Whenever the batch is
// full, addEntries commits it with h advanced to the last complete entry, and continues in a new transaction. A
// partly written entry lies past that head, so Open ignores it after a crash.
func (l *Log) addEntries(b *batch, h head, entries []raft.Entry) (report SaveReport, chains []uint64, err error) {
	report.Entries = len(entries)
	chains = make([]uint64, 0, len(entries))
	var records []record
	for i := range entries {
		e := &entries[i]
		data, err := entryData(e)
		if err != nil {
			return report, nil, err
		}
		if len(data) > EntryBytesMax {
			return report, nil, fmt.Errorf("entry %d has %d bytes; the limit is %d", e.Index, len(data), EntryBytesMax)
		}
		records = appendRecords(records[:0], e, data, h.end.chain)
		// If the overwritten entry had more parts, delete the surplus. A record without a value is a deletion.
		oldParts := l.active.obsolete.replace(e.Index, len(records))
		for part := len(records); part < oldParts; part++ {
			records = append(records, record{key: entryKey(e.Index, part)})
		}
		for _, r := range records {
			// Every transaction ends with the head record, so two records must fit: this one and the head.
			if !b.fits(2, len(r.key)+len(r.value)+maxHeadRecordBytes) {
				syncTime, err := l.commitPartial(b, h)
				if err != nil {
					return report, nil, err
				}
				report.Sync += syncTime
			}
			if err := b.put(r); err != nil {
				return report, nil, err
			}
			report.Bytes += len(r.key) + len(r.value)
		}
		h.end = position{index: e.Index, term: e.Term, chain: l.hasher.extend(h.end.chain, e, data)}
		chains = append(chains, h.end.chain)
	}
	return report, chains, nil
}

// commitPartial commits the batch with h as its head, and resets b to a new transaction.
func (l *Log) commitPartial(b *batch, h head) (syncTime time.Duration, err error) {
	// The commit index must not point to entries that a later transaction has yet to write.
	h.hard.Commit = min(h.hard.Commit, h.end.index)
	if err := b.set(headKey, h.encode()); err != nil {
		return 0, err
	}
	if syncTime, err = l.commit(b); err == nil {
		*b = *l.newBatch()
	}
	return syncTime, err
}
