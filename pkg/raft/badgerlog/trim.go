package badgerlog

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// Trim frees disk space without writing a snapshot. It removes the older snapshot and
// the log up to the newest one, which then has no fallback if it is corrupt later.
// The files are gone when Trim returns. The log begins after the returned index,
// also if there is an error.
func (l *Log) Trim() (raft.Index, error) {
	err := l.trim()
	l.olderSnapshotBytes.Store(0)
	return l.view.Load().base, err
}

func (l *Log) trim() error {
	if err := l.beginCall(); err != nil {
		return err
	}
	defer l.endCall()
	if !l.snapshotMu.TryLock() {
		return ErrSnapshotRunning
	}
	defer l.snapshotMu.Unlock()
	// Even a trim needs some disk space, because Badger writes a table when it closes a segment (one of the
	// databases that the log is split into).
	if err := l.checkReserve(); err != nil {
		return err
	}
	v := l.view.Load()
	if len(v.snapshots) == 0 {
		return nil
	}
	newest := v.snapshots[len(v.snapshots)-1]
	// The newest snapshot is about to become the only source of the state up to its index, so it must be intact.
	if newest.Index > v.base {
		if _, _, err := verifySnapshot(l.snapshotPath(newest, snapshotSuffix),
			l.identity.ClusterID, l.keyring()); err != nil {
			return fmt.Errorf("verify the snapshot at %d before trimming: %w", newest.Index, err)
		}
	}
	if err := l.trimTo(newest); err != nil {
		return err
	}
	l.removeReplaced()
	if err := l.removeAbandoned(); err != nil {
		l.options.Logger.Warn("old files can't be removed", "error", err)
	}
	return l.maintainSegments()
}

// trimTo moves the log's start (its base) to the newest snapshot, unless Save has installed another.
func (l *Log) trimTo(newest raft.SnapshotMeta) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.failure.get(); err != nil {
		return err
	}
	if l.base.newest().Index != newest.Index {
		return nil
	}
	v := l.view.Load()
	// The newest segment can only be removed once it has a successor. So ask for a new segment if this one holds
	// trimmed entries and has at least a memtable's worth of data.
	holdsTrimmedEntries := v.newest().first <= newest.Index
	if holdsTrimmedEntries && l.active.bytes >= memTableBytes {
		l.needsRotation = true
	}
	v.markObsolete(l.base.at.Index+1, newest.Index)
	if err := l.writeBounds(v, base{at: newest, snapshots: []raft.SnapshotMeta{newest}}, l.head); err != nil {
		return l.failure.set(fmt.Errorf("trim to %d: %w", newest.Index, err))
	}
	return nil
}

// removeOutdatedReceived removes received snapshots from before the base of the log. They can
// no longer be installed or adopted.
func (l *Log) removeOutdatedReceived() error {
	dir := filepath.Join(l.dir, snapshotDirectory)
	names, err := globNames(dir, "*"+receivedSuffix)
	for _, name := range names {
		var meta raft.SnapshotMeta
		// A snapshot's file name starts with <term>-<index>.
		if n, _ := fmt.Sscanf(name, "%d-%d", &meta.Term, &meta.Index); n == 2 && meta.Index < l.view.Load().base {
			err = errors.Join(err, os.RemoveAll(filepath.Join(dir, name)))
		}
	}
	return err
}
