package atomicfile

import (
	"bytes"
	"cmp"
	"io"
	"os"
	"path/filepath"
	"runtime"
)

// Write replaces the named file with data, with mode 0600. It stages the data in name+".new".
func Write(name string, data []byte) error {
	staged := name + ".new"
	_ = os.Remove(staged) // A crash may have left it. Stage reports any other problem.
	if err := Stage(staged, bytes.NewReader(data), nil); err != nil {
		return err
	}
	if err := os.Rename(staged, name); err != nil {
		_ = os.Remove(staged)
		return err
	}
	_ = SyncDir(filepath.Dir(name)) // If this fails, a power loss may bring back the intact old file.
	return nil
}

// Stage creates the named file with mode 0600, writes content and syncs it. The file
// must not exist, and after an error it still doesn't. If prepare is not nil, it gets
// the empty file and may change its owner or mode.
func Stage(name string, content io.Reader, prepare func(*os.File) error) error {
	file, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if prepare != nil {
		err = prepare(file)
	}
	if err == nil {
		_, err = io.Copy(file, content)
	}
	// Sync and Close always run. cmp.Or picks the first error.
	if err = cmp.Or(err, file.Sync(), file.Close()); err != nil {
		_ = os.Remove(name)
	}
	return err
}

// SyncDir makes the renames in a directory durable. On Windows it does nothing.
func SyncDir(name string) error {
	if runtime.GOOS == "windows" {
		return nil
	}
	dir, err := os.Open(name)
	if err != nil {
		return err
	}
	return cmp.Or(dir.Sync(), dir.Close())
}
