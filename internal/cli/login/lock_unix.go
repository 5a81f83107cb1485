//go:build unix

package login

import (
	"errors"
	"os"
	"syscall"
)

// tryLock takes an exclusive lock on file without waiting, and reports whether it got the lock.
func tryLock(file *os.File) (bool, error) {
	err := syscall.Flock(int(file.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) || errors.Is(err, syscall.EINTR) {
		return false, nil
	}
	return err == nil, err
}
