package node

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/conclave-dev/conclave/internal/backup"
	"github.com/conclave-dev/conclave/internal/node/member/disk"
	"github.com/conclave-dev/conclave/pkg/raft/badgerlog"
)

// forkTagFormat is the tag of a fork backup: the state's revision, the revision of its last purge, and
// the first bytes of its hash.
const forkTagFormat = "r%d-p%d-%x"

// saveFork saves this member's state as a fork backup on its volume. A member is forked if its committed log
// contradicts the leader's, so its state may hold writes that the cluster lacks.
func (n *node) saveFork() error {
	n.backups.applying.Lock()
	snapshot := n.state.Snapshot()
	n.backups.applying.Unlock()
	view := snapshot.View()
	tag := fmt.Sprintf(forkTagFormat, view.Revision, view.Purged.Revision, view.Hash[:4])
	path, err := n.log.SaveForkBackup(tag, func(w io.Writer) error {
		return backup.Write(w, n.backupHeader(view), snapshot)
	})
	if err != nil {
		return err
	}
	n.options.Logger.Warn("the forked state is saved; to recover its writes, see node fork-backup --help",
		"file", path, "revision", view.Revision)
	return nil
}

// forkBackupPaths returns the paths of the fork backups, oldest first.
func (n *node) forkBackupPaths() []string {
	var paths []string
	for _, file := range n.log.ForkBackups() {
		paths = append(paths, file.Path)
	}
	return paths
}

// ExportForkBackup writes a fork backup to w as an ordinary, unencrypted backup. keyFile is empty for a
// node without encryption.
func ExportForkBackup(w io.Writer, path, keyFile string) error {
	if err := checkForkBackupName(path); err != nil {
		return err
	}
	keys, err := disk.ReadKeys(keyFile)
	if err != nil {
		return err
	}
	err = badgerlog.CopyForkBackup(w, path, keys)
	if errors.Is(err, badgerlog.ErrKeyMissing) {
		return fmt.Errorf("%w; pass the node's key file as --encryption-key-file", err)
	}
	return err
}

// DeleteForkBackup deletes a fork backup, and refuses any other file.
func DeleteForkBackup(path string) error {
	if err := checkForkBackupName(path); err != nil {
		return err
	}
	return os.Remove(path)
}

func checkForkBackupName(path string) error {
	if !badgerlog.IsForkBackup(path) {
		return fmt.Errorf("%s is not a fork backup; use a path that conclave status shows, which ends in .fork", path)
	}
	return nil
}
