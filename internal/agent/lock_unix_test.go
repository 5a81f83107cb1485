//go:build unix

package agent

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// Agents of other releases share a folder with this one, and call flock(2) on the same files.
func TestLocksExcludeFlock(t *testing.T) {
	folder := t.TempDir()
	name := filepath.Join(folder, "copy.lock")
	if isLocked(name) {
		t.Error("isLocked of a missing file = true, want false")
	}
	tryFlock := func(path string, how int) error {
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { file.Close() })
		return syscall.Flock(int(file.Fd()), how|syscall.LOCK_NB)
	}
	for path, lock := range map[string]func(string) func(){folder: lockDirectory, name: holdLock} {
		unlock := lock(path)
		if err := tryFlock(path, syscall.LOCK_EX); err != syscall.EWOULDBLOCK {
			t.Errorf("flock of the locked %s = %v, want EWOULDBLOCK", path, err)
		}
		unlock()
	}
	if isLocked(name) {
		t.Error("isLocked after unlock = true, want false")
	}
	if err := tryFlock(name, syscall.LOCK_SH); err != nil || !isLocked(name) {
		t.Errorf("flock = %v, and then isLocked = %v; want nil and true", err, isLocked(name))
	}
}
