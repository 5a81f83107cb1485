package badgerlog

import (
	"fmt"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// Save makes one write durable. It writes the entries, truncation and hard state in one
// synced transaction, and then the watermark. A large write takes several transactions, so a
// crash may leave a prefix of its entries. A write with nothing to store does no I/O. After
// the first error, every call returns that error.
func (l *Log) Save(w *raft.Write) error {
	if err := l.enter(); err != nil {
		return err
	}
	defer l.leave()
	if err := l.failure.get(); err != nil {
		return err
	}
	if !w.NeedsDisk() {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.makeRoomFor(w.Entries)
	if err == nil {
		err = l.head.accepts(w.HardState)
	}
	switch {
	case err != nil:
	case w.Snapshot != nil && w.KeepLog:
		err = l.adopt(w)
	case w.Snapshot != nil:
		err = l.install(w)
	default:
		err = l.append(w)
	}
	if err != nil {
		return l.failure.set(fmt.Errorf("save: %w", err))
	}
	return nil
}

// append saves a write without a snapshot.
func (l *Log) append(w *raft.Write) error {
	v := l.view.Load()
	keep := position{index: v.last}
	if w.TruncateFrom != 0 {
		keep.index = w.TruncateFrom - 1
	}
	err := v.accepts(keep.index, w.Entries)
	if err != nil {
		return err
	}
	keep.term = v.term(keep.index)
	keep.chain = v.chain(keep.index)
	if err := l.lowerWatermark(keep); err != nil {
		return err
	}
	b := l.newBatch()
	defer b.discard()
	first := v.newest().first
	if keep.index+1 < first {
		// From here on the newest segment speaks for entries that older ones hold.
		if err := b.set(firstKey, encodeFirst(keep.index+1)); err != nil {
			return err
		}
		v.bury(keep.index+1, first-1)
	}
	report, chains, err := l.addEntries(b, head{hard: w.HardState, end: keep}, w.Entries)
	if err != nil {
		return err
	}
	next := v.appended(keep.index, w.Entries, chains)
	if keep.index+1 < first {
		next.pieces = speakingFrom(keep.index+1, v.pieces, v.base)
	}
	l.graves.bury(max(next.last+1, first), v.last)
	end := position{index: next.last, term: next.term(next.last), chain: next.chain(next.last)}
	l.head = head{hard: w.HardState, end: end}
	if err := b.set(headKey, l.head.encode()); err != nil {
		return err
	}
	if err := b.sweep(l.graves, int(b.count)); err != nil {
		return err
	}
	sync, err := l.commit(b)
	if err != nil {
		return err
	}
	report.Sync += sync
	if err := l.raiseWatermark(); err != nil {
		return err
	}
	l.bytes += int64(report.Bytes)
	l.long = l.long || l.bytes >= l.options.segmentBytes || l.small && l.bytes >= smallSegmentBytes
	l.publish(next)
	if l.bytes%l.dbOptions.BaseTableSize < int64(report.Bytes) { // Badger writes a table about this often.
		l.tendSoon()
	}
	l.stats.saved(report)
	l.options.OnSave(report)
	return nil
}

// accepts tells whether a hard state may follow: terms only grow, and a vote is
// given once in each (section 5.2).
func (h head) accepts(next raft.HardState) error {
	old := h.hard
	if next.Term < old.Term || next.Term == old.Term && old.Vote != raft.NoMember && next.Vote != old.Vote {
		return fmt.Errorf("term %d with vote %s can't follow term %d with vote %s", next.Term, next.Vote, old.Term, old.Vote)
	}
	return nil
}

// accepts tells whether entries may follow what remains of the log when it is
// cut behind keep.
func (v *view) accepts(keep raft.Index, entries []raft.Entry) error {
	if keep < v.base || keep > v.last {
		return fmt.Errorf("truncation behind entry %d of a log that holds entries after %d up to %d", keep, v.base, v.last)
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

// addEntries puts the records of entries into the batch, and returns the chain hash
// of each. What the batch has no room for goes into another one: then the
// first becomes durable with the given head, moved to the last entry that is whole. The
// rest of an entry that isn't is dead until its last record has come.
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
			return report, nil, fmt.Errorf("entry %d has %d bytes, the most is %d", e.Index, len(data), EntryBytesMax)
		}
		records = appendRecords(records[:0], e, data, h.end.chain)
		// What this entry replaces may have had more parts.
		old := l.graves.replace(e.Index, len(records))
		for part := len(records); part < old; part++ {
			records = append(records, record{key: entryKey(e.Index, part)})
		}
		for _, r := range records {
			if !b.fits(2, len(r.key)+len(r.value)+headRecordMax) {
				sync, err := l.turnOver(b, h)
				if err != nil {
					return report, nil, err
				}
				report.Sync += sync
			}
			if err := b.put(r); err != nil {
				return report, nil, err
			}
			report.Bytes += len(r.key) + len(r.value)
		}
		h.end = position{index: e.Index, term: e.Term, chain: l.chain.extend(h.end.chain, e, data)}
		chains = append(chains, h.end.chain)
	}
	return report, chains, nil
}

// turnOver makes a batch durable with a head, and begins another.
func (l *Log) turnOver(b *batch, h head) (sync time.Duration, err error) {
	h.hard.Commit = min(h.hard.Commit, h.end.index)
	if err := b.set(headKey, h.encode()); err != nil {
		return 0, err
	}
	if sync, err = l.commit(b); err == nil {
		*b = *l.newBatch()
	}
	return sync, err
}
