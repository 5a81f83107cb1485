package badgerlog

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/conclave-dev/conclave/pkg/raft"
)

const (
	// recoveryBuilding is the subdirectory in which Recover builds the new data directory.
	recoveryBuilding = "recovery.building"
	// recoveryReady is that subdirectory's name once it is complete.
	recoveryReady = "recovery.ready"
	// preRecoveryPrefix, followed by the old cluster's ID, names the subdirectory that keeps the old files.
	preRecoveryPrefix = "before-recovery-"
	// movingSuffix ends that name until all old files have been moved.
	movingSuffix = ".moving"
	// recoverBatchBytes is how much of the log is copied at a time.
	recoverBatchBytes = 4 << 20
)

// Recover turns the directory of a stopped member into the directory of a new member of
// another cluster. The new log holds the old entries, followed by those that final returns.
// These must have the term passed to final, which is above every term that the member knew.
// The old files move to before-recovery-<old cluster> and stay until an operator removes
// them.
//
// The directory is unchanged until the whole new log is durable. It then has no identity for
// a moment; if the process dies there, repeat the call. Recover returns ErrDiskFull if there
// is no space for both logs. It fails while another process uses the directory.
func Recover(
	ctx context.Context, dir string, to Identity, options Options, final func(raft.State, raft.Term) []raft.Entry,
) error {
	if err := to.Validate(); err != nil {
		return err
	}
	old, err := ReadIdentity(dir)
	if err != nil {
		// An interrupted swap leaves no identity, but a complete new directory. In that case, finish the swap.
		ready, readyErr := ReadIdentity(filepath.Join(dir, recoveryReady))
		if readyErr != nil || ready.ClusterID != to.ClusterID || ready.Name != to.Name {
			return err
		}
		return lockAndSwap(dir, Identity{}, 0)
	}
	if old.ClusterID == to.ClusterID || old.Member == to.Member {
		return fmt.Errorf("data directory %s is of member %s of cluster %s: a recovery makes another member of another cluster",
			dir, old.Member, old.ClusterID)
	}
	// The swap renames a directory to this name. Check it now, because a swap that fails there can't be undone.
	oldFilesDir := filepath.Join(dir, preRecoveryPrefix+old.ClusterID)
	if _, err := os.Lstat(oldFilesDir); err == nil {
		return fmt.Errorf("%s is in the way: it is from an earlier recovery; move it elsewhere", oldFilesDir)
	}
	options.ForRecovery = true
	from, err := Open(dir, options)
	if err != nil {
		return err
	}
	if err := from.rebuild(ctx, to, final); err != nil {
		return errors.Join(fmt.Errorf("recover %s: %w", dir, err), from.Close())
	}
	if err := from.Close(); err != nil {
		return err
	}
	// Open raises the directory's start count, and puts it into the upper 32 bits of the boot number.
	// Close has released the lock, so lockAndSwap uses that count to detect an Open by another process.
	return lockAndSwap(dir, old, from.boot>>32)
}

// rebuild builds the new data directory in recoveryBuilding, and renames it to recoveryReady.
func (l *Log) rebuild(ctx context.Context, identity Identity, final func(raft.State, raft.Term) []raft.Entry) error {
	building := filepath.Join(l.dir, recoveryBuilding)
	ready := filepath.Join(l.dir, recoveryReady)
	if err := errors.Join(os.RemoveAll(building), os.RemoveAll(ready)); err != nil {
		return err
	}
	if err := Format(building, identity); err != nil {
		return err
	}
	options := l.options
	// These apply only to the old log.
	options.ClusterID = ""
	options.OnFailure = nil
	options.OnSave = nil
	to, err := Open(building, options)
	if err != nil {
		return err
	}
	if err = to.copyFrom(ctx, l); err == nil {
		// Choose a term above every term that the member knew, including the term of entries that its disk has lost.
		term := max(l.state.HardState.Term, l.view.Load().term(l.state.Last), l.state.Watermark.Term) + 1
		err = to.Save(&raft.Write{
			HardState:        raft.HardState{Term: term, Vote: identity.Member, Commit: l.state.HardState.Commit},
			HardStateChanged: true, Entries: final(l.state, term),
		})
	}
	if err = errors.Join(err, to.Close()); err != nil {
		return err
	}
	return moveFile(building, ready)
}

// copyFrom copies the newest snapshot of another log, and all entries after it.
func (l *Log) copyFrom(ctx context.Context, from *Log) error {
	// Don't copy the vote: the old member cast it.
	hard := raft.HardState{Term: from.state.HardState.Term}
	next := from.state.Base + 1
	meta, snapshot, err := from.OpenSnapshot()
	switch {
	case errors.Is(err, ErrNoSnapshot):
	case err != nil:
		return err
	default:
		err := errors.Join(l.ReceiveSnapshot(ctx, meta, snapshot), snapshot.Close())
		if err == nil {
			err = l.Save(&raft.Write{HardState: hard, HardStateChanged: true, Snapshot: &meta})
		}
		if err != nil {
			return fmt.Errorf("copy the snapshot at %d: %w", meta.Index, err)
		}
		next = meta.Index + 1
	}
	for next <= from.state.Last {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if l.Space() == raft.SpaceFull { // Badger crashes on a full disk.
			return fmt.Errorf("copy the entries from %d on: %w", next, ErrDiskFull)
		}
		entries, err := from.Entries(next, from.state.Last+1, recoverBatchBytes)
		if err != nil {
			return err
		}
		if err := l.Save(&raft.Write{HardState: hard, HardStateChanged: true, Entries: entries}); err != nil {
			return fmt.Errorf("copy the entries from %d on: %w", next, err)
		}
		next += raft.Index(len(entries))
	}
	return nil
}

// lockAndSwap locks dir and replaces the old files with the recovered ones. It fails if the start count differs
// from startsAtCopy, because another process has then opened the log since it was copied. A zero old identity
// resumes an interrupted swap. That needs no check, because a directory without an identity can't be opened.
func lockAndSwap(dir string, old Identity, startsAtCopy uint64) error {
	lock, err := lockDirectory(dir)
	if err != nil {
		return err
	}
	defer lock.Close()
	if old != (Identity{}) {
		current, err := readStarts(filepath.Join(dir, startsFile))
		// A corrupt counter reads as 0. It hides no start, because no member can start with it.
		if err != nil && !errors.Is(err, ErrDamaged) {
			return err
		}
		if current != startsAtCopy {
			return fmt.Errorf("data directory %s was used by another process meanwhile: recover it again", dir)
		}
	}
	if err := swap(dir, old.ClusterID); err != nil {
		return fmt.Errorf("put the recovered log of %s in place: %w; the same command goes on from here", dir, err)
	}
	return nil
}

// swap moves the old files out and the new files in. The old identity leaves first and the new identity arrives
// last, so a mix of files can never be opened. With an empty oldCluster, swap resumes an interrupted call and
// skips the finished steps.
func swap(dir, oldCluster string) error {
	ready := filepath.Join(dir, recoveryReady)
	unfinishedDirs, err := globNames(dir, preRecoveryPrefix+"*"+movingSuffix)
	if err != nil {
		return err
	}
	if oldCluster != "" {
		name := preRecoveryPrefix + oldCluster + movingSuffix
		if len(unfinishedDirs) > 1 || (len(unfinishedDirs) == 1 && unfinishedDirs[0] != name) {
			return fmt.Errorf("%s is in the way: it is from another recovery", unfinishedDirs[0])
		}
		oldFilesDir := filepath.Join(dir, name)
		if err := makeDirectory(oldFilesDir); err != nil {
			return err
		}
		if err := moveAcross(dir, oldFilesDir, identityFile); err != nil {
			return err
		}
		unfinishedDirs = []string{name}
	}
	// Dropping movingSuffix records that all old files are out. A resumed swap then skips this loop, and can't
	// mistake new files for old ones.
	for _, name := range unfinishedDirs {
		oldFilesDir := filepath.Join(dir, name)
		// The empty name exempts no file.
		if err := moveDataFiles(dir, oldFilesDir, ""); err != nil {
			return err
		}
		if err := moveFile(oldFilesDir, strings.TrimSuffix(oldFilesDir, movingSuffix)); err != nil {
			return err
		}
	}
	if err := moveDataFiles(ready, dir, identityFile); err != nil {
		return err
	}
	if err := moveAcross(ready, dir, identityFile); err != nil {
		return err
	}
	return errors.Join(os.RemoveAll(ready), syncDirectory(dir))
}

// removeRecovery removes the working directories of a recovery that was interrupted before or after its swap. A
// data directory that has an identity doesn't need them.
func (l *Log) removeRecovery() error {
	// Open read the identity before it took the lock, so another process may have begun a swap in between.
	if current, err := ReadIdentity(l.dir); err != nil || current != l.identity {
		return errors.Join(errors.New("the directory was recovered meanwhile: start again"), err)
	}
	return errors.Join(os.RemoveAll(filepath.Join(l.dir, recoveryBuilding)),
		os.RemoveAll(filepath.Join(l.dir, recoveryReady)))
}

// moveDataFiles moves a data directory's own files, apart from except, to another directory on the same disk.
func moveDataFiles(from, to, except string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, e := range entries {
		name := e.Name()
		switch {
		case name == except:
			continue
		case name == identityFile, name == startsFile, name == watermarkName, name == logDirectory, name == snapshotDirectory,
			strings.HasPrefix(name, asidePrefix):
			if err := moveAcross(from, to, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// moveAcross moves a file or directory from one directory to another, durably.
func moveAcross(from, to, name string) error {
	if err := os.Rename(filepath.Join(from, name), filepath.Join(to, name)); err != nil {
		return err
	}
	return errors.Join(syncDirectory(to), syncDirectory(from))
}

// Recovering returns the node's name if a Recover was interrupted in the directory after it
// removed the old identity. For any other directory, it returns ReadIdentity's error.
func Recovering(dir string) (name string, err error) {
	_, err = ReadIdentity(dir)
	if err == nil {
		return "", fmt.Errorf("data directory %s has an identity", dir)
	}
	ready, readyErr := ReadIdentity(filepath.Join(dir, recoveryReady))
	if readyErr != nil {
		return "", err
	}
	return ready.Name, nil
}
