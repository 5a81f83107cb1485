package rafttest

import (
	"fmt"
	"slices"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// StorageFaults are hooks that inject faults into a MemoryDisk's storage. Each may be nil,
// may block to simulate a hung disk, and may crash the disk. None is called while the disk
// is locked.
type StorageFaults struct {
	// BeforeSave runs before a write is stored. An error prevents the write.
	BeforeSave func(*raft.Write) error
	// AfterSave runs after a write is stored. An error is returned to the caller, although
	// the write is durable.
	AfterSave func(*raft.Write) error
	// BeforeSnapshotCounts runs when a snapshot is completely written, but not yet
	// referenced. An error discards it.
	BeforeSnapshotCounts func(*raft.SnapshotMeta) error
}

func injectFault[T any](fault func(T) error, arg T) error {
	if fault == nil {
		return nil
	}
	return fault(arg)
}

// SetFaults replaces the faults, for every call that begins from now on.
func (d *MemoryDisk) SetFaults(f StorageFaults) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults = f
}

// FailSave returns a fault that lets n writes pass and fails all later ones.
func FailSave(n int, err error) func(*raft.Write) error {
	return func(*raft.Write) error {
		n--
		if n < 0 {
			return err
		}
		return nil
	}
}

// StallSave returns a fault that blocks until release is called. Call release only once. If the disk crashes
// meanwhile, the write is not stored.
func StallSave() (fault func(*raft.Write) error, release func()) {
	released := make(chan struct{})
	return func(*raft.Write) error {
		<-released
		return nil
	}, func() { close(released) }
}

// SetLazy makes the disk acknowledge writes that aren't durable. A crash then loses
// everything since the last Sync, or since the disk became lazy. Turning it off syncs the
// disk.
func (d *MemoryDisk) SetLazy(lazy bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.lazy = lazy
	if !lazy {
		d.durable = d.current
	}
}

// Sync makes everything durable that was written to a lazy disk.
func (d *MemoryDisk) Sync() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.durable = d.current
}

// Damage corrupts an entry. Opening the disk and reading the entry fail until the entry is truncated or
// compacted.
func (d *MemoryDisk) Damage(i raft.Index) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if i <= d.current.base.Index || i > d.current.last() {
		return fmt.Errorf("rafttest: there is no entry %d to be damaged", i)
	}
	for _, l := range []*memoryLog{&d.current, &d.durable} {
		if i > l.base.Index && i <= l.last() {
			l.entries[i-l.base.Index-1].damaged = true
		}
	}
	return nil
}

// Keep implements ForgetfulDisk.
func (d *MemoryDisk) Keep() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.backup = d.durable
	return nil
}

// Forget implements ForgetfulDisk. The storage that is open crashes.
func (d *MemoryDisk) Forget() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.replaceLog(d.backup)
	return nil
}

// LoseFrom removes the log from index i on, as a failing disk would. The entry at i must not be compacted. An
// open storage crashes.
func (d *MemoryDisk) LoseFrom(i raft.Index) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	l := d.durable
	if i <= l.base.Index || i > l.last() {
		return fmt.Errorf("rafttest: there is no entry %d to be lost", i)
	}
	l.entries = slices.Clone(l.entries[:i-l.base.Index-1])
	l.snapshots = slices.DeleteFunc(slices.Clone(l.snapshots), func(s memorySnapshot) bool { return s.meta.Index >= i })
	d.replaceLog(l)
	return nil
}

// replaceLog simulates data loss by replacing the durable log with rest. The hard state survives, and the
// watermark records how far the log once reached.
func (d *MemoryDisk) replaceLog(rest memoryLog) {
	oldEnd := d.durable.end()
	if d.durable.faulty {
		oldEnd = d.durable.watermark
	}
	rest.hard = d.durable.hard
	rest.faulty = true
	rest.watermark = oldEnd
	rest.received = nil
	d.durable = rest.withFaultyUpdated()
	d.current = d.durable
	if d.open != nil {
		d.open.closedErr = ErrCrashed
		d.open = nil
	}
}
