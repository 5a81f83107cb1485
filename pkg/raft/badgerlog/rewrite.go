package badgerlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// Rewrite marks the start of a rewrite, which replaces every segment and snapshot.
type Rewrite struct {
	// segment is the first segment that the rewrite keeps.
	segment int
}

// BeginRewrite begins a new segment. The caller then commits an entry, saves a snapshot
// that includes it, and has Trim called. That removes all earlier segments and snapshots.
// Each step is an ordinary operation of the log, so a crash between them loses nothing.
func (l *Log) BeginRewrite() (Rewrite, error) {
	if err := l.enter(); err != nil {
		return Rewrite{}, err
	}
	defer l.leave()
	l.mu.Lock()
	r := Rewrite{segment: l.number + 1}
	l.long = true
	l.mu.Unlock()
	if err := l.tendSegments(); err != nil {
		return Rewrite{}, fmt.Errorf("begin a segment: %w", err)
	}
	return r, nil
}

// Rewritten returns nil if the disk holds no segment from before the rewrite, and no
// snapshot file from before the given index. Otherwise it names a file that remains.
func (l *Log) Rewritten(r Rewrite, snapshot raft.Index) error {
	var s survey
	for _, name := range s.list(filepath.Join(l.dir, logDirectory)) {
		if number, ok := leadingNumber(name); ok && number < r.segment {
			return errors.New(filepath.Join(logDirectory, name) + " remains")
		}
	}
	for _, name := range s.list(filepath.Join(l.dir, snapshotDirectory)) {
		var meta raft.SnapshotMeta
		if n, _ := fmt.Sscanf(name, "%d-%d", &meta.Term, &meta.Index); n == 2 && meta.Index < snapshot {
			return errors.New(filepath.Join(snapshotDirectory, name) + " remains")
		}
	}
	return errors.Join(s.err, l.syncRemovals())
}

// Forgot returns nil if no segment may hold an entry up to index, and no snapshot file is
// from before it. Otherwise it names a file that a rewrite would remove. It needs no record
// of earlier rewrites, because each segment knows the lowest index that it ever took.
func (l *Log) Forgot(index raft.Index) error {
	if err := l.enter(); err != nil {
		return err
	}
	defer l.leave()
	oldest := l.view.Load().pieces[0]
	r := Rewrite{segment: oldest.number}
	if oldest.first <= index {
		r.segment++
	}
	return l.Rewritten(r, index)
}

// Leftovers lists the directories that hold earlier logs: damaged ones, and those from
// before a recovery. It also lists the fork backups. No rewrite removes their values.
func (l *Log) Leftovers() (names []string, err error) {
	var s survey
	for _, name := range s.list(l.dir) {
		if strings.HasPrefix(name, asidePrefix) || strings.HasPrefix(name, beforePrefix) || IsForkBackup(name) {
			names = append(names, name)
		}
	}
	return names, s.err
}

// removeAbandoned removes the segments and snapshots whose removal failed earlier. The
// caller holds l.snapshotting.
func (l *Log) removeAbandoned() error {
	l.tending.Lock()
	defer l.tending.Unlock()
	l.mu.Lock()
	oldest := l.segments[0].number
	l.mu.Unlock()
	var s survey
	var err error
	for _, name := range s.list(filepath.Join(l.dir, logDirectory)) {
		if number, ok := leadingNumber(name); ok && number < oldest {
			err = errors.Join(err, removeSegmentFiles(filepath.Join(l.dir, logDirectory, name)))
		}
	}
	for _, name := range s.list(filepath.Join(l.dir, snapshotDirectory)) {
		if strings.HasSuffix(name, snapshotSuffix+temporary) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(l.dir, snapshotDirectory, name)))
		}
	}
	return errors.Join(err, s.err)
}

// syncRemovals makes the removal of segments and snapshots durable.
func (l *Log) syncRemovals() error {
	return errors.Join(syncDirectory(filepath.Join(l.dir, logDirectory)), syncDirectory(filepath.Join(l.dir, snapshotDirectory)))
}

// leadingNumber returns the number of a segment, also of one that is being removed.
func leadingNumber(name string) (number int, ok bool) {
	n, _ := fmt.Sscanf(name, "%d", &number)
	return number, n == 1
}
