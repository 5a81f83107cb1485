package badgerlog

import (
	"errors"
	"io"
	"os"

	"github.com/conclave-dev/conclave/pkg/raft"
)

// replacementSuffix marks a snapshot file that is about to replace an unreadable one. Open removes such files.
const replacementSuffix = ".new" + tempSuffix

// newestSnapshot returns the newest snapshot's metadata, and the current value of l.installs.
func (l *Log) newestSnapshot() (meta raft.SnapshotMeta, installs uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.base.newest(), l.installs
}

// isSameEntry reports whether two snapshots end at the same entry.
func isSameEntry(a, b raft.SnapshotMeta) bool { return a.Index == b.Index && a.Term == b.Term }

// replaceUnreadable writes the newest snapshot's file again, and fails if that file is intact. A leader can't always
// take a later snapshot instead: the cluster may be idle, or unable to commit until a follower has this one.
func (l *Log) replaceUnreadable(newest raft.SnapshotMeta, installsAtStart uint64, write func(io.Writer) error) error {
	if err := l.failure.get(); err != nil {
		return err
	}
	path := l.snapshotPath(newest, snapshotSuffix)
	if _, _, err := verifySnapshot(path, l.identity.ClusterID, l.keyring()); err == nil {
		return errors.New("its file is intact")
	}
	if _, err := l.writeSnapshot(newest, replacementSuffix, write); err != nil {
		return err
	}
	replacement := l.snapshotPath(newest, replacementSuffix)
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.installs != installsAtStart {
		// A leader's snapshot has replaced the state meanwhile, and its file may have the same name.
		return os.Remove(replacement)
	}
	return moveFile(replacement, path)
}
