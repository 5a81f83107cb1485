//go:build linux || darwin

package badgerlog

import "golang.org/x/sys/unix"

// DiskBytes returns the size of dir's file system, and how many bytes this process may still write to it.
func DiskBytes(dir string) (size, free int64, err error) {
	st, err := statfs(dir)
	return int64(st.Blocks * blockSize(&st)), int64(st.Bavail * blockSize(&st)), err
}

// freeBytes returns how many bytes this process may still write to dir's disk.
func freeBytes(dir string) (int64, error) {
	_, free, err := DiskBytes(dir)
	return free, err
}

// freeInodes returns the number of free inodes that dir's file system reports.
func freeInodes(dir string) (uint64, error) {
	st, err := statfs(dir)
	return st.Ffree, err
}

func statfs(dir string) (unix.Statfs_t, error) {
	var st unix.Statfs_t
	for {
		if err := unix.Statfs(dir, &st); err != unix.EINTR {
			return st, err
		}
	}
}
