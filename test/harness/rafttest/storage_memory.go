package rafttest

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"slices"
	"sync"

	"github.com/conclave-dev/conclave/pkg/raft"
)

var (
	// ErrCrashed is the error of every call on a storage whose disk crashed.
	ErrCrashed = errors.New("rafttest: the disk crashed")
	// ErrDamagedEntry is the error of reading an entry that Damage has corrupted.
	ErrDamagedEntry = errors.New("rafttest: the entry is damaged")
	// ErrNoSnapshot is the error of opening a snapshot when there is none.
	ErrNoSnapshot = errors.New("rafttest: there is no snapshot")
)

// MemoryDisk is an in-memory StorageDisk. Its storages validate writes as strictly as the real ones. SetFaults,
// SetLazy and Damage inject faults. It is safe for concurrent use and starts no goroutine.
type MemoryDisk struct {
	mu sync.Mutex
	// current is the content that an open storage sees.
	current memoryLog
	// durable is the content that survives a crash. It differs from current only after SetLazy(true).
	durable memoryLog
	// backup is the content that Keep saved for Forget.
	backup memoryLog
	lazy   bool
	faults StorageFaults
	open   *memoryStorage
}

// NewMemoryDisk returns an empty disk.
func NewMemoryDisk() *MemoryDisk { return &MemoryDisk{} }

// Open implements StorageDisk. It fails if the log has a corrupt entry, or another storage is open.
func (d *MemoryDisk) Open() (OpenedStorage, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.open != nil {
		return OpenedStorage{}, errors.New("rafttest: the disk is in use")
	}
	for _, e := range d.current.entries {
		if e.damaged {
			return OpenedStorage{}, fmt.Errorf("entry %d: %w", e.Index, ErrDamagedEntry)
		}
	}
	d.current.received = nil
	s := &memoryStorage{disk: d}
	d.open = s
	return OpenedStorage{Storage: s, State: d.current.state(), Close: s.close}, nil
}

// Crash implements StorageDisk.
func (d *MemoryDisk) Crash() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.open != nil {
		d.open.closedErr = ErrCrashed
		d.open = nil
	}
	d.current = d.durable
	return nil
}

// memoryLog is the content of a disk. Its with methods return a modified copy, which may share memory with the
// original.
type memoryLog struct {
	hard raft.HardState
	// base describes the last compacted entry.
	base raft.SnapshotMeta
	// entries is the log after base.
	entries   []memoryEntry
	snapshots []memorySnapshot
	// received holds the latest snapshots from a leader, which a write may install.
	received []memorySnapshot
	// faulty is set if the log has lost entries. It once reached watermark.
	faulty    bool
	watermark raft.LogPosition
	// installs counts the snapshots that were installed or adopted.
	installs uint64
}

type memoryEntry struct {
	raft.Entry
	// chain is the hash of the log up to this entry.
	chain   uint64
	damaged bool
}

type memorySnapshot struct {
	meta raft.SnapshotMeta
	data []byte
}

func (l *memoryLog) last() raft.Index { return l.base.Index + raft.Index(len(l.entries)) }

// at returns the term and chain hash at an index from the base to the end.
func (l *memoryLog) at(i raft.Index) (raft.Term, uint64) {
	if i == l.base.Index {
		return l.base.Term, l.base.ChainHash
	}
	e := l.entries[i-l.base.Index-1]
	return e.Term, e.chain
}

func (l *memoryLog) end() raft.LogPosition {
	term, _ := l.at(l.last())
	return raft.LogPosition{Index: l.last(), Term: term}
}

// withFaultyUpdated returns the log with faulty cleared if it has reached the watermark again.
func (l memoryLog) withFaultyUpdated() memoryLog {
	if l.faulty && l.end().UpToDate(l.watermark) {
		l.faulty = false
		l.watermark = raft.LogPosition{}
	}
	return l
}

func (l *memoryLog) newest() (s memorySnapshot, ok bool) {
	if len(l.snapshots) == 0 {
		return s, false
	}
	return l.snapshots[len(l.snapshots)-1], true
}

func (l *memoryLog) state() raft.State {
	s := raft.State{
		HardState: l.hard,
		Base:      l.base.Index,
		Last:      l.last(),
		Terms:     []raft.TermRun{{Term: l.base.Term, First: l.base.Index}},
		Faulty:    l.faulty,
		Watermark: l.watermark,
	}
	if newest, ok := l.newest(); ok {
		s.Snapshot = newest.meta
	}
	if l.base.Index > 0 {
		s.Memberships = append(s.Memberships, raft.MembershipAt{Index: l.base.MembershipIndex, Membership: l.base.Membership})
	}
	for _, e := range l.entries {
		if e.Term != s.Terms[len(s.Terms)-1].Term {
			s.Terms = append(s.Terms, raft.TermRun{Term: e.Term, First: e.Index})
		}
		if e.Kind == raft.EntryMembership {
			s.Memberships = append(s.Memberships, raft.MembershipAt{Index: e.Index, Membership: *e.Membership})
		}
	}
	return s
}

// withWrite returns the log after a write, or an error if the write is invalid.
func (l memoryLog) withWrite(w *raft.Write) (memoryLog, error) {
	old, hard := l.hard, w.HardState
	revokesVote := hard.Term == old.Term && old.Vote != raft.NoMember && hard.Vote != old.Vote
	if hard.Term < old.Term || revokesVote {
		return l, fmt.Errorf("term %d with vote %s after term %d with vote %s", hard.Term, hard.Vote, old.Term, old.Vote)
	}
	l.hard = hard
	if w.Snapshot != nil {
		return l.withInstalledSnapshot(w)
	}
	keep := l.last()
	if w.TruncateFrom != 0 {
		keep = w.TruncateFrom - 1
	}
	if keep < l.base.Index || keep > l.last() {
		return l, fmt.Errorf("truncation behind entry %d of a log that holds entries after %d up to %d",
			keep, l.base.Index, l.last())
	}
	if keep < l.last() {
		// Clip, so that appending doesn't overwrite the entries of other copies.
		l.entries = slices.Clip(l.entries[:keep-l.base.Index])
	}
	for _, e := range w.Entries {
		term, chain := l.at(l.last())
		if e.Index != l.last()+1 || e.Term < term {
			return l, fmt.Errorf("entry %d of term %d after entry %d of term %d", e.Index, e.Term, l.last(), term)
		}
		l.entries = append(l.entries, memoryEntry{Entry: e, chain: chainHash(chain, &e)})
	}
	return l.withFaultyUpdated(), nil
}

// withInstalledSnapshot returns the log after a write that installs a received snapshot.
func (l memoryLog) withInstalledSnapshot(w *raft.Write) (memoryLog, error) {
	n := slices.IndexFunc(l.received, func(s memorySnapshot) bool {
		return s.meta.Index == w.Snapshot.Index && s.meta.Term == w.Snapshot.Term
	})
	if n < 0 || w.TruncateFrom != 0 || len(w.Entries) > 0 {
		return l, fmt.Errorf("the snapshot at %d was not received, or doesn't come alone", w.Snapshot.Index)
	}
	meta := l.received[n].meta
	var rest []memoryEntry
	if w.KeepLog {
		if meta.Index < l.base.Index || meta.Index > l.last() {
			return l, fmt.Errorf("a snapshot at %d can't be adopted by a log from %d to %d", meta.Index, l.base.Index, l.last())
		}
		if term, chain := l.at(meta.Index); term != meta.Term || chain != meta.ChainHash {
			return l, fmt.Errorf("the snapshot at %d of term %d is of another log", meta.Index, meta.Term)
		}
		rest = slices.Clone(l.entries[meta.Index-l.base.Index:])
	}
	l.base = meta
	l.snapshots = []memorySnapshot{l.received[n]}
	l.entries = rest
	l.installs++
	return l.withFaultyUpdated(), nil
}

// withSnapshot returns the log with a new local snapshot, compacted up to the previous snapshot.
func (l memoryLog) withSnapshot(s memorySnapshot) memoryLog {
	if older, ok := l.newest(); ok {
		l.entries = slices.Clone(l.entries[older.meta.Index-l.base.Index:])
		l.base = older.meta
		l.snapshots = []memorySnapshot{older, s}
	} else {
		l.snapshots = []memorySnapshot{s}
	}
	return l
}

// chainHash extends a chain hash by one entry. It need not match the real storage's hash function.
func chainHash(chain uint64, e *raft.Entry) uint64 {
	h := fnv.New64a()
	for _, v := range []uint64{
		chain, uint64(e.Index), uint64(e.Term), uint64(e.Kind), e.TimeMillis, e.ElapsedMillis,
		uint64(e.Origin.Member), e.Origin.Boot, e.Origin.Sequence, e.Origin.Answered,
	} {
		_, _ = h.Write(binary.BigEndian.AppendUint64(nil, v))
	}
	_, _ = h.Write(e.Data)
	if e.Membership != nil {
		_, _ = fmt.Fprintf(h, "%+v", *e.Membership)
	}
	return h.Sum64()
}

// memoryStorage is one storage on a MemoryDisk.
type memoryStorage struct {
	disk *MemoryDisk
	// closedErr is set after a close or crash, and fails all later reads and writes.
	closedErr error
	// saveErr is set after a failed Save, and fails all later saves.
	saveErr      error
	snapshotting bool
}

var errMemoryClosed = errors.New("rafttest: the storage is closed")

func (s *memoryStorage) close() error {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if s.closedErr == nil {
		s.closedErr = errMemoryClosed
		s.disk.open = nil
		s.disk.durable = s.disk.current
	}
	return nil
}

// withLog calls f with the disk's content under the lock, unless the storage is closed or has crashed.
func (s *memoryStorage) withLog(f func(l *memoryLog) error) error {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if s.closedErr != nil {
		return s.closedErr
	}
	if err := f(&s.disk.current); err != nil {
		return err
	}
	if !s.disk.lazy {
		s.disk.durable = s.disk.current
	}
	return nil
}

func (s *memoryStorage) Save(w *raft.Write) error {
	faults, err := s.beginSave()
	if err != nil || !w.NeedsDisk() {
		return err
	}
	err = injectFault(faults.BeforeSave, w)
	if err == nil {
		err = s.withLog(func(l *memoryLog) error {
			next, err := l.withWrite(w)
			if err == nil {
				*l = next
			}
			return err
		})
	}
	if err == nil {
		err = injectFault(faults.AfterSave, w)
	}
	if err != nil {
		s.disk.mu.Lock()
		defer s.disk.mu.Unlock()
		s.saveErr = fmt.Errorf("save: %w", err)
		return s.saveErr
	}
	return nil
}

// beginSave returns the faults to inject, and an error if the storage can no longer save.
func (s *memoryStorage) beginSave() (StorageFaults, error) {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	if s.closedErr != nil {
		return StorageFaults{}, s.closedErr
	}
	return s.disk.faults, s.saveErr
}

func (s *memoryStorage) Entries(lo, hi raft.Index, maxBytes int) (entries []raft.Entry, err error) {
	err = s.withLog(func(l *memoryLog) error {
		if lo <= l.base.Index && lo <= hi && hi <= l.last()+1 {
			return fmt.Errorf("entries %d to %d of a log that holds those after %d: %w", lo, hi, l.base.Index, raft.ErrCompacted)
		}
		if lo > hi || hi > l.last()+1 {
			return fmt.Errorf("entries %d to %d of a log that holds those after %d up to %d", lo, hi, l.base.Index, l.last())
		}
		size := 0
		for _, e := range l.entries[lo-l.base.Index-1 : hi-l.base.Index-1] {
			size += e.SizeBytes()
			if e.Index > lo && size > maxBytes {
				return nil
			}
			if e.damaged {
				return fmt.Errorf("entry %d: %w", e.Index, ErrDamagedEntry)
			}
			entries = append(entries, e.Entry)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return entries, nil
}

// ChainHash implements raft.ChainReader.
func (s *memoryStorage) ChainHash(index raft.Index) (uint64, bool) {
	s.disk.mu.Lock()
	defer s.disk.mu.Unlock()
	l := &s.disk.current
	if index < l.base.Index || index > l.last() {
		return 0, false
	}
	_, chain := l.at(index)
	return chain, true
}

func (s *memoryStorage) SaveSnapshot(
	meta raft.SnapshotMeta, write func(io.Writer) error,
) (first raft.Index, err error) {
	faults, err := s.beginSave()
	if err != nil {
		return 0, err
	}
	var installsBefore uint64
	err = s.withLog(func(l *memoryLog) error {
		newest, _ := l.newest()
		if s.snapshotting || meta.Index <= newest.meta.Index || meta.Index > l.last() {
			return fmt.Errorf("a snapshot at %d of a log from %d to %d, another running: %t",
				meta.Index, newest.meta.Index, l.last(), s.snapshotting)
		}
		term, chain := l.at(meta.Index)
		if term != meta.Term {
			return fmt.Errorf("a snapshot at %d of term %d, where the log has term %d", meta.Index, meta.Term, term)
		}
		meta.ChainHash = chain
		installsBefore = l.installs
		s.snapshotting = true
		return nil
	})
	if err != nil {
		return 0, err
	}
	var data bytes.Buffer
	err = write(&data)
	if err == nil {
		err = injectFault(faults.BeforeSnapshotCounts, &meta)
	}
	storeErr := s.withLog(func(l *memoryLog) error {
		s.snapshotting = false
		// Drop this snapshot if a received snapshot was installed while it was being written.
		if err == nil && l.installs == installsBefore {
			*l = l.withSnapshot(memorySnapshot{meta, data.Bytes()})
		}
		first = l.base.Index + 1
		return nil
	})
	return first, errors.Join(err, storeErr)
}

// Trim removes the older snapshot and the log up to the newest.
func (s *memoryStorage) Trim() (base raft.Index, err error) {
	err = s.withLog(func(l *memoryLog) error {
		if newest, ok := l.newest(); ok {
			l.entries = slices.Clone(l.entries[newest.meta.Index-l.base.Index:])
			l.base = newest.meta
			l.snapshots = []memorySnapshot{newest}
		}
		base = l.base.Index
		return nil
	})
	return base, err
}

func (s *memoryStorage) OpenSnapshot() (meta raft.SnapshotMeta, r io.ReadCloser, err error) {
	err = s.withLog(func(l *memoryLog) error {
		newest, ok := l.newest()
		if !ok {
			return ErrNoSnapshot
		}
		meta = newest.meta
		r = io.NopCloser(bytes.NewReader(newest.data))
		return nil
	})
	return meta, r, err
}

func (s *memoryStorage) ReceiveSnapshot(ctx context.Context, meta raft.SnapshotMeta, r io.Reader) error {
	data, err := io.ReadAll(r)
	if err := errors.Join(context.Cause(ctx), err); err != nil {
		return err
	}
	return s.withLog(func(l *memoryLog) error {
		// Keep the last four, as badgerlog does.
		lastThree := l.received[max(0, len(l.received)-3):]
		l.received = append(slices.Clip(lastThree), memorySnapshot{meta: meta, data: data})
		return nil
	})
}
