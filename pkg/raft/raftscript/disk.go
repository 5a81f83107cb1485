package raftscript

import (
	"fmt"
	"hash/fnv"
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// disk is a node's simulated storage, which survives a crash.
type disk struct {
	hardState raft.HardState
	// base describes the last compacted entry.
	base raft.SnapshotMeta
	// entries is the log after base.
	entries []raft.Entry
	// snapshot describes the newest snapshot.
	snapshot raft.SnapshotMeta
	// value is the content of that snapshot. The state machine is a single string, the register.
	value string
	// tampered is set if the snapshot was taken from a state that a script had corrupted.
	tampered bool
	// receivedValue is the register's value in the last snapshot that a leader sent.
	receivedValue string
	// faulty is set if the disk has lost entries that it had saved. watermark is where its log ended before the
	// loss.
	faulty    bool
	watermark raft.LogPosition
	// backup is the copy of the disk that the keep command made.
	backup *disk
	// space is the level of free space.
	space raft.Space
}

// save makes a Write durable. A faulty disk has recovered once its log reaches the watermark.
func (d *disk) save(w *raft.Write) {
	d.hardState = w.HardState
	if w.Snapshot != nil {
		d.installSnapshot(w)
	} else {
		if w.TruncateFrom != 0 {
			d.entries = slices.Clip(d.entries[:w.TruncateFrom-1-d.base.Index])
		}
		d.entries = append(d.entries, w.Entries...)
	}
	addsToLog := len(w.Entries) > 0 || w.Snapshot != nil
	if d.faulty && addsToLog && d.end().UpToDate(d.watermark) {
		d.faulty = false
		d.watermark = raft.LogPosition{}
	}
}

// installSnapshot replaces the log with the snapshot that a leader sent. With w.KeepLog, the later entries stay.
func (d *disk) installSnapshot(w *raft.Write) {
	var rest []raft.Entry
	if w.KeepLog {
		rest = slices.Clone(d.entries[w.Snapshot.Index-d.base.Index:])
	}
	d.base = *w.Snapshot
	d.snapshot = *w.Snapshot
	d.value = d.receivedValue
	d.tampered = false
	d.entries = rest
}

// saveSnapshot stores a snapshot of the node's own state and compacts the log up to base.
func (d *disk) saveSnapshot(meta, base raft.SnapshotMeta, value string, tampered bool) {
	d.tampered = tampered
	d.entries = slices.Clone(d.entries[base.Index-d.base.Index:])
	d.base = base
	d.snapshot = meta
	d.value = value
}

func (d *disk) last() raft.Index { return d.base.Index + raft.Index(len(d.entries)) }

// end returns the position of the last entry.
func (d *disk) end() raft.LogPosition {
	if len(d.entries) == 0 {
		return raft.LogPosition{Index: d.base.Index, Term: d.base.Term}
	}
	e := d.entries[len(d.entries)-1]
	return raft.LogPosition{Index: e.Index, Term: e.Term}
}

// replaceLog simulates data loss by replacing the log and the snapshot with the log and the snapshot of rest. The hard
// state survives. The disk becomes faulty if the new log is less up to date than the old one. If the disk is faulty
// already, the comparison is with its log before the first loss, which ended at watermark.
func (d *disk) replaceLog(rest disk) {
	oldEnd := d.end()
	if d.faulty {
		oldEnd = d.watermark
	}
	rest.hardState = d.hardState
	rest.backup = d.backup
	rest.space = d.space
	*d = rest
	d.faulty = !d.end().UpToDate(oldEnd)
	if d.faulty {
		d.watermark = oldEnd
	}
}

// Entries implements raft.LogReader.
func (d *disk) Entries(lo, hi raft.Index, maxBytes int) ([]raft.Entry, error) {
	if lo <= d.base.Index || hi > d.last()+1 || lo >= hi {
		return nil, fmt.Errorf("entries [%d,%d) of a log (%d,%d]", lo, hi, d.base.Index, d.last())
	}
	entries, size := d.entries[lo-1-d.base.Index:hi-1-d.base.Index], 0
	for i := range entries {
		size += entries[i].SizeBytes()
		if i > 0 && size > maxBytes {
			return entries[:i], nil
		}
	}
	return entries, nil
}

// ChainHash implements raft.ChainReader.
func (d *disk) ChainHash(index raft.Index) (uint64, bool) {
	if index < d.base.Index || index > d.last() {
		return 0, false
	}
	chain := d.base.ChainHash
	for _, e := range d.entries[:index-d.base.Index] {
		hash := fnv.New64a()
		fmt.Fprintf(hash, "%d %d %d %s", chain, e.Term, e.Kind, e.Data)
		chain = hash.Sum64()
	}
	return chain, true
}

// state returns the raft.State that a node starts from.
func (d *disk) state() raft.State {
	s := raft.State{
		HardState: d.hardState, Snapshot: d.snapshot, Base: d.base.Index, Last: d.last(),
		Terms:  []raft.TermRun{{Term: d.base.Term, First: d.base.Index}},
		Faulty: d.faulty, Watermark: d.watermark,
	}
	if d.base.Index > 0 {
		s.Memberships = append(s.Memberships, raft.MembershipAt{Index: d.base.MembershipIndex, Membership: d.base.Membership})
	}
	for _, e := range d.entries {
		if e.Term != s.Terms[len(s.Terms)-1].Term {
			s.Terms = append(s.Terms, raft.TermRun{Term: e.Term, First: e.Index})
		}
		if e.Kind == raft.EntryMembership {
			s.Memberships = append(s.Memberships, raft.MembershipAt{Index: e.Index, Membership: *e.Membership})
		}
	}
	return s
}
