package badgerlog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// tempSuffix marks a file or directory that is being written or removed. Its content is never relied on.
	tempSuffix = ".tmp"
	lockFile   = "LOCK"
)

// lockDirectory takes an exclusive lock on dir. The lock is released when the returned file is closed or the
// process dies.
func lockDirectory(dir string) (*os.File, error) {
	path := filepath.Join(dir, lockFile)
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("data directory %s must be writable by user ID %d: %w", dir, os.Getuid(), err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		defer f.Close()
		if !errors.Is(err, unix.EWOULDBLOCK) {
			return nil, fmt.Errorf("lock data directory %s: %w", dir, err)
		}
		holder := "another process"
		if data, err := io.ReadAll(io.LimitReader(f, 20)); err == nil && len(data) > 0 {
			holder = "process " + strings.TrimSpace(string(data))
		}
		return nil, fmt.Errorf("data directory %s is in use by %s", dir, holder)
	}
	// The PID only serves the error message above. The lock doesn't depend on it, so errors are ignored.
	if err := f.Truncate(0); err == nil {
		_, _ = f.WriteAt(strconv.AppendInt(nil, int64(os.Getpid()), 10), 0)
	}
	return f, nil
}

// replaceFile writes data to path atomically and durably. A crash leaves either the old content or all of data.
func replaceFile(path string, data []byte) error {
	f, err := os.OpenFile(path+tempSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(data)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil {
		return err
	}
	return moveFile(path+tempSuffix, path)
}

// moveFile renames a synced file within its directory, durably.
func moveFile(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	return syncDirectory(filepath.Dir(to))
}

// truncateStepBytes is the size of each step of truncateGradually. The kernel frees that much in 4 ms.
const truncateStepBytes = 8 << 20

// truncateGradually shrinks a large file in steps, before its removal. Freeing all blocks at once would stall
// the log, because no other file on the disk can be synced meanwhile.
func truncateGradually(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	for size := info.Size() - truncateStepBytes; size > 0; size -= truncateStepBytes {
		if err := os.Truncate(path, size); err != nil {
			return err
		}
	}
	return nil
}

// syncDirectory makes the names in dir durable.
func syncDirectory(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// makeDirectory creates a directory unless it exists, and then syncs its parent. The parent must exist.
func makeDirectory(path string) error {
	err := os.Mkdir(path, 0o700)
	if errors.Is(err, os.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return syncDirectory(filepath.Dir(path))
}

// readAtMost reads a whole file that must not exceed limit bytes.
func readAtMost(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	data, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(data)) > limit {
		err = fmt.Errorf("it is longer than %d bytes", limit)
	}
	return data, err
}

// globNames returns the sorted names in dir that match pattern. Unlike filepath.Glob, it doesn't interpret
// wildcards in dir itself.
func globNames(dir, pattern string) ([]string, error) { return fs.Glob(os.DirFS(dir), pattern) }

// diskBytes returns the disk space that the files in dir occupy. Holes in sparse files don't count.
func diskBytes(dir string) (int64, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return 0, err
	}
	var sum int64
	for _, e := range entries {
		var st unix.Stat_t
		err := unix.Stat(filepath.Join(dir, e.Name()), &st)
		if errors.Is(err, unix.ENOENT) {
			continue // Removed since the directory was read.
		}
		if err != nil {
			return 0, fmt.Errorf("size of %s: %w", filepath.Join(dir, e.Name()), err)
		}
		// Blocks counts units of 512 bytes, whatever the file system's block size.
		sum += st.Blocks * 512
	}
	return sum, nil
}
