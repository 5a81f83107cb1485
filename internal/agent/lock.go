package agent

import (
	"os"

	"github.com/gofrs/flock"
)

// lockDirectory waits for an advisory lock on a directory. If locking fails, it continues without the lock.
func lockDirectory(name string) (unlock func()) {
	lock := flock.New(name, flock.SetFlag(os.O_RDONLY))
	_ = lock.Lock()
	return func() { _ = lock.Unlock() }
}

// holdLock creates a file, and holds a shared lock on it until unlock is called or the process ends. If that
// fails, as in a read-only folder, it continues without the lock.
func holdLock(name string) (unlock func()) {
	lock := flock.New(name)
	_ = lock.RLock()
	return func() { _ = lock.Unlock() }
}
