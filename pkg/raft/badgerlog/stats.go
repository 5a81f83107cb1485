package badgerlog

import (
	"path/filepath"
	"sync"
	"time"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// Stats holds a log's sizes and counters. The counters start at Open.
type Stats struct {
	// Saves, Entries and Bytes count what Save wrote, and SyncTime is the time that it
	// waited for the disk. Options.OnSave reports each Save separately.
	Saves    uint64
	Entries  uint64
	Bytes    uint64
	SyncTime time.Duration
	// First and Last bound the log; it is empty when Last is First - 1.
	First raft.Index
	Last  raft.Index
	// Dead is the number of obsolete entries: entries outside these bounds whose records aren't deleted yet.
	Dead uint64
	// LogBytes is the disk space that the segments occupy.
	LogBytes int64
	// SnapshotIndex is the index of the newest snapshot, 0 if there is no snapshot.
	SnapshotIndex raft.Index
	// SnapshotsBytes is the disk space that all snapshot files occupy.
	SnapshotsBytes int64
	// Snapshots counts the snapshots that this member took.
	Snapshots uint64
	// SnapshotTime is how long the last of them took.
	SnapshotTime time.Duration
	// SnapshotBytes is the size of its file.
	SnapshotBytes int64
	// Received counts the snapshots that came from a leader.
	Received uint64
}

// Stats reads the counters and the sizes of the files.
func (l *Log) Stats() (Stats, error) {
	if err := l.beginCall(); err != nil {
		return Stats{}, err
	}
	defer l.endCall()
	s := l.stats.read()
	v, release := l.pinView()
	defer release()
	s.First = v.base + 1
	s.Last = v.last
	if n := len(v.snapshots); n > 0 {
		s.SnapshotIndex = v.snapshots[n-1].Index
	}
	s.Dead = l.obsoleteCount.Load()
	for _, span := range v.ranges {
		bytes, err := diskBytes(span.segment.dir)
		if err != nil {
			return s, err
		}
		s.LogBytes += bytes
	}
	var err error
	s.SnapshotsBytes, err = diskBytes(filepath.Join(l.dir, snapshotDirectory))
	return s, err
}

// counters accumulates the fields of Stats that record saves and snapshots.
type counters struct {
	mu sync.Mutex
	s  Stats
}

func (c *counters) read() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.s
}

func (c *counters) recordSave(r SaveReport) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.s.Saves++
	c.s.Entries += uint64(r.Entries)
	c.s.Bytes += uint64(r.Bytes)
	c.s.SyncTime += r.Sync
}

func (c *counters) recordSnapshot(took time.Duration, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.s.Snapshots++
	c.s.SnapshotTime = took
	c.s.SnapshotBytes = bytes
}

func (c *counters) recordReceived() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.s.Received++
}
