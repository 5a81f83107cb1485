package badgerlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// Rewrite marks the start of a rewrite, which replaces every snapshot and every segment (one of the Badger
// databases that the log is split into). That removes old data from the disk, such as purged values or files
// that a former key encrypted.
type Rewrite struct {
	// segment is the first segment that the rewrite keeps.
	segment int
}

// BeginRewrite begins a new segment. The caller then commits an entry, saves a snapshot
// that includes it, and has Trim called. That removes all earlier segments and snapshots.
// Each step is an ordinary operation of the log, so a crash between them loses nothing.
func (l *Log) BeginRewrite() (Rewrite, error) {
	if err := l.beginCall(); err != nil {
		return Rewrite{}, err
	}
	defer l.endCall()
	l.mu.Lock()
	r := Rewrite{segment: l.active.number + 1}
	l.needsRotation = true
	l.mu.Unlock()
	if err := l.maintainSegments(); err != nil {
		return Rewrite{}, fmt.Errorf("begin a segment: %w", err)
	}
	return r, nil
}

// Rewritten returns nil if the disk holds no segment from before the rewrite, and no
// snapshot file from before the given index. Otherwise it names a file that remains.
func (l *Log) Rewritten(r Rewrite, snapshot raft.Index) error {
	// keyScan serves here only to list directories. It keeps a failure in s.err.
	var s keyScan
	for _, name := range s.list(filepath.Join(l.dir, logDirectory)) {
		if number, ok := parseSegmentNumber(name); ok && number < r.segment {
			return errors.New(filepath.Join(logDirectory, name) + " remains")
		}
	}
	for _, name := range s.list(filepath.Join(l.dir, snapshotDirectory)) {
		var meta raft.SnapshotMeta
		// A snapshot's file name starts with <term>-<index>.
		if n, _ := fmt.Sscanf(name, "%d-%d", &meta.Term, &meta.Index); n == 2 && meta.Index < snapshot {
			return errors.New(filepath.Join(snapshotDirectory, name) + " remains")
		}
	}
	return errors.Join(s.err, l.syncRemovals())
}

// Forgot checks that the data up to index is gone from the disk. It returns nil if no segment may hold an entry
// up to index, and no snapshot file is older than index. Otherwise the error names a file that a rewrite would
// remove. It needs no record of earlier rewrites, because each segment stores the lowest index that it ever
// covered.
func (l *Log) Forgot(index raft.Index) error {
	if err := l.beginCall(); err != nil {
		return err
	}
	defer l.endCall()
	oldest := l.view.Load().ranges[0]
	r := Rewrite{segment: oldest.segment.number}
	if oldest.first <= index {
		// The oldest live segment may hold such an entry, so it must go too.
		r.segment++
	}
	return l.Rewritten(r, index)
}

// Leftovers lists the directories that hold earlier logs: corrupt ones, and those from
// before a recovery. It also lists the fork backups. No rewrite removes their values.
func (l *Log) Leftovers() (names []string, err error) {
	var s keyScan
	for _, name := range s.list(l.dir) {
		if strings.HasPrefix(name, asidePrefix) || strings.HasPrefix(name, preRecoveryPrefix) || IsForkBackup(name) {
			names = append(names, name)
		}
	}
	return names, s.err
}

// removeAbandoned removes the segments and snapshots whose removal failed earlier. The
// caller holds l.snapshotMu.
func (l *Log) removeAbandoned() error {
	l.maintenanceMu.Lock()
	defer l.maintenanceMu.Unlock()
	l.mu.Lock()
	oldest := l.segments[0].number
	l.mu.Unlock()
	var s keyScan
	var err error
	for _, name := range s.list(filepath.Join(l.dir, logDirectory)) {
		if number, ok := parseSegmentNumber(name); ok && number < oldest {
			err = errors.Join(err, removeSegmentFiles(filepath.Join(l.dir, logDirectory, name)))
		}
	}
	for _, name := range s.list(filepath.Join(l.dir, snapshotDirectory)) {
		if strings.HasSuffix(name, snapshotSuffix+tempSuffix) {
			err = errors.Join(err, os.RemoveAll(filepath.Join(l.dir, snapshotDirectory, name)))
		}
	}
	return errors.Join(err, s.err)
}

// syncRemovals makes the removal of segments and snapshots durable.
func (l *Log) syncRemovals() error {
	return errors.Join(syncDirectory(filepath.Join(l.dir, logDirectory)),
		syncDirectory(filepath.Join(l.dir, snapshotDirectory)))
}

// parseSegmentNumber returns the number in a segment's directory name, which may end with tempSuffix.
func parseSegmentNumber(name string) (number int, ok bool) {
	n, _ := fmt.Sscanf(name, "%d", &number)
	return number, n == 1
}
