package badgerlog

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/conclave-dev/conclave/internal/trust/diskkey"
	"github.com/conclave-dev/conclave/pkg/raft"
)

// A fork backup holds the state of a forked member: a member whose committed log differs from the cluster's (see
// raft.ParkForked). The file has the layout of a snapshot with empty metadata, so it is checksummed and
// encrypted in the same way.

const (
	// A fork backup is named fork-<time>-<tag>.fork, and is in the data directory.
	forkPrefix     = "fork-"
	forkSuffix     = ".fork"
	forkTimeLayout = "20060102T150405.000Z"
	forkPattern    = forkPrefix + "*-*" + forkSuffix
	// maxForkBackups is the number of fork backups to keep. A further backup replaces the oldest.
	maxForkBackups = 3
)

// ForkBackup is a file with the saved state of a forked member.
type ForkBackup struct {
	// Path starts with the data directory.
	Path string
	// Tag is the tag that SaveForkBackup was given.
	Tag string
}

// ForkBackups lists the fork backups, oldest first.
func (l *Log) ForkBackups() []ForkBackup {
	names, _ := globNames(l.dir, forkPattern) // Only a malformed pattern gives an error.
	var backups []ForkBackup
	for _, name := range names {
		_, rest, _ := strings.Cut(strings.TrimPrefix(name, forkPrefix), "-")
		backups = append(backups, ForkBackup{Path: filepath.Join(l.dir, name), Tag: strings.TrimSuffix(rest, forkSuffix)})
	}
	return backups
}

// SaveForkBackup stores the output of write durably, and returns the file's path. The tag identifies
// the state, and becomes part of the file's name. A state is saved only once, so a member that keeps
// restarting doesn't push out other backups.
func (l *Log) SaveForkBackup(tag string, write func(io.Writer) error) (path string, err error) {
	if err := l.beginCall(); err != nil {
		return "", err
	}
	defer l.endCall()
	l.forkMu.Lock()
	defer l.forkMu.Unlock()
	older := l.ForkBackups()
	if i := slices.IndexFunc(older, func(b ForkBackup) bool { return b.Tag == tag }); i >= 0 {
		// The earlier attempt may have ended before the file's name was durable.
		return older[i].Path, syncDirectory(l.dir)
	}
	path = filepath.Join(l.dir, forkPrefix+time.Now().UTC().Format(forkTimeLayout)+"-"+tag+forkSuffix)
	if err := l.writeForkBackup(path, write); err != nil {
		return "", fmt.Errorf("write %s: %w", path, err)
	}
	surplus := max(len(older)+1-maxForkBackups, 0)
	for _, backup := range older[:surplus] {
		l.logRemovalError(os.Remove(backup.Path))
	}
	return path, nil
}

// writeForkBackup creates or replaces a fork backup in one step. The caller holds forkMu.
func (l *Log) writeForkBackup(path string, write func(io.Writer) error) error {
	// Open removes temporary files from the snapshots' directory, so a crash leaves nothing behind.
	unfinished := filepath.Join(l.dir, snapshotDirectory, "fork"+tempSuffix)
	w, err := createSnapshot(unfinished, l.identity.ClusterID, l.keyring(), raft.SnapshotMeta{}, l.checkSnapshotAbort)
	if err != nil {
		return err
	}
	defer w.abandon()
	if err := write(w); err != nil {
		return err
	}
	if _, err := w.finish(); err != nil {
		return err
	}
	return moveFile(unfinished, path)
}

// ResealForkBackups encrypts every fork backup with the current encryption key, the first of Options.Keys or
// SetKeys, unless it already is.
func (l *Log) ResealForkBackups() error {
	if err := l.beginCall(); err != nil {
		return err
	}
	defer l.endCall()
	if len(l.keyring()) == 0 {
		return nil
	}
	l.forkMu.Lock()
	defer l.forkMu.Unlock()
	for _, backup := range l.ForkBackups() {
		if err := l.resealForkBackup(backup.Path); err != nil {
			return fmt.Errorf("encrypt %s with the first key: %w; delete the file if it isn't needed", backup.Path, err)
		}
	}
	return nil
}

func (l *Log) resealForkBackup(path string) error {
	keys := l.keyring()
	old, err := openForkBackup(path, keys)
	if err != nil {
		return err
	}
	defer old.file.Close()
	if old.sealer.fingerprint() == keys[0].Fingerprint() {
		return nil
	}
	return l.writeForkBackup(path, func(w io.Writer) error {
		_, err := io.Copy(w, old)
		return err
	})
}

// IsForkBackup reports whether a path has the name of a fork backup.
func IsForkBackup(path string) bool {
	matches, _ := filepath.Match(forkPattern, filepath.Base(path)) // Only a malformed pattern gives an error.
	return matches
}

// CopyForkBackup writes the verified and decrypted content of a fork backup to w. It takes no lock, so
// it works while the member runs. The error wraps ErrKeyMissing if keys lack the file's key.
func CopyForkBackup(w io.Writer, path string, keys []diskkey.Key) error {
	r, err := openForkBackup(path, keys)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, r)
	return errors.Join(err, r.Close())
}

// openForkBackup opens a fork backup of any cluster, because a recovery changes the cluster's ID.
func openForkBackup(path string, keys keyring) (*snapshotReader, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	header, err := readSnapshotHeader(file)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return openSnapshot(path, header.clusterID, keys)
}
