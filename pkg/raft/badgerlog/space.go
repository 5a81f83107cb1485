package badgerlog

import (
	"errors"
	"fmt"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// ErrDiskFull means that a snapshot was refused because the remaining space is reserved for
// the log. The caller may retry later.
var ErrDiskFull = errors.New("the disk is full but for what is kept for the log")

const (
	// spaceReserveBytes is what Badger may still write after the last write that
	// was let through: it flushes up to three tables in memory, and merges those
	// of the first level, at most 32, with the second into new files before it removes
	// the old ones, and tables of other levels beside. Those of the first have up to one
	// and a half of memTableBytes. An older segment flushes one when it is closed. Badger dies
	// when the disk is full in the middle of that, so it must never be. Term, vote and
	// no-op of an election, some hundred bytes, come out of it as well.
	spaceReserveBytes = 35*(memTableBytes*3/2) + 8*memTableBytes
	// spaceMarginBytes is what lies between the two marks, beside a snapshot.
	spaceMarginBytes = 64 << 20
	// spaceSlack divides a mark: so much more must be free before what the mark
	// had stopped goes on, or it would stop again at the next write.
	spaceSlack = 16
)

// Space returns the level of free disk space. The disk is full below SpaceReserveBytes. It
// is low below the sum of that reserve, SpaceMarginBytes and the size of the newest
// snapshot; that leaves space for a snapshot, which lets the log be compacted. Space costs
// one system call. Unless the disk is full, it also allocates the space for Badger's newest
// table.
func (l *Log) Space() raft.Space {
	free, err := l.options.freeBytes(l.dir)
	if err != nil {
		// The disk is there, since it was opened: what was true remains true.
		if !isMissing(l.dir) { // CheckDirectory reports that.
			l.options.Logger.Warn("can't read the free disk space", "directory", l.dir, "error", err)
		}
		return raft.Space(l.space.Load())
	}
	full := l.options.SpaceReserveBytes
	// What is already written of the next snapshot needs no room any more.
	next := max(l.snapshotBytes.Load()-l.writtenBytes.Load(), 0)
	low := full + l.options.SpaceMarginBytes + next
	l.headroom.Store(free - low)
	// Trim can make room for it, so the older snapshot need not stop writes.
	low -= min(next, l.olderBytes.Load())
	last := raft.Space(l.space.Load())
	if last == raft.SpaceFull {
		full += full / spaceSlack
	}
	if last != raft.SpacePlenty {
		low += low / spaceSlack
	}
	now := raft.SpacePlenty
	switch {
	case free < full:
		now = raft.SpaceFull
	case free < low:
		now = raft.SpaceLow
	}
	l.space.Store(uint32(now))
	if now != raft.SpaceFull {
		if err := l.view.Load().newest().wal.takeRoom(); err != nil {
			l.options.Logger.Warn("can't preallocate disk space for a table", "directory", l.dir, "error", err)
		}
	}
	return now
}

// Headroom returns how far the free space was above the low mark at the last call of
// Space, without what Trim would free. It is tight if the log may use that up while a
// snapshot is written.
func (l *Log) Headroom() (bytes int64, tight bool) {
	bytes = l.headroom.Load()
	return bytes, bytes < l.snapshotBytes.Load()+l.options.SpaceMarginBytes
}

// checkFloor returns ErrDiskFull if there is no room even for work that frees space.
// That work may use half of the reserve, or a disk that the log has filled would stay
// full. The other half holds Badger's flushes and a merge of one segment.
func (l *Log) checkFloor() error {
	floor := l.options.SpaceReserveBytes / 2
	if free, err := l.options.freeBytes(l.dir); err == nil && free < floor {
		return fmt.Errorf("%w: %s has %d MiB free and must keep %d MiB; enlarge the volume or remove other files from it",
			ErrDiskFull, l.dir, free>>20, floor>>20)
	}
	return nil
}

// spaceCheckChunks is after how many chunks of a snapshot the room is looked at.
const spaceCheckChunks = 16

// mayGoOn tells why a snapshot that is being written must be given up, after a
// number of chunks.
func (l *Log) mayGoOn(chunks uint32) error {
	select {
	case <-l.closing:
		return ErrClosed
	default:
	}
	if chunks%spaceCheckChunks == 0 {
		return l.checkFloor()
	}
	return nil
}
