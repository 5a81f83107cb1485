package agent

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"

	"github.com/conclave-dev/conclave/internal/system/atomicfile"
)

const (
	anyMode       fs.FileMode = 0
	defaultMode   fs.FileMode = 0o640
	directoryMode fs.FileMode = 0o755
)

// A destination is the file of --to or the directory of --to-dir.
type destination interface {
	// path returns the resolved path, which replaces {} in commands after a change.
	path() string
	// hasContent reports whether a reader of the path gets exactly this content.
	hasContent(c *content) bool
	// replace writes the content under a hidden name, calls check with that path unless check is nil, calls
	// beforePublish, and makes the content visible atomically. If a callback fails, the visible content stays
	// unchanged.
	replace(c *content, check func(path string) error, beforePublish func() error) error
	// ensureMode applies --mode to content that the destination already has.
	ensureMode(c *content) error
	// removeStaged removes the staged files that a killed agent left. It ignores errors; replace reports an
	// unusable directory.
	removeStaged()
	// pendingMarker returns the path of a file that exists from before a change until --on-change has succeeded.
	// An agent that is killed in between finds the content up to date at its next start. Only the marker then
	// tells it that the program still has to be notified.
	pendingMarker() string
}

// newDestination returns the destination of --to or --to-dir, or nil if the document becomes the program's
// variables.
func newDestination(o Options) (destination, error) {
	// The mode is octal, and has the 9 permission bits. It is 0 without --mode.
	bits, err := strconv.ParseUint(strings.TrimSpace(o.Mode), 8, 9)
	switch {
	case o.Mode != "" && (err != nil || bits&0o400 == 0):
		return nil, fmt.Errorf("--mode %q: expected octal permissions that let the owner read, such as 0640", o.Mode)
	case o.To != "":
		return newFile(o.To, fs.FileMode(bits))
	case o.ToDir != "":
		return newTree(o.ToDir, fs.FileMode(bits))
	}
	return nil, nil
}

// absolutePath returns an absolute path for name. Unlike filepath.Abs, it keeps "..", whose meaning depends on
// symlinks.
func absolutePath(name string) (string, error) {
	if runtime.GOOS == "windows" {
		return filepath.Abs(name)
	}
	if filepath.IsAbs(name) {
		return name, nil
	}
	dir, err := os.Getwd()
	return strings.TrimSuffix(dir, "/") + "/" + name, err
}

// fileHas reports whether name is a regular file with these bytes and permissions. mode may be anyMode.
func fileHas(name string, data []byte, mode fs.FileMode) bool {
	info, err := os.Lstat(name)
	if err != nil || !info.Mode().IsRegular() || info.Size() != int64(len(data)) {
		return false
	}
	if mode != anyMode && info.Mode().Perm() != mode {
		return false
	}
	old, err := os.ReadFile(name)
	return err == nil && bytes.Equal(old, data)
}

// stage writes and syncs a file that the program can't see yet. The file gets the owner and mode of the file at
// inheritFrom, or defaultMode if there is none. A mode other than 0 overrides both modes.
func stage(name string, data []byte, inheritFrom string, mode fs.FileMode) error {
	return atomicfile.Stage(name, bytes.NewReader(data), func(file *os.File) error {
		return inherit(file, inheritFrom, mode)
	})
}

// writeUnsynced is stage for a file that needn't survive a power loss.
func writeUnsynced(name string, data []byte, inheritFrom string, mode fs.FileMode) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err = inherit(file, inheritFrom, mode); err == nil {
		_, err = file.Write(data)
	}
	return cmp.Or(err, file.Close())
}

// inherit sets the owner and mode of a new file, as stage describes.
func inherit(file *os.File, from string, mode fs.FileMode) error {
	inherited := defaultMode
	if old, err := os.Stat(from); err == nil && old.Mode().IsRegular() {
		inherited = old.Mode().Perm()
		copyOwner(file, old)
	}
	return file.Chmod(cmp.Or(mode, inherited))
}

// applyMode sets a file's permissions to mode, unless mode is 0.
func applyMode(name string, mode fs.FileMode) error {
	if info, err := os.Stat(name); err != nil || mode == 0 || info.Mode().Perm() == mode {
		return err
	}
	return os.Chmod(name, mode)
}

// makeDirectories is like os.MkdirAll, but ignores the umask. A strict umask would lock users out of the
// directories, although --mode lets them read the files.
func makeDirectories(dir string) error {
	_, err := os.Stat(dir)
	if !errors.Is(err, fs.ErrNotExist) || filepath.Dir(dir) == dir {
		return err
	}
	if err := makeDirectories(filepath.Dir(dir)); err != nil {
		return err
	}
	if err := os.Mkdir(dir, directoryMode); err != nil {
		return err
	}
	info, err := os.Stat(dir)
	if err != nil || info.Mode().Perm() == directoryMode {
		return err
	}
	// Keep the setgid bit, by which new files inherit the directory's group.
	return os.Chmod(dir, directoryMode|info.Mode()&fs.ModeSetgid) // Kubernetes's fsGroup relies on that bit.
}

// withRemedy adds advice to the error of writing name, if the cause is a mount or a permission. It returns other
// errors, and nil, unchanged.
func withRemedy(name string, err error) error {
	switch {
	case errors.Is(err, syscall.EBUSY):
		return fmt.Errorf("%s is a mount point, which can't be replaced; mount its directory instead, without subPath: %w", name, err)
	case errors.Is(err, syscall.EROFS), errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%w; the agent creates files beside %s, so mount its whole directory writable for this user", err, name)
	}
	return err
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// createMarker creates an empty file, unless it exists.
func createMarker(name string) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return file.Close()
}

// syncDirectoryOf makes a rename durable. Some systems can't sync a directory. There, a power loss may bring
// back the previous file, which is still complete.
func syncDirectoryOf(name string) { _ = atomicfile.SyncDir(filepath.Dir(name)) }
