package config

import (
	"fmt"
	"sync/atomic"
)

// MemoryOptions fit a Store to its member's memory. They are local: a Store
// checks them before it proposes a write, and Apply never does. The zero value
// adds no limit to those of Apply.
type MemoryOptions struct {
	// MaxStateBytes bounds View.StateBytes. A write that could exceed it fails
	// with ErrMemoryFull. Deletes, settings and access changes are never refused for it.
	MaxStateBytes int64
	// MaxKeptBytes bounds View.KeptBytes. At the limit, a write with a new idempotency key
	// fails with ErrIdempotencyFull. From feature level 5, a namespace may fill only three
	// quarters of what the others leave of it, or of Apply's 256 MiB if that is less.
	MaxKeptBytes int64
	// MaxCachedSchemaBytes bounds the documents of compiled schemas in the cache.
	// The default is 4 MiB.
	MaxCachedSchemaBytes int64
	// Reserve grants memory to validate, patch and render large values.
	Reserve Reserve
}

// StateBytes returns the bytes of keys, releases, history, schemas, kept answers, access
// documents and authors, as their limits count them.
func (v *View) StateBytes() int64 {
	return v.LiveBytes + v.HistoryBytes + v.SchemaBytes + v.KeptBytes + v.AccessBytes + v.AuthorBytes
}

// admission refuses writes that the member's memory can't hold.
type admission struct {
	MemoryOptions
	// pending is the growth of admitted writes that have not returned yet.
	pending  atomic.Int64
	refusals atomic.Uint64
	answers  pendingAnswers
}

// MemoryRefusals counts the writes that MemoryOptions have refused.
func (s *Store) MemoryRefusals() uint64 { return s.memory.refusals.Load() }

// writeOverheadBytes is what a write adds beside its key and value.
const writeOverheadBytes = entryOverheadBytes + changeOverheadBytes + revisionOverheadBytes

// growthOf estimates how much a command adds to the state.
func growthOf(command []byte) int64 {
	row := &commands[command[0]]
	return int64(len(command)) + writeOverheadBytes + row.layouts[command[1]-1].growth
}

// admit checks that the state has room for growth beside other admitted writes.
// After a nil error the caller must call done.
func (a *admission) admit(v *View, growth int64) error {
	if a.check(v, a.pending.Add(growth)) == nil {
		return nil
	}
	a.done(growth)
	a.refusals.Add(1)
	if err := a.check(v, growth); err != nil {
		return err
	}
	return fmt.Errorf("%w: concurrent writes may need the rest of this member's memory; retry", ErrOverloaded)
}

// check returns ErrMemoryFull if the state has no room for growth.
func (a *admission) check(v *View, growth int64) error {
	// Quota and pruning stop the growth of keys and history by themselves.
	room := max(v.Settings.QuotaBytes-v.LiveBytes, 0) + max(v.Settings.HistoryBytes-v.HistoryBytes, 0)
	if a.MaxStateBytes == 0 || v.StateBytes()+min(growth, room) <= a.MaxStateBytes {
		return nil
	}
	return fmt.Errorf("%w: the store takes %d MiB (keys %d MiB, history %d MiB), and this member's memory limit allows %d MiB; "+
		"deleted values count until historyBytes prunes them",
		ErrMemoryFull, v.StateBytes()>>20, v.LiveBytes>>20, v.HistoryBytes>>20, a.MaxStateBytes>>20)
}

func (a *admission) done(growth int64) { a.pending.Add(-growth) }
